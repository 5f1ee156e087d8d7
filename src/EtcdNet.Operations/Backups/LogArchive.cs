using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Raft;
using EtcdNet.Runtime;
using EtcdNet.Storage.WriteAhead;
using Serilog;

namespace EtcdNet.Operations.Backups;

/// <summary>
/// Copies applied entries from the WAL to a backup destination (<c>--backup-log</c>), so that every revision between
/// backups can be restored. A <c>WalHold</c> keeps WAL segments until they are archived. If entries are lost anyway,
/// the archive reports a gap and the next backup starts a new chain of log files. Thread-safe.
/// </summary>
internal sealed class LogArchive : IDisposable
{
    // After a restart, archiving resumes from the last archived log file. If that file still cannot be read after this
    // many successful backups, it is considered lost.
    private const int BackupsBeforeAbandoningResume = 2;
    private const string EntriesGone =
        "the WAL no longer has entries that were not archived (replaced by a leader's snapshot, or removed to free "
        + "disk space)";

    private static readonly TimeSpan s_backlogCheck = TimeSpan.FromSeconds(1);

    private readonly BackupOwner _owner;
    private readonly IBackupTarget _target;
    private readonly Wal _wal;
    private readonly IConsensusStatus _status;
    private readonly TimeProvider _time;
    private readonly ILogger _log;

    // Serializes resuming and copying. It is held across IO; _gate, which guards the fields below, is not.
    private readonly SemaphoreSlim _copying = new(1);
    private readonly Lock _gate = new();
    private readonly HashSet<BackupName> _abandoned = [];
    private WalHold _hold;
    private TaskCompletionSource _nextGap = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private bool _isResumed;
    private int _backupsBeforeResume;
    private ArchiveChain? _chain;
    private ArchiveFile? _pending;
    private ArchiveFileName? _lastWritten;
    private DateTimeOffset _latestTime;
    private long _announced;
    private long _confirmed;

    /// <summary>
    /// Creates the archive. It keeps all WAL segments from being deleted until it has found the last archived entry.
    /// </summary>
    public LogArchive(
        BackupOwner owner, IBackupTarget target, Wal wal, IConsensusStatus status, TimeProvider time, ILogger log)
    {
        (_owner, _target, _wal, _status, _time) = (owner, target, wal, status, time);
        _log = log.ForContext<LogArchive>().ForContext("target", target.Location);
        _hold = NewHold(0);
        Clock = new LogClock(status, time);
    }

    /// <summary>Supplies the marks for the files. The caller runs it.</summary>
    public LogClock Clock { get; }

    /// <summary>Counts the buffers.</summary>
    public BackupMemory Memory { get; init; } = BackupMemory.Unlimited;

    /// <summary>Whether the archive has determined, since startup, where the log at the destination ends.</summary>
    public bool IsResumed => Volatile.Read(ref _isResumed);

    /// <summary>Whether new revisions cannot be restored until another backup is verified.</summary>
    public bool NeedsBackup
    {
        get
        {
            lock (_gate)
                return _isResumed && (_chain is null || _confirmed < _chain.Backup.Sequence);
        }
    }

    /// <summary>Completes when the next gap is found.</summary>
    public Task NextGap => Volatile.Read(ref _nextGap).Task;

    /// <summary>
    /// Called after a copy with the time at which it began. Everything that was applied by then can be restored.
    /// </summary>
    public Action<DateTimeOffset> Copied { get; set; } = static _ => { };

    /// <summary>Called with the current time when a gap is found.</summary>
    public Action<DateTimeOffset> GapFound { get; set; } = static _ => { };

    /// <summary>
    /// Archives newly applied entries at every interval, and sooner under heavy writes, until it is cancelled.
    /// </summary>
    public async Task RunAsync(TimeSpan interval, CancellationToken cancellation)
    {
        (long copiedAt, long copiedBytes, bool hasFailed) = (_time.GetTimestamp(), _wal.WrittenBytes, false);
        while (true)
        {
            await Task.Delay(Backoff.Min(s_backlogCheck, interval), _time, cancellation).ConfigureAwait(false);
            bool hasBacklog = _wal.WrittenBytes - copiedBytes >= Memory.LogFileBytes / 2;
            if (_time.GetElapsedTime(copiedAt) < interval && (hasFailed || !hasBacklog))
                continue;
            (copiedAt, copiedBytes) = (_time.GetTimestamp(), _wal.WrittenBytes);
            hasFailed = !await TryAsync(() => CopyAsync(cancellation), cancellation).ConfigureAwait(false);
        }
    }

    /// <summary>Archives all applied entries. After a restart it first finds where the archived log ends.</summary>
    /// <exception cref="IOException">The destination failed.</exception>
    public Task CopyAsync(CancellationToken cancellation) => CopyAsync(isFinal: false, cancellation);

    /// <summary>Archives all applied entries. The final copy also saves the marks of an idle period.</summary>
    /// <exception cref="IOException">The destination failed.</exception>
    public Task CopyAsync(bool isFinal, CancellationToken cancellation) => ExclusivelyAsync(async () =>
    {
        if (!_isResumed)
        {
            ListingSummary files =
                await ListingSummary.ReadAsync(_target, _owner.Owns, _time, cancellation).ConfigureAwait(false);
            await ResumeAsync(files.Names(), cancellation).ConfigureAwait(false);
        }
        DateTimeOffset began = WallClock.Now(_time);
        ulong applied = _status.Current.AppliedIndex;
        while (await CopyNextFileAsync(applied, isFinal, cancellation).ConfigureAwait(false))
            cancellation.ThrowIfCancellationRequested();
        if (!NeedsBackup)
            Copied(began);
    }, cancellation);

    /// <summary>After a restart: continues the chain of the newest backup. A failure is logged and retried.</summary>
    /// <param name="files">A listing of the destination.</param>
    /// <param name="cancellation">Cancels the reads.</param>
    public Task TryResumeAsync(IReadOnlyList<string> files, CancellationToken cancellation) =>
        IsResumed
            ? Task.CompletedTask
            : TryAsync(() => ExclusivelyAsync(() => ResumeAsync(files, cancellation), cancellation), cancellation);

    /// <summary>
    /// Records a backup's sequence number, which the names of later log files contain. Call before the backup pins its
    /// state.
    /// </summary>
    public void Announce(long sequence)
    {
        lock (_gate)
        {
            _announced = Math.Max(_announced, sequence);
            if (_chain is null)
                Hold(0);
        }
    }

    /// <summary>
    /// Starts a chain of log files after a backup, unless a chain exists. Call when the backup has pinned its state.
    /// </summary>
    /// <param name="backup">The backup.</param>
    /// <param name="last">The last entry in it.</param>
    public void Begin(BackupName backup, EntryId last)
    {
        lock (_gate)
        {
            NotBefore(backup.Time);
            EndChainIfEntriesAreGone();
            if (_isResumed && _chain is null)
                MoveTo(ArchiveChain.StartAt(backup.AsChain(), last));
        }
    }

    /// <summary>
    /// Writes the first log file of a new chain, if it has none yet. Call before a backup is committed, so that the
    /// chain can be resumed after a crash.
    /// </summary>
    public Task TryWriteFirstFileAsync(CancellationToken cancellation) =>
        Volatile.Read(ref _chain)?.Base is null
            ? Task.CompletedTask
            : TryAsync(
                () => ExclusivelyAsync(() => CopyNextFileAsync(0, isFinal: false, cancellation), cancellation),
                cancellation);

    /// <summary>Records that a backup is verified, so that it and the log archived after it can be restored.</summary>
    public void Confirm(BackupName backup)
    {
        lock (_gate)
        {
            if (!_isResumed && backup.Sequence > _confirmed && backup.Sequence == _announced)
                _backupsBeforeResume++;
            _confirmed = Math.Max(_confirmed, backup.Sequence);
        }
    }

    /// <summary>
    /// Records that a backup failed. If it started a chain of log files, that chain cannot be restored and is
    /// abandoned.
    /// </summary>
    public void Abort(long sequence)
    {
        lock (_gate)
        {
            if (_chain?.Backup.Sequence == sequence)
                _abandoned.Add(_chain.Backup);
            if (_isResumed && (_chain is null || _chain.Backup.Sequence == sequence))
                MoveTo(null);
        }
    }

    /// <summary>Whether the chain was started by a backup that failed in this process.</summary>
    public bool IsAbandoned(BackupName chain)
    {
        lock (_gate)
            return _abandoned.Contains(chain);
    }

    /// <summary>
    /// Whether this log file is needed after a restart to find where archiving resumes, even if no backup needs it.
    /// </summary>
    public bool IsNeededToResume(ArchiveFileName file)
    {
        lock (_gate)
        {
            // The files of an idle period repeat the same request, so the last one is enough.
            return !_isResumed || (_chain is { } chain && file.Chain == chain.Backup && file.Last >= chain.HeldFrom
                && file.After >= (_lastWritten?.After ?? 0));
        }
    }

    /// <summary>
    /// Disposes the archive but keeps its <c>WalHold</c>: the WAL must keep unarchived entries until the WAL is closed.
    /// </summary>
    public void Dispose() => _copying.Dispose();

    private async Task ResumeAsync(IReadOnlyList<string> files, CancellationToken cancellation)
    {
        if (_isResumed)
            return;
        IReadOnlyList<BackupName> backups = _owner.BackupsIn(files);
        IReadOnlyList<ArchiveFileName> pieces = backups is [.., var newest]
            ? ArchiveFileName.Behind(newest, files) : [];
        ArchiveChain? chain = await FindPositionAsync(pieces, cancellation).ConfigureAwait(false);
        lock (_gate)
        {
            _announced = Math.Max(_announced, _owner.NextSequence(files) - 1);
            NotBefore(backups.Select(static backup => backup.Time).DefaultIfEmpty().Max());
            NotBefore(pieces.Select(static piece => piece.Time).DefaultIfEmpty().Max());
            _isResumed = true;
            MoveTo(chain);
            if (chain is null && backups.Count > 0)
            {
                ReportGap(pieces.Count == 0
                    ? "no log was archived for the newest backup"
                    : $"the WAL does not continue the archived log, which ends at entry {pieces[^1].Last} "
                        + "(the member has received a leader's snapshot, or was restored or replaced)");
            }
        }
    }

    /// <summary>
    /// Finds the position after the last intact file. A crash can leave later files that are damaged.
    /// </summary>
    private async Task<ArchiveChain?> FindPositionAsync(
        IReadOnlyList<ArchiveFileName> pieces, CancellationToken cancellation)
    {
        using IDisposable held = await Memory.HoldAsync(3L * Memory.LogFileBytes, cancellation).ConfigureAwait(false);
        IOException? failure = null;
        ArchiveChain? chain = null;
        foreach (ArchiveFileName piece in pieces.Reverse().TakeWhile(piece => piece.Last + 1 >= _wal.Reader.FirstIndex))
        {
            try
            {
                if (await ArchiveFiles.ReadAsync(_target, piece, cancellation).ConfigureAwait(false) is not { } file)
                    continue;
                chain = ArchiveChain.Resume(piece.Chain, file.Entries, _wal);
                break;
            }
            catch (IOException error)
            {
                failure ??= error;
            }
        }
        bool mayRetry = Volatile.Read(ref _backupsBeforeResume) < BackupsBeforeAbandoningResume;
        return chain is null && failure is not null && mayRetry ? throw failure : chain;
    }

    /// <summary>Writes one file. Returns false if there was nothing to write.</summary>
    private async Task<bool> CopyNextFileAsync(ulong applied, bool isFinal, CancellationToken cancellation)
    {
        if (NextFile(applied, isFinal) is not { } file)
            return false;
        // The entries, the encoded file and the destination's copy.
        long bytes = 3L * LogArchiveSegment.SizeOf(file.Entries, file.Marks.Count);
        using IDisposable held = await Memory.HoldAsync(bytes, cancellation).ConfigureAwait(false);
        await ArchiveFiles.WriteAsync(_target, file, cancellation).ConfigureAwait(false);
        lock (_gate)
        {
            _lastWritten = file.Name;
            if (_pending == file)
                MoveTo(ArchiveChain.After(file.Name.Chain, file.Entries));
        }
        return true;
    }

    /// <summary>
    /// Returns the next file to write. A failed file is retried under the same name, so that failures do not accumulate
    /// files.
    /// </summary>
    private ArchiveFile? NextFile(ulong applied, bool isFinal)
    {
        ArchiveChain? chain;
        lock (_gate)
        {
            EndChainIfEntriesAreGone();
            if ((chain = _chain) is null || _pending is not null)
                return _pending;
        }
        try
        {
            applied = Math.Min(applied, _wal.Reader.LastIndex);
            IReadOnlyList<Entry> entries = chain.ReadNextFile(_wal, applied, Memory.LogFileBytes);
            if (entries.Count == 0 && IsIdleFileDue(isFinal))
                entries = chain.ReadIdleFile(_wal, applied);
            lock (_gate)
            {
                if (entries.Count == 0 || _chain != chain)
                    return null;
                DateTimeOffset time = BackupName.WholeSeconds(NotBefore(WallClock.Now(_time)));
                var name = new ArchiveFileName(chain.Backup, entries[0].Index, entries[^1].Index, time, _announced);
                return _pending = new ArchiveFile(name, entries, Clock.Take());
            }
        }
        catch (Exception error) when (error is LogCompactedException or IOException)
        {
            lock (_gate)
            {
                if (_chain == chain)
                    ReportGap(error is IOException ? error.Message : EntriesGone);
            }
            return null;
        }
    }

    /// <summary>
    /// Without writes, the marks are saved after each backup and at shutdown. The file needs a later time than the last
    /// one, which it might otherwise replace.
    /// </summary>
    private bool IsIdleFileDue(bool isFinal)
    {
        lock (_gate)
        {
            return Clock.HasMarks && (isFinal || Math.Min(_confirmed, _announced) > (_lastWritten?.After ?? 0))
                && BackupName.WholeSeconds(WallClock.Now(_time)) > _latestTime;
        }
    }

    private void EndChainIfEntriesAreGone()
    {
        if (_chain is not null && (_pending?.Name.Last + 1 ?? _chain.Next) < _wal.Reader.FirstIndex)
            ReportGap(EntriesGone);
    }

    private void ReportGap(string reason)
    {
        _log.ForContext("reason", reason).Warning(
            "gap in the archived log; later revisions can be restored again after the next backup, which is now due");
        MoveTo(null);
        GapFound(WallClock.Now(_time));
        Interlocked.Exchange(ref _nextGap, new(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult();
    }

    private void MoveTo(ArchiveChain? chain)
    {
        (_chain, _pending) = (chain, null);
        Hold(chain?.HeldFrom ?? ulong.MaxValue);
    }

    private void Hold(ulong from)
    {
        _hold.Move(from);
        if (!_hold.IsDropped)
            return;
        _hold.Dispose();
        _hold = NewHold(from);
    }

    private WalHold NewHold(ulong from) => _wal.Holds.Add($"backup log for {_target.Location}", from);

    /// <summary>Times in file names never decrease, even if the clock is set back.</summary>
    private DateTimeOffset NotBefore(DateTimeOffset time) => _latestTime = time > _latestTime ? time : _latestTime;

    private async Task ExclusivelyAsync(Func<Task> work, CancellationToken cancellation)
    {
        await _copying.WaitAsync(cancellation).ConfigureAwait(false);
        try
        {
            await work().ConfigureAwait(false);
        }
        finally
        {
            _copying.Release();
        }
    }

    private async Task<bool> TryAsync(Func<Task> work, CancellationToken cancellation)
    {
        try
        {
            await work().ConfigureAwait(false);
            return true;
        }
        catch (Exception error) when (!cancellation.IsCancellationRequested)
        {
            _log.WithError(error).Warning("failed to copy the log to the backups, and will try again");
            return false;
        }
    }
}
