using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Etcd;

namespace EtcdNet.Storage;

/// <summary>Moves a stopped member's data aside, so that a new member can start in the same directories.</summary>
public static class RemovedMemberData
{
    private const string StagingName = "unfinished-removal";

    /// <summary>Moves the data, and returns its new path. The first rename is the commit point.</summary>
    /// <exception cref="DataDirectoryException">The data is in use, or is a link or a mount point.</exception>
    public static string SetAside(IDisk disk, MemberLocation location)
    {
        location.RejectUnconvertible(disk);
        if (location.IsInUse(disk))
            throw new DataDirectoryException($"data directory {location.Root} is in use by another process");
        disk.RenameDurably(location.Member, Path.Combine(location.Root, StagingName));
        return Resume(disk, location)!;
    }

    /// <summary>Finishes an interrupted move. Returns the data's new path, or null if no move had begun.</summary>
    public static string? Resume(IDisk disk, MemberLocation location)
    {
        string staged = Path.Combine(location.Root, StagingName);
        if (!disk.DirectoryExists(staged))
            return null;
        if (location.Log is { } log)
        {
            string stagedLog = Path.Combine(log, StagingName);
            if (WalLocation.BelongsTo(disk, log, staged))
            {
                disk.CreateDirectoryDurably(stagedLog);
                // The owner file comes last: it shows the next attempt that this is still the old WAL.
                foreach (string name in new[] { WalLocation.WalName, WalLocation.OwnerName })
                {
                    if (disk.Exists(Path.Combine(log, name)))
                        disk.RenameDurably(Path.Combine(log, name), Path.Combine(stagedLog, name));
                }
            }
            if (disk.DirectoryExists(stagedLog))
                disk.RenameDurably(stagedLog, DirectoryLayout.UnusedPath(disk, log, "removed-wal"));
        }
        string kept = DirectoryLayout.PrepareKeptMember(disk, location.Root, "removed-member");
        disk.RenameDurably(staged, kept);
        return kept;
    }
}
