using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Etcd;

namespace EtcdNet.Storage;

/// <summary>
/// A data directory that is made by a command and not by a member's start. Whatever happens meanwhile, there is no member in it or a whole one:
/// <code>
/// data-dir/unfinished-restore/member  what is being made; the name has EtcdNet refuse the directory
/// data-dir/proxy                      has etcd refuse it (<see cref="EtcdGuard"/>)
/// wal-dir.unfinished/                 the log, with a log directory of its own
/// </code>
/// The directory may already exist, since it may be a volume. It must not hold a member or foreign files; what
/// <c>rm -rf DIR/member</c> or an older release's <c>rm -rf DIR/*</c> leaves behind is accepted.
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

    /// <summary>Where to make it: a data directory of its own.</summary>
    public string Staging { get; }

    /// <summary>Where to make its log; null: in the data directory.</summary>
    public string? StagingLog => _logDirectory is null ? null : _logDirectory + UnfinishedSuffix;

    /// <summary>Whether a name in a data directory is that of a workplace.</summary>
    internal static bool IsUnfinished(string name) => name.StartsWith(UnfinishedPrefix, StringComparison.Ordinal);

    /// <summary>Begins one, and removes what an interrupted attempt has left.</summary>
    /// <param name="newDisk">Where it is; a failure ends the use of a disk, and there is something to be removed then.</param>
    /// <param name="path">The data directory.</param>
    /// <param name="logDirectory">Log directory of its own, which must not exist; null for none.</param>
    /// <param name="isForEtcd">An etcd is to start on it.</param>
    /// <exception cref="DataDirectoryException">There is something already. Nothing was changed.</exception>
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
        if (!isOwn && EtcdHandover.HasCompleteLegacyImport(disk, root))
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
            ?? throw new DataDirectoryException($"data-dir \"{path}\" is being made by another process");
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

    /// <summary>What was made is durable to its last name: it becomes the data directory.</summary>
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

    /// <summary>Removes what was made if it was not completed.</summary>
    public void Dispose()
    {
        try
        {
            if (!_isComplete)
                Abandon(_newDisk());
        }
        catch (IOException)
        {
            // The next attempt removes it.
        }
        finally
        {
            _lock.Dispose();
        }
    }

    private void Prepare()
    {
        EtcdGuard.Block(_disk, _root);
        // A restored member can have the IDs of the previous one, but must not inherit its import or its tokens.
        EtcdHandover.DiscardLegacy(_disk, _root);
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

    /// <summary>An attempt that was killed when the member had its name has made a whole one, which may have run since.</summary>
    private static void FinishEarlier(IDisk disk, string root, string staging, bool isForEtcd)
    {
        if (!disk.DirectoryExists(staging) || !disk.DirectoryExists(Path.Combine(root, "member")))
            return;
        CleanUp(disk, root, staging, isForEtcd);
        throw new DataDirectoryException($"{root} is whole: an earlier attempt was interrupted only after it had made it");
    }

    /// <summary>The log had its name already when an earlier attempt was killed.</summary>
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
