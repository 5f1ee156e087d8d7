using System.Text;
using EtcdNet.Storage.Disk;

namespace EtcdNet.Storage.Etcd;

/// <summary>
/// Replaces an EtcdNet member with its export for etcd in the same directories, the reverse of
/// <see cref="DataDirectorySwap"/>:
/// <code>
/// data-dir/unfinished-export/member   the export while it is written; EtcdNet can still start
/// wal-dir/etcd-wal.unfinished         its WAL, with --wal-dir
/// data-dir/switching-to-etcd          the first directory after the commit; EtcdNet rejects this name
/// </code>
/// The commit happens under the member's lock. From then on neither program can start until only renames have put the
/// export in place, so the export cannot become outdated. An export that was not committed is discarded.
/// </summary>
public static class ExportSwap
{
    private const string StagingName = DirectoryLayout.ExportName;
    internal const string CommittedName = "switching-to-etcd";
    private const string LogRecordName = "wal-dir";
    private const string KeptMemberName = "etcdnet-member";

    // Released versions accept every name in a WAL directory that has this prefix.
    private const string StagingLogName = DirectoryLayout.KeptWalName + ".unfinished";
    private const string KeptLogName = DirectoryLayout.KeptWalName + ".etcdnet";
    private const int ChunkBytes = 1 << 20;
    private const int PathBytesMax = 1 << 16;

    /// <summary>Creates an empty staging directory. The caller must hold the member's lock until the commit.</summary>
    /// <returns>The path of the <c>member</c> directory to write, which does not exist yet.</returns>
    public static string Begin(IDisk disk, MemberLocation location)
    {
        Discard(disk, location);
        string staging = Path.Combine(location.Root, StagingName);
        disk.CreateDirectoryDurably(staging);
        return Path.Combine(staging, "member");
    }

    /// <summary>Commits the staged member, whose files must be durable. <see cref="Resolve"/> must follow.</summary>
    public static void Commit(IDisk disk, MemberLocation location)
    {
        string staging = Path.Combine(location.Root, StagingName);
        string written = Path.Combine(staging, "member", "wal");
        if (location.Log is { } log)
        {
            // The WAL directory may be on another volume, so its files are copied before the commit.
            string copy = Path.Combine(log, StagingLogName);
            disk.CreateDirectoryDurably(copy);
            foreach (string name in disk.List(written))
                Copy(disk, Path.Combine(written, name), Path.Combine(copy, name));
            disk.SyncDirectory(copy);
            disk.RemoveTree(written);
            disk.Replace(Path.Combine(staging, LogRecordName), Encoding.UTF8.GetBytes(log));
        }
        else if (!Paths.AreEqual(location.EtcdLog, location.InnerWal))
        {
            // etcd will look in --wal-dir, which is another directory below member/.
            IReadOnlyList<string> names = disk.List(written);
            string target = Path.Combine(staging, Path.GetRelativePath(location.Root, location.EtcdLog));
            disk.CreateDirectoryWithParents(target);
            foreach (string name in names)
                disk.RenameDurably(Path.Combine(written, name), Path.Combine(target, name));
        }
        disk.RenameDurably(staging, Path.Combine(location.Root, CommittedName));
    }

    /// <summary>Finishes a committed swap, or discards an uncommitted one. It can be repeated at any point.</summary>
    public static void Resolve(IDisk disk, MemberLocation location)
    {
        string committed = Path.Combine(location.Root, CommittedName);
        if (!disk.DirectoryExists(committed))
        {
            Discard(disk, location);
            return;
        }
        string? kept = null;
        if (disk.DirectoryExists(Path.Combine(committed, "member")))
            kept = Install(disk, location, committed);
        disk.SyncDirectory(location.Root);
        EtcdGuard.Unblock(disk, location.Root);
        disk.RemoveTree(committed);
        if (kept is not null)
            ForeignFiles.MoveBack(disk, kept, location);
    }

    /// <summary>Returns whether a swap was committed and is not finished.</summary>
    internal static bool IsCommitted(IDisk disk, string root) =>
        disk.DirectoryExists(Path.Combine(root, CommittedName));

    // Returns the new path of the old member, or null if an earlier attempt has moved it.
    private static string? Install(IDisk disk, MemberLocation location, string committed)
    {
        string root = location.Root;
        // Without a member directory, etcd would bootstrap an empty store.
        EtcdGuard.Block(disk, root);
        string? kept = null;
        if (disk.DirectoryExists(location.Member))
        {
            kept = DirectoryLayout.PrepareKeptMember(disk, root, KeptMemberName);
            disk.RenameDurably(location.Member, kept);
        }
        string record = Path.Combine(committed, LogRecordName);
        if (disk.FileExists(record))
            InstallLog(disk, Encoding.UTF8.GetString(disk.ReadAll(record, PathBytesMax)));
        disk.RenameDurably(Path.Combine(committed, "member"), location.Member);
        return kept;
    }

    private static void InstallLog(IDisk disk, string log)
    {
        string own = Path.Combine(log, "wal");
        if (disk.DirectoryExists(own))
            disk.Rename(own, DirectoryLayout.UnusedPath(disk, log, KeptLogName));
        string staging = Path.Combine(log, StagingLogName);
        if (disk.DirectoryExists(staging))
        {
            foreach (string name in disk.List(staging))
                disk.RenameDurably(Path.Combine(staging, name), Path.Combine(log, name));
            disk.RemoveTree(staging);
        }
        // An empty mount point must not pass for a finished move, because etcd would start a new WAL in it.
        if (!disk.List(log).Any(EtcdWalReader.IsFile))
            throw new DataDirectoryException($"the exported WAL is missing from {log}; check that it is mounted");
        disk.Delete(Path.Combine(log, "owner"));
        disk.Delete(Path.Combine(log, "lock"));
        disk.Delete(Path.Combine(log, EtcdGuard.WalFileName));
        disk.SyncDirectory(log);
    }

    private static void Discard(IDisk disk, MemberLocation location)
    {
        if (location.Log is { } log)
            disk.RemoveTree(Path.Combine(log, StagingLogName));
        disk.RemoveTree(Path.Combine(location.Root, StagingName));
    }

    private static void Copy(IDisk disk, string from, string to)
    {
        using IDiskFile source = disk.Open(from, DiskOpenMode.Read);
        using IDiskFile target = disk.Open(to, DiskOpenMode.Create);
        byte[] buffer = new byte[Math.Min(ChunkBytes, source.Length)];
        for (long offset = 0; offset < source.Length; offset += buffer.Length)
            target.Write(offset, buffer.AsSpan(0, source.Read(offset, buffer)));
        target.Sync();
    }
}
