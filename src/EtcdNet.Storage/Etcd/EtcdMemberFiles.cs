using EtcdNet.Raft;
using EtcdNet.Storage.Bolt;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Progress;
using EtcdNet.Storage.WriteAhead;

namespace EtcdNet.Storage.Etcd;

/// <summary>
/// Reads the files of a stopped etcd member and checks that they are consistent. It locks them so that etcd cannot
/// start, and never modifies them:
/// <code>
/// data-dir/member/snap/db               the state, as a bbolt file
/// data-dir/member/snap/INDEX.snap.db    a leader's snapshot that has not yet replaced "db"
/// data-dir/member/snap/TERM-INDEX.snap  the membership at an earlier index, in the v2 store
/// data-dir/member/wal/*.wal             the WAL; in wal-dir/*.wal with --wal-dir
/// </code>
/// </summary>
public sealed class EtcdMemberFiles : IDisposable
{
    private const string DatabaseName = "db";

    private readonly IDisk _disk;
    private readonly string _snap;
    private readonly EtcdWalReader _log;
    private readonly IDisposable _lock;
    private IDiskFile _file;

    private EtcdMemberFiles(IDisk disk, string snap, string logDirectory, IDisposable @lock, ProgressMeter? progress)
    {
        (_disk, _snap, _lock) = (disk, snap, @lock);
        _log = new EtcdWalReader(disk, logDirectory) { Progress = progress };
        Log = _log.Summarize();
        (_file, Database, State) = Read(disk, Path.Combine(snap, DatabaseName));
    }

    /// <summary>The contents of the WAL other than its entries.</summary>
    public EtcdWalSummary Log { get; }

    /// <summary>The reader for the keys in the database.</summary>
    public EtcdDatabaseReader Database { get; private set; }

    /// <summary>The contents of the database other than its keys.</summary>
    public EtcdState State { get; private set; }

    /// <summary>Size of the database.</summary>
    public long DatabaseBytes => _file.Length;

    /// <summary>Locks and reads an etcd member that <see cref="DataDirectorySwap.Begin"/> has accepted.</summary>
    /// <param name="disk">The file system.</param>
    /// <param name="member">The directory <c>data-dir/member</c>.</param>
    /// <param name="logDirectory">The directory of the WAL files.</param>
    /// <param name="progress">Receives the progress; may be null.</param>
    /// <exception cref="DataDirectoryException">
    /// etcd is running, or the files are missing, corrupt or inconsistent.
    /// </exception>
    /// <exception cref="WalCorruptedException">The WAL is corrupt.</exception>
    public static EtcdMemberFiles Open(IDisk disk, string member, string logDirectory, ProgressMeter? progress = null)
    {
        string snap = Path.Combine(member, "snap");
        string database = Path.Combine(snap, DatabaseName);
        IDisposable @lock = disk.TryLock(database)
            ?? throw new DataDirectoryException($"{database} is in use: stop the etcd, or the tool, that has it open, and start again. Nothing was changed");
        EtcdMemberFiles? files = null;
        try
        {
            // With --wal-dir, the WAL may belong to another etcd that is running.
            if (disk.List(logDirectory).Where(EtcdWalReader.IsFile).Select(name => Path.Combine(logDirectory, name)).FirstOrDefault(disk.HasRecordLock) is { } inUse)
                throw new DataDirectoryException($"{inUse} is in use: stop the etcd whose log it is, and start again. Nothing was changed");
            files = new EtcdMemberFiles(disk, snap, logDirectory, @lock, progress);
            files.FitToLog();
            return files;
        }
        catch
        {
            (files ?? @lock).Dispose();
            throw;
        }
    }

    /// <summary>
    /// Predicts <see cref="EtcdDatabaseReader.FindAuthProblem"/> for an etcd member that may be running. Returns null
    /// if the database is missing or unreadable, which it can be while etcd writes to it.
    /// </summary>
    public static string? FindAuthProblem(IDisk disk, string dataDirectory)
    {
        try
        {
            var location = new MemberLocation(dataDirectory, null);
            if (!location.IsEtcd(disk))
                return null;
            using IDiskFile file = disk.Open(location.EtcdDatabase, DiskOpenMode.Read);
            return new EtcdDatabaseReader(new BoltDatabase(file)).FindAuthProblem();
        }
        catch (Exception error)
            when (error is IOException or UnauthorizedAccessException or DataDirectoryException or InvalidDataException)
        {
            return null;
        }
    }

    /// <summary>
    /// Returns the newest snapshot file at or before the database's applied index, which supplies the membership. If it
    /// returns null, the membership must be replayed from the start of the WAL.
    /// </summary>
    public EtcdSnapFile? FindSnapshot() => EtcdSnapFile.FindNewest(_disk, _snap, [.. Log.Snapshots.Where(mark => mark.Index <= State.Index)]);

    /// <summary>Reads the WAL entries after a snapshot, split at the database's applied index.</summary>
    /// <param name="after">The snapshot.</param>
    /// <param name="isNeeded">
    /// Selects the applied entries whose data is loaded. Unapplied entries always have their data.
    /// </param>
    /// <exception cref="DataDirectoryException">The WAL lacks the database's last applied entry.</exception>
    /// <exception cref="WalCorruptedException">The WAL is corrupt.</exception>
    public (EntryId Last, IReadOnlyList<Entry> Before, IReadOnlyList<Entry> Behind) ReadEntries(WalSnapshotMark after, Func<EntryType, ReadOnlySpan<byte>, bool> isNeeded)
    {
        IReadOnlyList<Entry> entries = _log.ReadEntries(after, (type, index, data) => index > State.Index || isNeeded(type, data));
        ulong before = State.Index - after.Index;
        if (before > (ulong)entries.Count)
            throw new DataDirectoryException($"{_file.Path} ends at entry {State.Index}, which the log does not have. {RecoveryHints.Text}");
        ulong term = before == 0 ? after.Term : entries[(int)before - 1].Term;
        return (new EntryId(term, State.Index), [.. entries.Take((int)before)], [.. entries.Skip((int)before)]);
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _file.Dispose();
        _lock.Dispose();
    }

    /// <summary>
    /// Checks that the database's applied index lies between the WAL's newest snapshot and its last entry. If etcd
    /// stopped while installing a leader's snapshot, <c>db</c> is too old, so the database that was received from the
    /// leader is used instead.
    /// </summary>
    private void FitToLog()
    {
        ulong newest = Log.NewestSnapshot.Index;
        string received = EtcdSnapFile.ReceivedDatabase(_snap, newest);
        if (State.Index < newest && _disk.FileExists(received))
        {
            _file.Dispose();
            (_file, Database, State) = Read(_disk, received);
        }
        if (State.Index < newest || State.Index > Log.LastIndex)
            throw new DataDirectoryException(
                $"{_file.Path} ends at entry {State.Index} and does not fit the log, which continues from the "
                + $"snapshot at {newest} to entry {Log.LastIndex}. {RecoveryHints.Text}");
    }

    private static (IDiskFile File, EtcdDatabaseReader Database, EtcdState State) Read(IDisk disk, string path)
    {
        IDiskFile file = disk.Open(path, DiskOpenMode.Read);
        try
        {
            var reader = new EtcdDatabaseReader(new BoltDatabase(file));
            // The hints below do not apply to such a name, which every member and backup has.
            if (reader.FindInvalidName() is not { } problem)
                return (file, reader, reader.ReadState());
            file.Dispose();
            throw new DataDirectoryException($"{problem}. Nothing was changed");
        }
        catch (InvalidDataException error)
        {
            file.Dispose();
            throw new DataDirectoryException($"{path} cannot be read: {error.Message}. {RecoveryHints.Text}", error);
        }
    }
}
