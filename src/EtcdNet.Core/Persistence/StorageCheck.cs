using EtcdNet.Core.Options;
using EtcdNet.Storage;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Etcd;
using Serilog;

namespace EtcdNet.Core.Persistence;

/// <summary>Inspects a member's directories for startup and for <c>config check</c>. It changes nothing.</summary>
public static class StorageCheck
{
    private const int NamesMax = 10;

    /// <summary>Logs warnings about the directories, and throws if the member cannot start in them.</summary>
    /// <exception cref="DataDirectoryException">The member cannot start.</exception>
    public static void Run(string dataDirectory, string? logDirectory, ILogger log)
    {
        var disk = FileDisk.Create();
        var location = new MemberLocation(dataDirectory, logDirectory);
        try
        {
            DirectoryCheck.Run(disk, location);
            MemberOptions options = new() { Name = "", DataDirectory = dataDirectory, PeerUrls = [], ClientUrls = [] };
            // An import checks the space itself, and needs none to finish after an interruption.
            if (!location.IsEtcd(disk))
                StorageSizing.Fit(options with { LogDirectory = logDirectory }, disk);
            Warn(disk, location, log.ForContext("data-dir", dataDirectory));
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new DataDirectoryException($"data directory {location.Root} cannot be used: {error.Message}", error);
        }
    }

    private static void Warn(FileDisk disk, MemberLocation location, ILogger log)
    {
        if (location.FindWal(disk) is var wal && !Paths.IsWithin(wal, location.EtcdLog))
        {
            log.ForContext("wal-dir", location.EtcdLog).ForContext("used-wal-dir", wal).Warning(location.Log is null
                ? "ignoring --wal-dir, because it is below member/"
                : "ignoring --wal-dir, because this member was created without it");
        }
        string[] foreign = [.. ForeignFiles.Find(disk, location)];
        if (foreign.Length == 0)
            return;
        log.ForContext("files", foreign.Take(NamesMax)).ForContext("count", foreign.Length)
            .Warning("ignoring files that are not part of the member's data");
        if (location.HasMember(disk))
            return;
        // --data-dir may be one level too high.
        IEnumerable<string> nearby = foreign.Select(static path => Path.Combine(path, "member"));
        if (nearby.FirstOrDefault(static path => Path.Exists(Path.Combine(path, "snap"))) is { } member)
        {
            log.ForContext("other-data-dir", Path.GetDirectoryName(member)).Warning(
                "starting without data, although a nearby directory holds a member; check --data-dir");
        }
    }
}
