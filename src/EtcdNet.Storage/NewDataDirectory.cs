using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Etcd;

namespace EtcdNet.Storage;

/// <summary>
/// Creates a data directory for a restore or export command. The operation is atomic: after a crash, the directory
/// holds either no member or a complete one.
/// <code>
/// data-dir/unfinished-restore/member  the staged member; EtcdNet rejects a directory with this name in it
/// data-dir/proxy                      prevents etcd from starting (<see cref="EtcdGuard"/>)
/// wal-dir.unfinished/                 the staged WAL, if it has a separate directory
/// </code>
/// The directory may already exist, since it may be a volume. It must not hold a member or foreign files. The leftovers
/// of <c>rm -rf DIR/member</c>, or of <c>rm -rf DIR/*</c> with an older release, are accepted.
/// </summary>
public sealed class NewDataDirectory : IDisposable
{
    private const string UnfinishedPrefix = "unfinished-";
    private const string UnfinishedSuffix = ".unfinished";
    private const string LockName = ".lock";
    private static readonly string[] s_harmless = ["lost+found", DirectoryLayout.FixturesName];

    private readonly Func<IDisk> _newDisk;
    private readonly string _root;
    private readonly string? _logDirectory;
    private readonly IDisposable _lock;
    private readonly IDisk _disk;
    private readonly bool _isOwn;
    private readonly bool _isForEtcd;
    private bool _isComplete;

    private NewDataDirectory(Func<IDisk> newDisk, IDisk disk, string root, bool isOwn, string? logDirectory, bool isForEtcd, IDisposable @lock)
    {
        (_newDisk, _disk, _root, _isOwn, _logDirectory, _isForEtcd, _lock) = (newDisk, disk, root, isOwn, logDirectory, isForEtcd, @lock);
        Staging = Path.Combine(root, NameOf(isForEtcd));
    }

    /// <summary>The staging data directory in which the member is built.</summary>
    public string Staging { get; }

    /// <summary>The staging WAL directory, or null if the WAL is in the data directory.</summary>
    public string? StagingLog => _logDirectory is null ? null : _logDirectory + UnfinishedSuffix;

    /// <summary>Returns whether an entry of a data directory is a staging directory.</summary>
    internal static bool IsUnfinished(string name) => name.StartsWith(UnfinishedPrefix, StringComparison.Ordinal);

    /// <summary>Starts a new data directory, and removes the leftovers of an interrupted attempt.</summary>
    /// <param name="newDisk">Creates a disk. A failure disables a disk, so cleanup needs a new one.</param>
    /// <param name="path">The data directory.</param>
    /// <param name="logDirectory">A separate WAL directory, which must not exist, or null.</param>
    /// <param name="isForEtcd">Whether the directory is for etcd rather than EtcdNet.</param>
    /// <exception cref="DataDirectoryException">The target is not empty. Nothing was changed.</exception>
    public static NewDataDirectory Begin(Func<IDisk> newDisk, string path, string? logDirectory, bool isForEtcd)
    {
        string root = Path.TrimEndingDirectorySeparator(Path.GetFullPath(path));
        string? log = logDirectory is null ? null : Path.TrimEndingDirectorySeparator(Path.GetFullPath(logDirectory));
        IDisk disk = newDisk();
        string staging = Path.Combine(root, NameOf(isForEtcd));
        bool isOwn = !disk.DirectoryExists(root);
        if (!isOwn)
            FinishEarlier(disk, root, staging, isForEtcd);
        string occupied = $"data-dir \"{path}\" not empty or could not be read";
        if (disk.FileExists(root))
            throw new DataDirectoryException($"{occupied}: it is a file");
        if (!isOwn && disk.List(root).FirstOrDefault(name => !IsHarmless(disk, root, name, isForEtcd)) is { } found)
            throw new DataDirectoryException($"{occupied}: it holds {found}");
        if (!isOwn && DataDirectorySwap.HasCompleteLegacyImport(disk, root))
        {
            throw new DataDirectoryException(
                $"{occupied}: it holds an imported member in {LegacyLayout.ImportName}, which the server would start");
        }
        if (log is not null && (disk.FileExists(log) || (disk.DirectoryExists(log) && !IsOfEarlier(disk, staging, log))))
            throw new DataDirectoryException($"wal-dir \"{logDirectory}\" exists");
        if (log is not null && Paths.IsWithin(log, root))
            throw new DataDirectoryException($"wal-dir \"{logDirectory}\" is inside of the data directory; leave it out, or name a directory elsewhere");
        disk.CreateDirectoryWithParents(staging);
        IDisposable @lock = disk.TryLock(Path.Combine(staging, LockName))
            ?? throw new DataDirectoryException($"data-dir \"{path}\" is being created by another process");
        var made = new NewDataDirectory(newDisk, disk, root, isOwn, log, isForEtcd, @lock);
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

    /// <summary>Moves the staged member into place. The staged files and directory entries must be durable.</summary>
    public void Complete()
    {
        string made = Path.Combine(Staging, "member");
        if (!_isForEtcd)
            EtcdGuard.ProtectMember(_disk, made);
        if (StagingLog is { } log)
        {
            EtcdGuard.ProtectWal(_disk, log);
            WalLocation.Move(_disk, made, _logDirectory!);
            _disk.Rename(log, _logDirectory!);
            _disk.SyncDirectory(Path.GetDirectoryName(_logDirectory)!);
        }
        _disk.Rename(made, Path.Combine(_root, "member"));
        _disk.SyncDirectory(_root);
        _isComplete = true;
        if (!_isForEtcd)
            DirectoryLayout.Update(_disk, _root, _logDirectory);
        CleanUp(_disk, _root, Staging, _isForEtcd);
    }

    /// <summary>Removes the staged files unless the directory was completed.</summary>
    public void Dispose()
    {
        try
        {
            if (!_isComplete)
                Abandon(_newDisk());
        }
        catch (IOException)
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
        // A restored member can have the IDs of the previous one, but must not inherit its unfinished import from etcd
        // or its auth tokens.
        DataDirectorySwap.DiscardLegacy(_disk, _root);
        LegacyLayout.RemoveTokens(_disk, _root);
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
        if (_isOwn)
            disk.DeleteDirectory(_root);
    }

    private void RemoveLog(IDisk disk)
    {
        if (_logDirectory is null)
            return;
        if (IsOfEarlier(disk, Staging, _logDirectory))
            disk.RemoveTree(_logDirectory);
        disk.RemoveTree(StagingLog!);
    }

    private static bool IsHarmless(IDisk disk, string root, string name, bool isForEtcd) =>
        name == NameOf(isForEtcd) || s_harmless.Contains(name) || LegacyLayout.Contains(name)
        || EtcdGuard.IsBlocker(disk, root, name);

    private static string NameOf(bool isForEtcd) => UnfinishedPrefix + (isForEtcd ? "export" : "restore");

    /// <summary>
    /// Cleans up and throws if an earlier attempt was killed after its final rename. That member is complete and may
    /// have run since.
    /// </summary>
    private static void FinishEarlier(IDisk disk, string root, string staging, bool isForEtcd)
    {
        if (!disk.DirectoryExists(staging) || !disk.DirectoryExists(Path.Combine(root, "member")))
            return;
        CleanUp(disk, root, staging, isForEtcd);
        throw new DataDirectoryException(
            $"{root} is already complete: an earlier attempt was interrupted after it had finished");
    }

    /// <summary>Returns whether an interrupted attempt had already renamed this WAL directory into place.</summary>
    private static bool IsOfEarlier(IDisk disk, string staging, string log) =>
        !disk.DirectoryExists(log + UnfinishedSuffix) && disk.DirectoryExists(Path.Combine(staging, "member")) && WalLocation.Of(disk, Path.Combine(staging, "member")) == log;

    private static void CleanUp(IDisk disk, string root, string staging, bool isForEtcd)
    {
        if (isForEtcd)
            LegacyLayout.MigrateDataDirectory(disk, root);
        EtcdGuard.Unblock(disk, root);
        disk.RemoveTree(staging);
    }
}
