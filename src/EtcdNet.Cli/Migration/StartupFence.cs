using System.Net.Sockets;
using System.Text;
using EtcdNet.Configuration.Options;
using EtcdNet.Core.Logging;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Etcd;
using Serilog;

namespace EtcdNet.Cli.Migration;

/// <summary>
/// Keeps a server that a migration starts with the wrong settings from opening a port. The server learns of the
/// migration from <see cref="DataVariable"/>, which outlives an interrupted migration, or from
/// <see cref="MigrationBeacon"/>, which also reaches a server that a service manager starts.
/// </summary>
internal static class StartupFence
{
    /// <summary>The variable in which a migration passes its data directory to the commands that it runs.</summary>
    public const string DataVariable = "ETCDNET_MIGRATE_DATA_DIR";

    /// <summary>Returns whether the server may start. If not, logs the reason and sends it to the migration.</summary>
    public static async Task<bool> AdmitsAsync(
        EtcdOptions options, IReadOnlyDictionary<string, string> environment, ILogger log)
    {
        var own = new MemberLocation(options.DataDir, options.WalDir);
        string? inherited = environment.GetValueOrDefault(DataVariable) is [_, ..] path
            // A supervisor keeps the variable after the migration has ended.
            && (ReadJournal(path) ?? ReadJournal(own.Root)) is not { Step: MigrationJournal.Finished }
            // A migration writes its journal before it starts a server, so the directory was emptied after it ended.
            && !(Paths.AreEqual(Path.GetFullPath(path), own.Root) && ReadJournal(path) is null)
                ? path
                : null;
        using MigrationBeacon.Call? call = await MigrationBeacon
            .CallAsync(inherited, [.. options.ListenClientUrls, .. options.ListenPeerUrls]).ConfigureAwait(false);
        if ((inherited ?? call?.DataDirectory) is not { } expected)
            return true;
        bool hasRightData = HoldsMigratedMember(own, expected)
            || (inherited is null && HoldsPeer(own, call!.ClusterId, call.MemberId));
        if (hasRightData && !options.Member.ForceNewCluster)
            return true;
        string reason = hasRightData ? "it has --force-new-cluster" : $"its data directory is {own.Root}";
        string advice = inherited is null ? "" : $". If that migration was abandoned, unset {DataVariable}";
        log.With(("error", $"etcdnet migrate run is moving the member in {expected}, and this server would take its "
            + $"place, but {reason}; give it that member's settings{advice}")).Fatal("failed to start or run etcdnet");
        try
        {
            call?.Socket.Send(Encoding.UTF8.GetBytes(reason + "\n"));
        }
        catch (SocketException)
        {
            // The migration has ended.
        }
        return false;
    }

    // In a container, the directory has another path, but only the migrated one is locked. A copy is not.
    private static bool HoldsMigratedMember(MemberLocation own, string expected) => Try(disk =>
    {
        if (!own.HasMember(disk))
            return false;
        if (expected.Length > 0 && Paths.AreEqual(Paths.Resolve(own.Root), Paths.Resolve(expected)))
            return true;
        string path = Path.Combine(own.Root, MigrationHost.LockPath);
        if (!disk.FileExists(path))
            return false;
        using IDisposable? held = disk.TryLock(path);
        return held is null;
    });

    // Another member of the cluster may use the same port on another address of this host.
    private static bool HoldsPeer(MemberLocation own, ulong clusterId, ulong memberId) => Try(disk =>
        own.HasMember(disk) && own.ReadIdentity(disk) is var identity
        && identity.ClusterId == clusterId && identity.MemberId != memberId);

    private static MigrationJournal? ReadJournal(string dataDirectory) =>
        Try(disk => MigrationHost.ReadJournal(disk, Path.Combine(dataDirectory, MigrationHost.JournalPath)));

    private static T? Try<T>(Func<IDisk, T> read)
    {
        try
        {
            return read(FileDisk.Create());
        }
        catch (Exception error) when (MigrationException.IsFailure(error))
        {
            return default;
        }
    }
}
