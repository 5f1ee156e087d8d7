using EtcdNet.Storage.Disk;

namespace EtcdNet.Storage;

/// <summary>
/// Prevents etcd from opening EtcdNet's directories. It would find no <c>*.wal</c> file, bootstrap an empty store and
/// delete the WAL.
/// <code>
/// data-dir/member/snap   a regular file where etcd must create a directory before it opens anything
///                        (if that directory exists, snap/db is a directory where etcd needs a file)
/// data-dir/proxy         an empty file, only while a restore or import has not put member/ in place
/// wal-dir/EtcdNet.wal    etcd assumes that a WAL exists and fails to open it, instead of replacing the directory
/// </code>
/// </summary>
internal static class EtcdGuard
{
    internal const string MemberFileName = "snap";
    internal const string WalFileName = "EtcdNet.wal";
    internal const string BlockerName = "proxy";

    private static ReadOnlySpan<byte> Text => """
        This directory belongs to EtcdNet. etcd cannot read it and would delete its data, so this file
        prevents etcd from starting here. Leave it in place.

        To go back to etcd with all data, stop EtcdNet and export the member:

            etcdnet export --data-dir DATA-DIRECTORY NEW-DIRECTORY

        Then start etcd 3.5 or later with --data-dir NEW-DIRECTORY, without --wal-dir, and with its
        other flags unchanged.

        """u8;

    /// <summary>Protects a <c>member</c> directory. Does nothing if it is already protected.</summary>
    internal static void ProtectMember(IDisk disk, string member)
    {
        string path = Path.Combine(member, MemberFileName);
        if (disk.DirectoryExists(path))
            disk.CreateDirectoryWithParents(Path.Combine(path, "db"));
        else
            Write(disk, path);
    }

    /// <summary>Protects a separate WAL directory. Does nothing if it is already protected.</summary>
    internal static void ProtectWal(IDisk disk, string directory) => Write(disk, Path.Combine(directory, WalFileName));

    /// <summary>
    /// Protects a data directory that has no <c>member</c> directory yet. It creates a file named <c>proxy</c>. etcd
    /// expects the data directory of a v2 proxy under that name, and exits when it finds a file.
    /// </summary>
    internal static void Block(IDisk disk, string root)
    {
        if (!disk.Exists(Path.Combine(root, BlockerName)))
        {
            using IDiskFile file = disk.Open(Path.Combine(root, BlockerName), DiskOpenMode.Create);
            file.Sync();
        }
        disk.SyncDirectory(root);
    }

    /// <summary>Reverts <see cref="Block"/>.</summary>
    internal static void Unblock(IDisk disk, string root)
    {
        if (!IsBlocker(disk, root, BlockerName))
            return;
        disk.Delete(Path.Combine(root, BlockerName));
        disk.SyncDirectory(root);
    }

    /// <summary>Whether an entry of a data directory is the file that <see cref="Block"/> creates.</summary>
    internal static bool IsBlocker(IDisk disk, string root, string name)
    {
        string path = Path.Combine(root, name);
        if (name != BlockerName || !disk.FileExists(path))
            return false;
        using IDiskFile file = disk.Open(path, DiskOpenMode.Read);
        return file.Length == 0;
    }

    private static void Write(IDisk disk, string path)
    {
        if (!disk.FileExists(path))
            disk.Replace(path, Text);
    }
}
