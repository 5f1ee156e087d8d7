using EtcdNet.Storage.Disk;

namespace EtcdNet.Storage.Etcd;

/// <summary>
/// A member of EtcdNet takes the place of one of etcd in its directories. It is made beside it, and only then names are changed:
/// <code>
/// data-dir/unfinished-import/member   the new member; with --wal-dir, its WAL is in wal-dir/unfinished-import
/// data-dir/unfinished-import/.whole   the new member is durable, and only renames remain
/// </code>
/// etcd's files are kept for the operator to remove (<see cref="DirectoryLayout"/>).
/// A start that was interrupted before the first name was changed begins again, since an etcd may have run meanwhile; a later one goes on.
/// </summary>
public sealed class EtcdHandover : IDisposable
{
    internal const string StagingName = "unfinished-import";
    private const string WholeName = ".whole";
    private static readonly string[] s_ownLogNames = ["wal", "owner"];

    private readonly IDisk _disk;
    private readonly string _root;
    private readonly string _stagingName;
    private readonly IDisposable _lock;

    private EtcdHandover(IDisk disk, string root, string? logDirectory, string stagingName, IDisposable @lock)
    {
        (_disk, _root, _stagingName, _lock) = (disk, root, stagingName, @lock);
        Member = Path.Combine(root, "member");
        Staging = Path.Combine(root, stagingName);
        string inside = Path.Combine(Member, "wal");
        LogDirectory = logDirectory is null ? null : Path.GetFullPath(logDirectory);
        if (LogDirectory is not null && Paths.AreEqual(Path.TrimEndingDirectorySeparator(LogDirectory), inside))
            LogDirectory = null;
        // As etcd, which looks nowhere else with --wal-dir; but one that ran without it has its log here.
        EtcdLog = LogDirectory is { } separate && HasLog(disk, separate) ? separate : inside;
    }

    /// <summary>Directory <c>member</c> of the etcd.</summary>
    public string Member { get; }

    /// <summary>Directory of its log.</summary>
    public string EtcdLog { get; }

    /// <summary>Data directory of the member that is to be made.</summary>
    public string Staging { get; }

    /// <summary>Its log directory; null: in the data directory.</summary>
    public string? StagingLog => LogDirectory is { } directory ? Path.Combine(directory, _stagingName) : null;

    private string? LogDirectory { get; }

    private string Whole => Path.Combine(Staging, WholeName);

    /// <summary>There is a member's data that only has to be taken over, judged without locking or changing anything.</summary>
    public static bool IsDue(IDisk disk, string dataDirectory)
    {
        string root = Path.GetFullPath(dataDirectory);
        return IsOfEtcd(disk, Path.Combine(root, "member"))
            || disk.FileExists(Path.Combine(root, StagingName, WholeName))
            || disk.FileExists(Path.Combine(root, LegacyLayout.ImportName, WholeName));
    }

    /// <summary>Tells etcd's files from those of EtcdNet.</summary>
    private static bool IsOfEtcd(IDisk disk, string member) =>
        disk.DirectoryExists(Path.Combine(member, "snap")) || HasLog(disk, Path.Combine(member, "wal"));

    /// <summary>Prepares it, finishes one that was interrupted, and cleans up after it.</summary>
    /// <param name="disk">Where it is.</param>
    /// <param name="dataDirectory">The value of --data-dir.</param>
    /// <param name="logDirectory">The value of --wal-dir; null: the log is in the data directory.</param>
    /// <returns>Null when there is nothing to take over any more.</returns>
    /// <exception cref="DataDirectoryException">The directories hold what belongs to neither, or another process works on them.</exception>
    public static EtcdHandover? Begin(IDisk disk, string dataDirectory, string? logDirectory)
    {
        string root = Path.GetFullPath(dataDirectory);
        if (disk.DirectoryExists(Path.Combine(root, LegacyLayout.ImportName)))
            ResolveLegacy(disk, root, logDirectory);
        if (!IsDue(disk, root) && !disk.DirectoryExists(Path.Combine(root, StagingName)))
            return null;
        DataDirectory.RefuseNeighbours(disk, root);
        EtcdHandover handover = Lock(disk, root, logDirectory, StagingName);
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

    /// <summary>Whether an older release was interrupted after it had completely imported a member.</summary>
    internal static bool HasCompleteLegacyImport(IDisk disk, string root) =>
        disk.FileExists(Path.Combine(root, LegacyLayout.ImportName, WholeName))
        && disk.DirectoryExists(Path.Combine(root, LegacyLayout.ImportName, "member"));

    /// <summary>Removes an older release's unfinished import from a directory that no longer has a member.</summary>
    /// <exception cref="DataDirectoryException">The import is still running.</exception>
    internal static void DiscardLegacy(IDisk disk, string root)
    {
        if (!disk.DirectoryExists(Path.Combine(root, LegacyLayout.ImportName)))
            return;
        using EtcdHandover legacy = Lock(disk, root, null, LegacyLayout.ImportName);
        legacy.Clear();
        disk.RemoveTree(legacy.Staging);
    }

    /// <summary>Finishes an older release's import if only renames remain, and discards it otherwise.</summary>
    private static void ResolveLegacy(IDisk disk, string root, string? logDirectory)
    {
        DataDirectory.RefuseNeighbours(disk, root);
        using EtcdHandover legacy = Lock(disk, root, logDirectory, LegacyLayout.ImportName);
        if (!legacy.Resume())
            return;
        // The files are still etcd's. If the new import is rejected, etcd must be able to start on them.
        LegacyLayout.RemoveGuards(disk, root);
        if (legacy.LogDirectory is { } log && disk.DirectoryExists(log))
            LegacyLayout.RemoveGuards(disk, log);
        legacy.Abandon();
    }

    private static EtcdHandover Lock(IDisk disk, string root, string? logDirectory, string stagingName)
    {
        string staging = Path.Combine(root, stagingName);
        disk.CreateDirectory(staging);
        IDisposable @lock = disk.TryLock(Path.Combine(staging, ".lock")) ?? throw new DataDirectoryException(
            $"data directory {root} is in use: another process takes over the files of etcd there");
        return new EtcdHandover(disk, root, logDirectory, stagingName, @lock);
    }

    /// <summary>The member that was made is durable to its last name: it takes its place.</summary>
    /// <returns>Where etcd's files are now.</returns>
    public string Complete()
    {
        if (LogDirectory is { } log)
            WalLocation.Move(_disk, Path.Combine(Staging, "member"), log);
        // Tokens of a member that used the directory earlier must not be valid for this one.
        LegacyLayout.RemoveTokens(_disk, _root);
        string kept = DirectoryLayout.PrepareKeptMember(_disk, _root);
        // An etcd that is started between the two renames would bootstrap an empty store.
        EtcdGuard.Block(_disk, _root);
        _disk.Replace(Whole, "This member is complete and is about to replace etcd's.\n"u8);
        _disk.RenameDurably(Member, kept);
        Finish();
        return kept;
    }

    /// <summary>Removes what was made.</summary>
    public void Abandon()
    {
        Clear();
        EtcdGuard.Unblock(_disk, _root);
        _disk.RemoveTree(Staging);
    }

    /// <inheritdoc/>
    public void Dispose() => _lock.Dispose();

    /// <summary>True when etcd's files are there, and the way is free for a new member.</summary>
    private bool Resume()
    {
        // Only now, under the lock: another process may have been at work.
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
            RefuseElsewhere();
            RefuseLogNeighbours();
        }
        catch (DataDirectoryException)
        {
            Abandon();
            throw;
        }
        Clear();
        return true;
    }

    /// <summary>What is mounted or linked there stays when the names change, or comes back when the machine starts.</summary>
    private void RefuseElsewhere()
    {
        string[] directories = LogDirectory is null ? [Member, Path.Combine(Member, "snap"), EtcdLog] : [Member, Path.Combine(Member, "snap")];
        string fixtures = Path.Combine(_root, DirectoryLayout.FixturesName);
        if (_disk.DirectoryExists(fixtures) && _disk.IsElsewhere(fixtures))
        {
            throw new DataDirectoryException($"{fixtures} is a link or a mount point, so etcd's files cannot be moved "
                + "into it: replace it with a plain directory. Nothing was changed");
        }
        foreach (string directory in directories.Where(directory => _disk.DirectoryExists(directory) && _disk.IsElsewhere(directory)))
        {
            throw new DataDirectoryException($"{directory} is a link or a mount point, which cannot be taken over: "
                + (directory == EtcdLog ? "keep the log outside of the data directory, and give that place with --wal-dir" : "let --data-dir name the directory that really holds member")
                + ". Nothing was changed");
        }
    }

    /// <summary>All that is in the log's directory is going to be moved.</summary>
    private void RefuseLogNeighbours()
    {
        if (LogDirectory is not { } log || !_disk.DirectoryExists(log))
            return;
        foreach (string name in _disk.List(log).Where(static name => !StaysInLog(name)))
        {
            if (s_ownLogNames.Contains(name))
                throw new DataDirectoryException($"--wal-dir {log} holds the log of a member of EtcdNet, but {_root} the files of an etcd. Nothing was changed");
            if (!IsOfLog(name))
                throw new DataDirectoryException($"--wal-dir {log} holds {name}, which is no part of a log; give it a directory of its own. Nothing was changed");
        }
    }

    /// <summary>Files of etcd's log, those that it made ahead or put aside, and what an earlier member of ours or the file system has left.</summary>
    private static bool IsOfLog(string name) =>
        EtcdWalReader.IsFile(name) || name.EndsWith(".tmp", StringComparison.Ordinal)
        || name.EndsWith(".broken", StringComparison.Ordinal) || name is "lock";

    /// <summary>Whether an entry of the WAL directory belongs to neither etcd's WAL nor the new one.</summary>
    private static bool StaysInLog(string name) =>
        name[0] == '.' || name is "lost+found" or StagingName || EtcdGuard.IsFile(name, EtcdGuard.WalFileName)
        || name.StartsWith(DirectoryLayout.KeptWalName, StringComparison.Ordinal);

    /// <summary>Removes what an earlier start has begun; the lock stays.</summary>
    private void Clear()
    {
        _disk.Delete(Whole);
        _disk.SyncDirectory(Staging);
        if (StagingLog is { } log)
            _disk.RemoveTree(log);
        _disk.RemoveTree(Path.Combine(Staging, "member"));
    }

    /// <summary>Every step may have been done before.</summary>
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
        string staging = Path.Combine(log, _stagingName);
        if (!_disk.DirectoryExists(staging))
            return;
        EtcdGuard.ProtectWal(_disk, log);
        LegacyLayout.MigrateWalDirectory(_disk, log);
        string kept = Path.Combine(log, DirectoryLayout.KeptWalName);
        foreach (string name in _disk.List(log).Except(s_ownLogNames).Where(static name => !StaysInLog(name)))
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

    private static bool HasLog(IDisk disk, string directory) => disk.DirectoryExists(directory) && disk.List(directory).Any(EtcdWalReader.IsFile);
}
