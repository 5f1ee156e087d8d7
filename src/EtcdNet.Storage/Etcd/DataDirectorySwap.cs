using EtcdNet.Storage.Disk;

namespace EtcdNet.Storage.Etcd;

/// <summary>
/// Replaces an etcd member with an EtcdNet member in the same directories. The new member is built in a staging
/// directory and then renamed into place:
/// <code>
/// data-dir/unfinished-import/member   the new member; with --wal-dir, its WAL is in wal-dir/unfinished-import
/// data-dir/unfinished-import/.whole   the new member is durable, and only renames remain
/// </code>
/// etcd's files are kept until the operator removes them (see <see cref="DirectoryLayout"/>). An import that was
/// interrupted before the first rename starts over, because etcd may have run since. After that point it resumes.
/// </summary>
public sealed class DataDirectorySwap : IDisposable
{
    internal const string StagingName = "unfinished-import";
    private const string WholeName = ".whole";
    private static readonly string[] s_ownLogNames = ["wal", "owner"];

    private readonly IDisk _disk;
    private readonly MemberLocation _location;
    private readonly string _root;
    private readonly IDisposable _lock;

    private DataDirectorySwap(IDisk disk, string root, string? logDirectory, IDisposable @lock)
    {
        (_disk, _root, _lock) = (disk, root, @lock);
        _location = new MemberLocation(root, logDirectory);
        Staging = Path.Combine(root, StagingName);
        EtcdLog = _location.FindEtcdLog(disk);
    }

    /// <summary>The path of etcd's <c>member</c> directory.</summary>
    public string Member => _location.Member;

    /// <summary>The directory of etcd's WAL.</summary>
    public string EtcdLog { get; }

    /// <summary>The staging data directory in which the new member is built.</summary>
    public string Staging { get; }

    /// <summary>The staging WAL directory, or null if the WAL is in the data directory.</summary>
    public string? StagingLog => LogDirectory is { } directory ? Path.Combine(directory, StagingName) : null;

    private string? LogDirectory => _location.Log;

    private string Whole => Path.Combine(Staging, WholeName);

    /// <summary>
    /// Returns whether the directory holds etcd data to import, or an import to finish. Does not lock or modify
    /// anything.
    /// </summary>
    public static bool IsDue(IDisk disk, string dataDirectory)
    {
        string root = Path.GetFullPath(dataDirectory);
        return IsOfEtcd(disk, Path.Combine(root, "member"))
            || disk.FileExists(Path.Combine(root, StagingName, WholeName));
    }

    /// <summary>Returns whether a <c>member</c> directory belongs to etcd rather than EtcdNet.</summary>
    private static bool IsOfEtcd(IDisk disk, string member) =>
        disk.Find(Path.Combine(member, "snap"), OwnFiles.EtcdSnap).Any(disk.FileExists)
        || HasLog(disk, Path.Combine(member, "wal"));

    /// <summary>Throws if the layout of etcd's files rules out an import. Does not lock or modify anything.</summary>
    internal static void Check(IDisk disk, MemberLocation location)
    {
        if (!IsOfEtcd(disk, location.Member))
            return;
        location.RejectUnconvertible(disk);
        if (location.Log is { } separate && WalLocation.FindTakenName(disk, separate) is { } name)
        {
            throw new DataDirectoryException($"--wal-dir {separate} holds an EtcdNet WAL or another entry named "
                + $"{name}, but {location.Root} holds etcd's files. Nothing was changed");
        }
        string log = location.FindEtcdLog(disk), database = location.EtcdDatabase;
        if (!HasLog(disk, log))
        {
            throw new DataDirectoryException(
                $"{location.Member} contains etcd files, but its log (*.wal) is not in {location.EtcdLog}. "
                + "If etcd ran with --wal-dir, pass the same value. A database without its log "
                + $"can start a new cluster: etcdnet snapshot restore --skip-hash-check {database} --data-dir "
                + $"NEW-DIRECTORY. To stay in an existing cluster instead, {RecoveryHints.ReplaceMember}. "
                + $"If no etcd has ever served here, remove {location.Member}. Nothing was changed");
        }
        if (!disk.FileExists(database))
        {
            throw new DataDirectoryException(
                $"{log} holds the log of an etcd, but its database {database} is missing. {RecoveryHints.Text}");
        }
    }

    /// <summary>Prepares an import, or finishes and cleans up an interrupted one.</summary>
    /// <param name="disk">The file system.</param>
    /// <param name="dataDirectory">The value of --data-dir.</param>
    /// <param name="logDirectory">The value of --wal-dir, or null if the WAL is in the data directory.</param>
    /// <returns>Null if nothing is left to import.</returns>
    /// <exception cref="DataDirectoryException">
    /// The directories cannot be converted, or another process is using them.
    /// </exception>
    public static DataDirectorySwap? Begin(IDisk disk, string dataDirectory, string? logDirectory)
    {
        string root = Path.GetFullPath(dataDirectory);
        if (!IsDue(disk, root) && !disk.DirectoryExists(Path.Combine(root, StagingName)))
            return null;
        DirectoryCheck.CheckPaths(disk, new MemberLocation(root, logDirectory));
        DataDirectorySwap handover = Lock(disk, root, logDirectory);
        try
        {
            if (handover.Resume())
                return handover;
            handover.Dispose();
            return null;
        }
        catch
        {
            handover.Dispose();
            throw;
        }
    }

    private static DataDirectorySwap Lock(IDisk disk, string root, string? logDirectory)
    {
        string staging = Path.Combine(root, StagingName);
        disk.CreateDirectory(staging);
        IDisposable @lock = disk.TryLock(Path.Combine(staging, ".lock")) ?? throw new DataDirectoryException(
            $"data directory {root} is in use: another process is importing etcd's files");
        return new DataDirectorySwap(disk, root, logDirectory, @lock);
    }

    /// <summary>
    /// Replaces etcd's member with the staged one. The staged files and directory entries must be durable.
    /// </summary>
    /// <returns>The new location of etcd's files.</returns>
    public string Complete()
    {
        if (LogDirectory is { } log)
            WalLocation.Move(_disk, Path.Combine(Staging, "member"), log);
        if (ForeignFiles.AreInSnap(_disk, Member))
            _disk.CreateDirectoryDurably(Path.Combine(Staging, "member", "snap"));
        string kept = DirectoryLayout.PrepareKeptMember(_disk, _root);
        // Keep etcd from starting. Between moving its member directory away and moving the new one into place, etcd
        // would find no member and bootstrap an empty store.
        EtcdGuard.Block(_disk, _root);
        _disk.Replace(Whole, "This member is complete and is about to replace etcd's.\n"u8);
        _disk.RenameDurably(Member, kept);
        Finish();
        ForeignFiles.MoveBack(_disk, kept, _location);
        return kept;
    }

    /// <summary>Removes the staged member.</summary>
    public void Abandon()
    {
        Clear();
        EtcdGuard.Unblock(_disk, _root);
        _disk.RemoveTree(Staging);
    }

    /// <summary>
    /// Lets etcd start again after <see cref="Complete"/> has failed. If etcd's files were already moved, it does
    /// nothing, and the next startup finishes the import.
    /// </summary>
    /// <param name="disk">A new disk object, because the failure has made the first one unusable.</param>
    public void AbandonUnlessSwapped(IDisk disk)
    {
        try
        {
            using var swap = new DataDirectorySwap(disk, _root, LogDirectory, _lock);
            if (IsOfEtcd(disk, Member))
                swap.Abandon();
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // The disk still fails, and the caller reports the first failure.
        }
    }

    /// <inheritdoc/>
    public void Dispose() => _lock.Dispose();

    /// <summary>
    /// Resolves any earlier attempt. Returns true if etcd's files are in place and a new import can start.
    /// </summary>
    private bool Resume()
    {
        // Check under the lock, because another process may have changed the directory.
        bool isOfEtcd = IsOfEtcd(_disk, Member);
        if (!isOfEtcd && _disk.FileExists(Whole))
        {
            Finish();
            return false;
        }
        if (!isOfEtcd)
        {
            Abandon();
            return false;
        }
        try
        {
            Check(_disk, _location);
        }
        catch (DataDirectoryException)
        {
            Abandon();
            throw;
        }
        Clear();
        return true;
    }

    /// <summary>Removes the staged files of an earlier attempt, but keeps the lock.</summary>
    private void Clear()
    {
        _disk.Delete(Whole);
        _disk.SyncDirectory(Staging);
        if (StagingLog is { } log)
            _disk.RemoveTree(log);
        _disk.RemoveTree(Path.Combine(Staging, "member"));
    }

    /// <summary>Performs the remaining renames and cleans up. Every step is idempotent.</summary>
    private void Finish()
    {
        string made = Path.Combine(Staging, "member");
        if (_disk.DirectoryExists(made))
        {
            EtcdGuard.ProtectMember(_disk, made);
            _disk.Rename(made, Member);
            _disk.SyncDirectory(_root);
        }
        if (WalLocation.Of(_disk, Member) is { } log)
            FinishLog(log);
        EtcdGuard.Unblock(_disk, _root);
        _disk.Delete(Whole);
        _disk.SyncDirectory(Staging);
        _disk.RemoveTree(Staging);
    }

    private void FinishLog(string log)
    {
        string staging = Path.Combine(log, StagingName);
        if (!_disk.DirectoryExists(staging))
            return;
        EtcdGuard.ProtectWal(_disk, log);
        string kept = Path.Combine(log, DirectoryLayout.KeptWalName);
        foreach (string name in _disk.List(log).Where(static name => OwnFiles.EtcdWal.IsMatch(name)))
        {
            _disk.CreateDirectory(kept);
            _disk.Rename(Path.Combine(log, name), DirectoryLayout.UnusedPath(_disk, kept, name));
        }
        foreach (string name in _disk.List(staging).Intersect(s_ownLogNames))
            _disk.Rename(Path.Combine(staging, name), Path.Combine(log, name));
        if (_disk.DirectoryExists(kept))
            _disk.SyncDirectory(kept);
        _disk.SyncDirectory(log);
        _disk.RemoveTree(staging);
    }

    /// <summary>Whether a directory holds an etcd WAL.</summary>
    internal static bool HasLog(IDisk disk, string directory) => disk.ListIfExists(directory).Any(EtcdWalReader.IsFile);
}
