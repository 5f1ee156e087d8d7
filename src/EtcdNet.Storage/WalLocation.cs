using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Etcd;

namespace EtcdNet.Storage;

/// <summary>
/// Locates and verifies a member's WAL, which is either in the data directory or in a separate directory
/// (<c>--wal-dir</c>):
/// <code>
/// wal-dir/lock      held with flock while the process runs
/// wal-dir/owner     the token of the data directory that it belongs to
/// wal-dir/wal/      the WAL, with the same layout as data-dir/member/wal
/// </code>
/// The location is fixed at bootstrap. A moved WAL cannot be distinguished from a stale copy or another member's WAL,
/// and a member with the wrong WAL loses its votes and acknowledged writes. (etcd starts an empty WAL if
/// <c>--wal-dir</c> is added later.) Each startup writes a new token to both directories, which exposes copies from
/// before the last startup.
/// </summary>
internal sealed class WalLocation : IDisposable
{
    internal const string RecordName = "log-directory";
    private const string OwnerName = "owner";
    private const string LockName = "lock";
    private const string WalName = "wal";
    private const string Option = "--wal-dir";

    private readonly IDisk _disk;
    private readonly string _record;
    private readonly string _inside;
    private readonly string? _root;
    private readonly IDisposable? _lock;

    private WalLocation(IDisk disk, string member, string? root, IDisposable? @lock)
    {
        (_disk, _root, _lock) = (disk, root, @lock);
        _record = Path.Combine(member, RecordName);
        _inside = Path.Combine(member, WalName);
        Directory = root is null ? _inside : Path.Combine(root, WalName);
    }

    /// <summary>The directory of the segment files.</summary>
    internal string Directory { get; }

    private string Owner => Path.Combine(_root!, OwnerName);

    /// <summary>Creates and locks the WAL directory if it is separate. Does not change anything else.</summary>
    /// <param name="disk">The file system.</param>
    /// <param name="member">The locked <c>member</c> directory.</param>
    /// <param name="path">The value of <c>--wal-dir</c>, or null if the WAL is in the data directory.</param>
    /// <exception cref="DataDirectoryException">The path is unsuitable or in use.</exception>
    internal static WalLocation Open(IDisk disk, string member, string? path)
    {
        string? root = path is null ? null : Path.TrimEndingDirectorySeparator(Path.GetFullPath(path));
        if (root is null || Paths.AreEqual(root, Path.Combine(member, WalName)))
            return new WalLocation(disk, member, null, null);
        string data = Path.GetDirectoryName(member)!;
        if (Paths.IsWithin(root, data))
            throw new DataDirectoryException($"{Option} {root} is inside of the data directory {data}; give it a directory of its own");
        RejectForeign(disk, root);
        disk.CreateDirectoryWithParents(root);
        IDisposable @lock = disk.TryLock(Path.Combine(root, LockName))
            ?? throw new DataDirectoryException($"{Option} {root} is in use: another process holds the lock {Path.Combine(root, LockName)}");
        return new WalLocation(disk, member, root, @lock);
    }

    /// <summary>
    /// Verifies that the WAL belongs to this existing member and is not a stale copy. For a separate WAL directory, it
    /// then replaces the random token that ties it to the data directory.
    /// </summary>
    /// <exception cref="DataDirectoryException">The WAL is missing, stale or belongs to another member.</exception>
    internal void Find()
    {
        WalLocationRecord? record = WalLocationRecord.Read(_disk, _record);
        if (_root is null)
        {
            if (record is not null)
                throw new DataDirectoryException($"the log of this member is in {record.Path}: start it with {Option} {record.Path}");
            return;
        }

        if (record is null)
            throw new DataDirectoryException(
                $"the log of this member is in {_inside}, where it was bootstrapped; {Option} can only be given to a "
                + $"new member. Start it without {Option}, or let a new member with an empty data directory take its "
                + "place in the cluster");
        // A path recorded on another operating system is not fully qualified here and can never match, so it is not
        // compared. The tokens still verify that the WAL belongs to this member.
        if (!Paths.AreEqual(record.Path, _root) && Path.IsPathFullyQualified(record.Path))
            throw new DataDirectoryException(
                $"the log of this member is in {record.Path}, where it was bootstrapped, not in {Option} {_root}");
        if (!HasFiles(Directory))
        {
            throw new DataDirectoryException(
                $"{Directory} is empty or missing, but this member has run before and its log was there. "
                + $"Check that its volume is mounted. {RecoveryHints.Text}");
        }
        WalLocationRecord? owner = WalLocationRecord.Read(_disk, Owner);
        if (owner is null || !IsOwn(owner, record))
            throw new DataDirectoryException(
                $"{Option} {_root} holds {(owner is null ? $"a log without the file {OwnerName}" : "the log of another data directory, or an older copy")}. Nothing was changed");
        Bind(WalLocationRecord.New(_root, owner.Token));
    }

    /// <summary>
    /// Records where a new member keeps its WAL. No WAL may exist, except one from an interrupted first startup.
    /// </summary>
    /// <exception cref="DataDirectoryException">A WAL already exists.</exception>
    internal void Found()
    {
        WalLocationRecord? record = WalLocationRecord.Read(_disk, _record);
        if (_root is null)
        {
            if (record is not null)
                throw new DataDirectoryException($"a first start with {Option} {record.Path} was interrupted: start the member with it again");
            return;
        }

        if (HasFiles(_inside))
            throw new DataDirectoryException(
                $"a first start without {Option} was interrupted and has left {_inside}, or {_root} is that directory by another name: start the member without {Option}, or remove its data directory, in which nothing was acknowledged");
        WalLocationRecord? owner = WalLocationRecord.Read(_disk, Owner);
        bool isResuming = record is not null && Paths.AreEqual(record.Path, _root)
            && (owner is null || IsOwn(owner, record));
        if (!isResuming && (record is not null || HasFiles(Directory) || owner is not null))
            throw new DataDirectoryException(
                $"{Option} {_root} holds a log, or another directory was given before, but the data directory is new. "
                + "Nothing was changed: give the new member an empty directory, or the old one its data directory. "
                + $"{RecoveryHints.Text}");
        Bind(WalLocationRecord.New(_root, owner?.Token ?? default));
    }

    /// <summary>Returns a member's separate WAL directory, or null if the WAL is in the data directory.</summary>
    internal static string? Of(IDisk disk, string member) => WalLocationRecord.Read(disk, Path.Combine(member, RecordName))?.Path;

    /// <summary>Records a new WAL directory for a stopped member. The caller moves the files.</summary>
    internal static void Move(IDisk disk, string member, string path)
    {
        string record = Path.Combine(member, RecordName);
        (WalLocationRecord.Read(disk, record)! with { Path = Path.TrimEndingDirectorySeparator(Path.GetFullPath(path)) }).Write(disk, record);
    }

    /// <inheritdoc/>
    public void Dispose() => _lock?.Dispose();

    // Writes a new token to both directories. The data directory comes first, so that the WAL directory never has a
    // token that the data directory does not know. Once both have the new token, the previous one is revoked.
    private void Bind(WalLocationRecord record)
    {
        // The directory entry of the owner file may not be durable yet.
        _disk.SyncDirectory(_root!);
        record.Write(_disk, _record);
        record.Write(_disk, Owner);
        if (record.Before != default)
            (record with { Before = default }).Write(_disk, _record);
    }

    // The previous token is accepted too: after a crash between the first two writes of Bind, the owner file still has
    // it.
    private static bool IsOwn(WalLocationRecord owner, WalLocationRecord record) =>
        owner.Token == record.Token || (record.Before != default && owner.Token == record.Before);

    private bool HasFiles(string directory) => _disk.DirectoryExists(directory) && _disk.List(directory).Count > 0;

    private static void RejectForeign(IDisk disk, string root)
    {
        if (disk.FileExists(root))
            throw new DataDirectoryException($"{Option} {root} is a file, not a directory");
        if (!disk.DirectoryExists(root))
            return;
        foreach (string name in disk.List(root))
        {
            bool isKnown =
                name is OwnerName or OwnerName + DiskExtensions.TemporarySuffix or LockName or WalName
                || name is "lost+found" or DataDirectorySwap.StagingName
                    || EtcdGuard.IsFile(name, EtcdGuard.WalFileName)
                || name.StartsWith(DirectoryLayout.KeptWalName, StringComparison.Ordinal);
            if (!isKnown && name[0] != '.')
                throw new DataDirectoryException($"{Option} {root} holds {name}, which EtcdNet did not make; give it a directory of its own");
        }
    }
}
