using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Etcd;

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
/// <see cref="DirectoryLayout"/> lists the files that accompany the data. Directories have mode 0700 and files 0600.
/// Other files are ignored (<see cref="ForeignFiles"/>).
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

    private readonly IDisk _disk;
    private readonly Stack<IDisposable> _locks = [];
    private bool _hasV2Data;

    private DataDirectory(IDisk disk, MemberLocation location)
    {
        (_disk, Root, Member) = (disk, location.Root, location.Member);
        (Wal, Store, Checkpoint) = (location.InnerWal, location.Store, location.Checkpoint);
    }

    /// <summary>The value of --data-dir as a full path.</summary>
    public string Root { get; }

    /// <summary>The directory that holds all of the member's data.</summary>
    public string Member { get; }

    /// <summary>Directory of the write-ahead log.</summary>
    public string Wal { get; private set; }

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
            || DataDirectorySwap.IsDue(disk, path) || ExportSwap.IsCommitted(disk, Path.GetFullPath(path))
            || disk.DirectoryExists(Path.Combine(Path.GetFullPath(path), DirectoryLayout.EarlyImportName));
    }

    /// <summary>
    /// Whether the directory holds a member's files but has lost its marker file, <c>member/format</c>.
    /// </summary>
    public static bool HasUnmarkedData(IDisk disk, string path)
    {
        var location = new MemberLocation(path, null);
        return !disk.FileExists(location.Marker) && location.OwnData(disk).Any();
    }

    /// <summary>Whether the directory once held a member whose <c>member</c> directory is now gone or empty.</summary>
    public static bool HasLostMember(IDisk disk, string path)
    {
        string root = Path.GetFullPath(path);
        string member = Path.Combine(root, "member");
        return DirectoryLayout.HasHeldMember(disk, root) && !DataDirectorySwap.IsDue(disk, root)
            && !disk.FileExists(Path.Combine(member, MarkerName)) && !HasUnmarkedData(disk, root);
    }

    /// <summary>Opens and locks a data directory, and creates the missing parts of a new one.</summary>
    /// <param name="disk">The file system.</param>
    /// <param name="path">The value of --data-dir.</param>
    /// <param name="logDirectory">The value of --wal-dir, or null if the WAL is in the data directory.</param>
    /// <exception cref="DataDirectoryException">
    /// The directory is in use, corrupt or inaccessible.
    /// </exception>
    public static DataDirectory Open(IDisk disk, string path, string? logDirectory = null)
    {
        string root = Path.GetFullPath(path);
        try
        {
            return OpenChecked(disk, new MemberLocation(root, logDirectory));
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
        while (_locks.TryPop(out IDisposable? held))
            held.Dispose();
    }

    private static DataDirectory OpenChecked(IDisk disk, MemberLocation location)
    {
        CheckPaths(disk, location);
        var directory = new DataDirectory(disk, location);
        try
        {
            directory.Lock(location.Member, $"data directory {location.Root}");
            if (location.Log is { } log)
                directory.Lock(log, $"--wal-dir {log}");
            // The previous holder of the lock may have committed a conversion to etcd since the first check.
            CheckPaths(disk, location);
            DirectoryCheck.CheckMember(disk, location);
            directory.Prepare(location);
            return directory;
        }
        catch
        {
            directory.Dispose();
            throw;
        }
    }

    private static void CheckPaths(IDisk disk, MemberLocation location)
    {
        DirectoryCheck.CheckPaths(disk, location);
        if (location.IsEtcd(disk))
        {
            throw new DataDirectoryException($"{location.Root} is a data directory of etcd, which has to be taken "
                + "over first (start etcdnet on it); nothing was changed");
        }
    }

    private void Lock(string directory, string label)
    {
        _disk.CreateDirectoryWithParents(directory);
        string path = Path.Combine(directory, LockName);
        _locks.Push(_disk.TryLock(path)
            ?? throw new DataDirectoryException($"{label} is in use: another process holds the lock {path}"));
    }

    private void Prepare(MemberLocation location)
    {
        // A killed process may have left directory entries that are not durable. Recovery is about to rely on them.
        _disk.SyncDirectory(Root);
        _disk.SyncDirectory(Member);
        Wal = location.FindWal(_disk);
        if (Wal != location.InnerWal)
            WalLocation.Bind(_disk, Member, location.Log!);
        if (DataDirectoryMarker.Read(_disk, location.Marker, out _hasV2Data) == DataDirectoryMarker.State.Ready)
            return;
        foreach (string path in new[] { Wal, Store, Checkpoint })
            _disk.CreateDirectoryWithParents(path);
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
        OwnFiles.RemoveAll(_disk, Checkpoint, OwnFiles.Checkpoint);
        OwnFiles.RemoveAll(_disk, Store, OwnFiles.Store);
        OwnFiles.RemoveAll(_disk, Wal, OwnFiles.Wal);
    }
}
