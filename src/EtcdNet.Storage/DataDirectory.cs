using EtcdNet.Storage.Checkpoints;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Etcd;
using EtcdNet.Storage.WriteAhead;

namespace EtcdNet.Storage;

/// <summary>
/// A member's data directory, locked against other processes:
/// <code>
/// data-dir/member/format        version marker with checksum
/// data-dir/member/lock          held with flock while the process runs
/// data-dir/member/wal/          write-ahead log, and "synced", the mark of its end; absent with --wal-dir
/// data-dir/member/log-directory location of the WAL with --wal-dir (<see cref="WalLocation"/>)
/// data-dir/member/store/        files of the revision store, one directory per generation
/// data-dir/member/checkpoint/   manifests
/// </code>
/// <see cref="DirectoryLayout"/> lists the files that accompany the data. Directories have mode 0700 and files 0600. A
/// directory with foreign files is rejected and left unchanged.
/// </summary>
/// <remarks>
/// The marker has two states: <c>BeingMade</c> before the first WAL file exists, and <c>Ready</c> afterwards. An
/// interrupted first startup can therefore be repeated, while a WAL that disappears later is an error. A member that
/// has lost its WAL could vote twice.
/// </remarks>
public sealed class DataDirectory : IDisposable
{
    private const string MarkerName = "format";
    private const string LockName = "lock";
    private static readonly string[] s_subdirectories = ["wal", "store", "checkpoint"];

    // Names allowed next to member/, such as the certificates of --auto-tls and file system directories.
    private static readonly string[] s_neighbours = ["member", DirectoryLayout.FixturesName, "lost+found"];

    private readonly IDisk _disk;
    private readonly IDisposable _lock;
    private readonly WalLocation _log;
    private bool _hasV2Data;

    private DataDirectory(IDisk disk, string root, string? logDirectory, IDisposable @lock)
    {
        (_disk, Root, _lock) = (disk, root, @lock);
        Member = Path.Combine(root, "member");
        _log = WalLocation.Open(disk, Member, logDirectory);
        Store = Path.Combine(Member, "store");
        Checkpoint = Path.Combine(Member, "checkpoint");
    }

    /// <summary>The value of --data-dir as a full path.</summary>
    public string Root { get; }

    /// <summary>The directory that holds all of the member's data.</summary>
    public string Member { get; }

    /// <summary>Directory of the write-ahead log.</summary>
    public string Wal => _log.Directory;

    /// <summary>Directory of the revision store.</summary>
    public string Store { get; }

    /// <summary>Directory of the checkpoint manifests.</summary>
    public string Checkpoint { get; }

    /// <summary>Whether no member has ever run here. <see cref="CompleteInitialisation"/> clears it.</summary>
    public bool IsNew { get; private set; }

    /// <summary>
    /// Returns whether the directory holds an EtcdNet or etcd member. Does not lock or modify anything.
    /// </summary>
    public static bool HasMember(IDisk disk, string path)
    {
        string marker = Path.Combine(Path.GetFullPath(path), "member", MarkerName);
        return (disk.FileExists(marker) && DataDirectoryMarker.Read(disk, marker) == DataDirectoryMarker.State.Ready)
            || DataDirectorySwap.IsDue(disk, path) || ExportSwap.IsCommitted(disk, Path.GetFullPath(path));
    }

    /// <summary>
    /// Whether the directory holds a member's files but has lost its marker file, <c>member/format</c>.
    /// </summary>
    public static bool HasUnmarkedData(IDisk disk, string path)
    {
        string member = Path.Combine(Path.GetFullPath(path), "member");
        return !disk.FileExists(Path.Combine(member, MarkerName)) && s_subdirectories
            .Select(name => Path.Combine(member, name))
            .Any(part => disk.DirectoryExists(part) && disk.List(part).Count > 0);
    }

    /// <summary>Whether the directory once held a member whose <c>member</c> directory is now gone or empty.</summary>
    public static bool HasLostMember(IDisk disk, string path)
    {
        string root = Path.GetFullPath(path);
        string member = Path.Combine(root, "member");
        return DirectoryLayout.HasHeldMember(disk, root) && !DataDirectorySwap.IsDue(disk, root)
            && (!disk.DirectoryExists(member) || disk.List(member).Count == 0);
    }

    /// <summary>Opens and locks a data directory, and creates the missing parts of a new one.</summary>
    /// <param name="disk">The file system.</param>
    /// <param name="path">The value of --data-dir.</param>
    /// <param name="logDirectory">The value of --wal-dir, or null if the WAL is in the data directory.</param>
    /// <exception cref="DataDirectoryException">
    /// The directory holds foreign files, or is in use, corrupt or inaccessible.
    /// </exception>
    public static DataDirectory Open(IDisk disk, string path, string? logDirectory = null)
    {
        string root = Path.GetFullPath(path);
        try
        {
            return OpenChecked(disk, root, logDirectory);
        }
        catch (Exception e) when (e is UnauthorizedAccessException or IOException)
        {
            throw new DataDirectoryException($"data directory {root} cannot be used: {e.Message}", e);
        }
    }

    /// <summary>
    /// Throws if <see cref="Open"/> would reject the directory for a new member. Does not create anything.
    /// </summary>
    /// <exception cref="DataDirectoryException">The directory holds foreign files or is inaccessible.</exception>
    public static void RejectUnsuitable(IDisk disk, string path)
    {
        string root = Path.GetFullPath(path);
        try
        {
            RejectFile(disk, root);
            if (disk.DirectoryExists(root))
                RejectForeign(disk, root, Path.Combine(root, "member"));
        }
        catch (Exception e) when (e is UnauthorizedAccessException or IOException)
        {
            throw new DataDirectoryException($"data directory {root} cannot be used: {e.Message}", e);
        }
    }

    /// <summary>
    /// Marks the directory as ready. Call it when the initial WAL is durable. From then on, a missing WAL counts as
    /// corruption.
    /// </summary>
    public void CompleteInitialisation()
    {
        DataDirectoryMarker.Write(_disk, Path.Combine(Member, MarkerName), DataDirectoryMarker.State.Ready);
        IsNew = false;
    }

    /// <summary>
    /// Durably records in the marker file whether the directory holds v2 data. Does nothing if that is unchanged.
    /// </summary>
    internal void MarkV2Data(bool hasV2Data)
    {
        if (hasV2Data == _hasV2Data)
            return;
        DataDirectoryMarker.Write(_disk, Path.Combine(Member, MarkerName), DataDirectoryMarker.State.Ready, hasV2Data);
        _hasV2Data = hasV2Data;
    }

    /// <summary>Releases the locks.</summary>
    public void Dispose()
    {
        _log.Dispose();
        _lock.Dispose();
    }

    private static DataDirectory OpenChecked(IDisk disk, string root, string? logDirectory)
    {
        RejectFile(disk, root);
        disk.CreateDirectoryWithParents(root);
        string member = Path.Combine(root, "member");
        RejectForeign(disk, root, member);
        if (!disk.DirectoryExists(member))
            disk.CreateDirectoryDurably(member);
        IDisposable @lock = disk.TryLock(Path.Combine(member, LockName))
            ?? throw new DataDirectoryException($"data directory {root} is in use: another process holds the lock {Path.Combine(member, LockName)}");
        DataDirectory? directory = null;
        try
        {
            directory = new DataDirectory(disk, root, logDirectory, @lock);
            // Check for foreign files again: --wal-dir may be another path into this directory, and may have just been
            // created here.
            RejectForeign(disk, root, member);
            directory.Prepare();
            return directory;
        }
        catch
        {
            (directory ?? @lock).Dispose();
            throw;
        }
    }

    internal static void RejectForeignEntries(IDisk disk, string root)
    {
        // The general message would invite deleting a directory that may hold the member's current data.
        if (ExportSwap.IsCommitted(disk, root))
        {
            throw new DataDirectoryException(
                $"data directory {root} holds an unfinished conversion to etcd; do not delete anything, and repeat "
                + "etcdnet migrate run");
        }
        // A restore or export that was killed after it created the member leaves an empty staging directory, which is
        // allowed.
        bool hasMember = disk.DirectoryExists(Path.Combine(root, "member"));
        foreach (string name in disk.List(root))
        {
            bool isTemporary = name == DataDirectorySwap.StagingName || EtcdGuard.IsBlocker(disk, root, name)
                || (hasMember && NewDataDirectory.IsUnfinished(name));
            if (!s_neighbours.Contains(name) && name[0] != '.' && !isTemporary)
                throw new DataDirectoryException(
                    $"data directory {root} holds {name}, which is not part of a member's data; give --data-dir a "
                    + "directory of its own");
        }
    }

    private static void RejectFile(IDisk disk, string root)
    {
        if (disk.FileExists(root))
            throw new DataDirectoryException($"data directory {root} is a file, not a directory");
    }

    private static void RejectForeign(IDisk disk, string root, string member)
    {
        RejectForeignEntries(disk, root);
        if (DataDirectorySwap.IsDue(disk, root))
        {
            throw new DataDirectoryException($"{root} is a data directory of etcd, which has to be taken over first "
                + "(start etcdnet on it); nothing was changed");
        }
        if (!disk.DirectoryExists(member))
        {
            if (disk.FileExists(member))
                throw new DataDirectoryException($"{member} is a file, not a directory");
            return;
        }

        foreach (string name in disk.List(member))
        {
            if (name is not (MarkerName or MarkerName + DiskExtensions.TemporarySuffix or LockName or WalLocation.RecordName or WalLocation.RecordName + DiskExtensions.TemporarySuffix)
                && !s_subdirectories.Contains(name) && !EtcdGuard.IsFile(name, EtcdGuard.MemberFileName))
                throw new DataDirectoryException($"{member} holds {name}, which EtcdNet did not make; the directory is left as it is");
        }
    }

    private void Prepare()
    {
        string marker = Path.Combine(Member, MarkerName);
        // A killed process may have left directory entries that are not durable. Recovery is about to rely on them.
        _disk.SyncDirectory(Root);
        _disk.SyncDirectory(Member);
        DataDirectoryMarker.State state = DataDirectoryMarker.Read(_disk, marker, out _hasV2Data);
        if (state == DataDirectoryMarker.State.Missing)
            RejectDataWithoutMarker(marker);
        if (state == DataDirectoryMarker.State.Ready)
            _log.Find();
        else
            _log.Found();
        foreach (string path in Parts)
        {
            if (state == DataDirectoryMarker.State.Ready && !_disk.DirectoryExists(path))
                throw new DataDirectoryException($"{path} is missing from a data directory that was in use. {RecoveryHints.Text}");
            if (!_disk.DirectoryExists(path))
                _disk.CreateDirectoryDurably(path);
        }

        if (state == DataDirectoryMarker.State.Ready)
            return;
        if (state == DataDirectoryMarker.State.BeingMade)
            RejectDataUnderStaleMarker(marker);
        Reinitialize();
    }

    /// <summary>
    /// Erases the member. Use it only for an <see cref="IncompleteBootstrap"/> or after an interrupted first startup.
    /// </summary>
    internal void Reinitialize()
    {
        (IsNew, _hasV2Data) = (true, false);
        DataDirectoryMarker.Write(_disk, Path.Combine(Member, MarkerName), DataDirectoryMarker.State.BeingMade);
        // None of this data was acknowledged. Remove the WAL last: it is the evidence that the member is unused.
        foreach (string path in Parts.Reverse())
            _disk.RemoveContents(path);
    }

    private IReadOnlyList<string> Parts => [Wal, Store, Checkpoint];

    private void RejectDataWithoutMarker(string marker)
    {
        foreach (string path in Parts)
        {
            if (_disk.DirectoryExists(path) && _disk.List(path).Count > 0)
                throw new DataDirectoryException(
                    $"{path} holds files, but the marker {marker} is missing; the directory is damaged or does not "
                    + $"belong to EtcdNet. {RecoveryHints.Text}");
        }
    }

    // The marker becomes Ready before the first entry is written. Entries under a BeingMade marker therefore mean that
    // the marker is a stale copy, and starting again would destroy data. The exception is an incomplete bootstrap that
    // was being replaced.
    private void RejectDataUnderStaleMarker(string marker)
    {
        if (IncompleteBootstrap.Read(_disk, Checkpoint, Wal) is not null)
            return;
        string? found = _disk.List(Checkpoint).FirstOrDefault(name => CheckpointManifest.TryParseName(name, out _));
        if (found is not null)
            found = Path.Combine(Checkpoint, found);
        else if (_disk.List(Wal).Any(name => WalSegmentHeader.TryParseName(name, out _, out _))
            && WriteAhead.Wal.Read(_disk, Wal) is { LastIndex: > 0 } log)
            found = $"entry {log.LastIndex} in {log.EndFile}";
        if (found is not null)
            throw new DataDirectoryException($"{marker} says that the directory was never ready, but there is {found}: it is damaged or an old copy. {RecoveryHints.Text}");
    }
}
