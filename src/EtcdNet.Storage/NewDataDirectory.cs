using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Etcd;

namespace EtcdNet.Storage;

/// <summary>
/// Creates a data directory for a restore or export command. The operation is atomic: after a crash, the directory
/// holds either no member or a complete one.
/// <code>
/// data-dir/unfinished-restore/member  the staged member; EtcdNet rejects a directory with this name in it
/// data-dir/proxy                      prevents etcd from starting (<see cref="EtcdGuard"/>)
/// wal-dir/unfinished-restore          the staged WAL, if it has a separate directory
/// </code>
/// Both directories may already exist, since they may be volumes. They must not hold a member or a WAL. Other files,
/// such as the snapshot itself, stay in place.
/// </summary>
public sealed class NewDataDirectory : IDisposable
{
    private const string LockName = ".lock";

    private readonly Func<IDisk> _newDisk;
    private readonly string _root;
    private readonly string? _logDirectory;
    private readonly IDisposable _lock;
    private readonly IDisk _disk;
    private readonly string[] _created;
    private readonly bool _isForEtcd;
    private bool _isComplete;

    private NewDataDirectory(
        Func<IDisk> newDisk, IDisk disk, MemberLocation location, string[] created, bool isForEtcd, IDisposable @lock)
    {
        (_newDisk, _disk, _created, _isForEtcd, _lock) = (newDisk, disk, created, isForEtcd, @lock);
        (_root, _logDirectory) = (location.Root, location.Log);
        Staging = Path.Combine(_root, NameOf(isForEtcd));
    }

    /// <summary>The staging data directory in which the member is built.</summary>
    public string Staging { get; }

    /// <summary>The staging WAL directory, or null if the WAL is in the data directory.</summary>
    public string? StagingLog => _logDirectory is null ? null : Path.Combine(_logDirectory, NameOf(_isForEtcd));

    /// <summary>Starts a new data directory, and removes the leftovers of an interrupted attempt.</summary>
    /// <param name="newDisk">Creates a disk. A failure disables a disk, so cleanup needs a new one.</param>
    /// <param name="path">The data directory.</param>
    /// <param name="logDirectory">A separate WAL directory, or null.</param>
    /// <param name="isForEtcd">Whether the directory is for etcd rather than EtcdNet.</param>
    /// <exception cref="DataDirectoryException">The target holds data. Nothing was changed.</exception>
    public static NewDataDirectory Begin(Func<IDisk> newDisk, string path, string? logDirectory, bool isForEtcd)
    {
        var location = new MemberLocation(path, logDirectory);
        (string root, string? log) = (location.Root, location.Log);
        IDisk disk = newDisk();
        string staging = Path.Combine(root, NameOf(isForEtcd));
        DirectoryCheck.RejectOverlap(location);
        DirectoryCheck.RejectEarlyImport(disk, root);
        FinishEarlier(disk, root, staging);
        string occupied = $"data-dir \"{path}\" not empty or could not be read";
        if (disk.FileExists(root))
            throw new DataDirectoryException($"{occupied}: it is a file");
        if (disk.ListIfExists(root).FirstOrDefault(name => IsConflict(disk, root, name, isForEtcd)) is { } found)
        {
            throw new DataDirectoryException($"{occupied}: it holds {found}. Choose another directory" + (isForEtcd
                ? ""
                : ", or first stop ALL members and set their data aside; see \"Restore a snapshot\" in "
                    + "docs/operations/backup-restore.md"));
        }
        if (log is not null && disk.FileExists(log))
            throw new DataDirectoryException($"wal-dir \"{logDirectory}\" exists and is a file");
        if (log is not null && (WalLocation.FindTakenName(disk, log) is not null || DataDirectorySwap.HasLog(disk, log))
            && !IsOfEarlier(disk, staging, log))
            throw new DataDirectoryException($"wal-dir \"{logDirectory}\" exists and holds a WAL");
        DirectoryCheck.RejectMistakenRoot(disk, root);
        string[] directories = log is null ? [root] : [log, root];
        foreach (string directory in directories)
        {
            if (disk is FileDisk && WriteAccess.Denial(directory, writes: true) is { } denial)
                throw new DataDirectoryException($"{directory} cannot be used: {denial}");
        }
        string[] created = [.. directories.Where(directory => !disk.DirectoryExists(directory))];
        disk.CreateDirectoryWithParents(staging);
        IDisposable @lock = disk.TryLock(Path.Combine(staging, LockName))
            ?? throw new DataDirectoryException($"data-dir \"{path}\" is being created by another process");
        var made = new NewDataDirectory(newDisk, disk, location, created, isForEtcd, @lock);
        try
        {
            made.Prepare();
            return made;
        }
        catch
        {
            made.Dispose();
            throw;
        }
    }

    /// <summary>Removes what an interrupted restore has left in a directory that has no member.</summary>
    public static void DiscardUnfinishedRestore(Func<IDisk> newDisk, MemberLocation location)
    {
        IDisk disk = newDisk();
        if (disk.Exists(Path.Combine(location.Root, DirectoryLayout.RestoreName)) && !disk.Exists(location.Member))
            Begin(newDisk, location.Root, location.Log, isForEtcd: false).Dispose();
    }

    /// <summary>Moves the staged member into place. The staged files and directory entries must be durable.</summary>
    public void Complete()
    {
        string made = Path.Combine(Staging, "member");
        if (!_isForEtcd)
            EtcdGuard.ProtectMember(_disk, made);
        if (StagingLog is { } log)
        {
            WalLocation.Move(_disk, made, _logDirectory!);
            // The owner file comes first: it shows the next attempt that it may remove this WAL.
            foreach (string name in new[] { WalLocation.OwnerName, WalLocation.WalName })
                _disk.RenameDurably(Path.Combine(log, name), Path.Combine(_logDirectory!, name));
            EtcdGuard.ProtectWal(_disk, _logDirectory!);
            _disk.RemoveTree(log);
        }
        _disk.Rename(made, Path.Combine(_root, "member"));
        _disk.SyncDirectory(_root);
        _isComplete = true;
        if (!_isForEtcd)
            DirectoryLayout.Update(_disk, _root, _logDirectory);
        CleanUp(_disk, _root, Staging);
    }

    /// <summary>Removes the staged files unless the directory was completed.</summary>
    public void Dispose()
    {
        try
        {
            if (!_isComplete)
                Abandon(_newDisk());
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // The next attempt removes the staged files.
        }
        finally
        {
            _lock.Dispose();
        }
    }

    private void Prepare()
    {
        EtcdGuard.Block(_disk, _root);
        RemoveLog(_disk);
        _disk.RemoveTree(Path.Combine(Staging, "member"));
        if (StagingLog is { } log)
            _disk.CreateDirectoryWithParents(Path.GetDirectoryName(log)!);
    }

    private void Abandon(IDisk disk)
    {
        RemoveLog(disk);
        disk.RemoveTree(Staging);
        EtcdGuard.Unblock(disk, _root);
        foreach (string directory in _created)
            disk.DeleteIfEmpty(directory);
    }

    private void RemoveLog(IDisk disk)
    {
        if (_logDirectory is null)
            return;
        if (IsOfEarlier(disk, Staging, _logDirectory))
        {
            disk.RemoveTree(Path.Combine(_logDirectory, WalLocation.WalName));
            disk.Delete(Path.Combine(_logDirectory, EtcdGuard.WalFileName));
            disk.Delete(Path.Combine(_logDirectory, WalLocation.OwnerName));
            disk.SyncDirectory(_logDirectory);
        }
        disk.RemoveTree(StagingLog!);
    }

    // etcd does not start a member beside an entry named "proxy".
    private static bool IsConflict(IDisk disk, string root, string name, bool isForEtcd) =>
        name == "member" || (name != NameOf(isForEtcd) && DirectoryLayout.StagingNames.Contains(name))
        || (isForEtcd && name == EtcdGuard.BlockerName && !EtcdGuard.IsBlocker(disk, root, name));

    private static string NameOf(bool isForEtcd) =>
        isForEtcd ? DirectoryLayout.ExportName : DirectoryLayout.RestoreName;

    /// <summary>
    /// Cleans up and throws if an earlier attempt was killed after its final rename. That member is complete and may
    /// have run since.
    /// </summary>
    private static void FinishEarlier(IDisk disk, string root, string staging)
    {
        if (!disk.DirectoryExists(staging) || !disk.DirectoryExists(Path.Combine(root, "member")))
            return;
        CleanUp(disk, root, staging);
        throw new DataDirectoryException(
            $"{root} is already complete: an earlier attempt was interrupted after it had finished");
    }

    /// <summary>Returns whether an interrupted attempt had already moved its WAL into this directory.</summary>
    private static bool IsOfEarlier(IDisk disk, string staging, string log) =>
        WalLocation.BelongsTo(disk, log, Path.Combine(staging, "member"));

    private static void CleanUp(IDisk disk, string root, string staging)
    {
        EtcdGuard.Unblock(disk, root);
        disk.RemoveTree(staging);
    }
}
