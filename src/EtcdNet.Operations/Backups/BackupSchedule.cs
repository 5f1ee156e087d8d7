using EtcdNet.Core.Services;
using EtcdNet.Runtime;
using Serilog;

namespace EtcdNet.Operations.Backups;

/// <summary>
/// Saves backups to one destination, one at a time, and verifies each by reading it back. The newest verified backup
/// determines when the next one is due, so restarts neither skip nor add backups. A failure never stops the member.
/// </summary>
internal sealed class BackupSchedule
{
    // How often an idle schedule checks that its newest backup still exists.
    private static readonly TimeSpan s_inspectionInterval = TimeSpan.FromHours(1);
    private static readonly Task s_never = new TaskCompletionSource().Task;

    private readonly BackupPlan _plan;
    private readonly BackupOwner _owner;
    private readonly TimeProvider _time;
    private readonly ILogger _log;
    private readonly BackupCatalog _catalog;
    private readonly BackupPruner _pruner;
    private readonly Backoff _retry = new();
    private readonly Backoff _early = new();

    /// <param name="plan">The interval and the retention.</param>
    /// <param name="owner">The member whose backups these are.</param>
    /// <param name="target">The destination.</param>
    /// <param name="archive">Archives the log between backups; null without <c>--backup-log</c>.</param>
    /// <param name="time">Clock.</param>
    /// <param name="log">Log of the process.</param>
    public BackupSchedule(
        BackupPlan plan, BackupOwner owner, IBackupTarget target, LogArchive? archive, TimeProvider time, ILogger log)
    {
        (_plan, _owner, Target, Archive, _time) = (plan, owner, target, archive, time);
        _log = log.ForContext<BackupSchedule>().ForContext("target", target.Location);
        _catalog = new BackupCatalog(plan, owner, target, time, _log);
        _pruner = new BackupPruner(plan, owner, target, _catalog, archive, time, _log);
        Unrestored = new UnrestoredBackups(owner, target, time, _log) { Discarded = plan.Discarded };
    }

    /// <summary>The destination.</summary>
    public IBackupTarget Target { get; }

    /// <summary>Archives the log between backups; null without <c>--backup-log</c>.</summary>
    public LogArchive? Archive { get; }

    /// <summary>Searches the destination for the data that an empty member lacks.</summary>
    public UnrestoredBackups Unrestored { get; }

    /// <summary>Counts the buffers.</summary>
    public BackupMemory Memory { get; init; } = BackupMemory.Unlimited;

    /// <summary>The time between backups.</summary>
    public TimeSpan Interval => _plan.Interval;

    /// <summary>The member whose backups these are.</summary>
    public BackupOwner Owner => _owner;

    /// <summary>The newest backup that was verified, or null. Any thread may read it.</summary>
    public BackupName? NewestVerified { get; private set; }

    /// <summary>Why the last attempt failed, or null if it succeeded. Any thread may read it.</summary>
    public string? LastError { get; private set; }

    /// <summary>Called with the result of each attempt.</summary>
    public Action<BackupResult> Finished { get; set; } = static _ => { };

    /// <summary>Called with the newest intact backup that already existed, and its size.</summary>
    public Action<BackupName, long> Found
    {
        set => _catalog.Found = value;
    }

    /// <summary>
    /// Whether a backup is needed ahead of schedule, because the archived log has no verified backup to start from or
    /// the last saved backup was lost.
    /// </summary>
    private bool IsWantedEarly =>
        Archive is { NeedsBackup: true } || (_catalog.LastSaved is { } saved && !_catalog.IsVerified(saved));

    /// <summary>Runs until it is cancelled.</summary>
    /// <param name="snapshots">The source of the state.</param>
    /// <param name="cancellation">Stops the schedule.</param>
    public async Task RunAsync(DatabaseSnapshots snapshots, CancellationToken cancellation)
    {
        while (true)
        {
            Task wake = Archive?.NextGap ?? s_never;
            TimeSpan pause;
            try
            {
                pause = await StepAsync(snapshots, cancellation).ConfigureAwait(false);
                _retry.Reset();
                LastError = null;
                await Unrestored.SearchAsync(_catalog.Files, Memory, cancellation).ConfigureAwait(false);
                if (Unrestored.HasFound && !_plan.IsEmptyStartChosen)
                    pause = Backoff.Min(pause, UnrestoredBackups.RecheckInterval);
            }
            catch (Exception error) when (!cancellation.IsCancellationRequested)
            {
                (pause, wake) = (NextRetry(), s_never);
                _log.WithError(error).ForContext("retry-after", pause).Error("failed to save a backup");
                LastError = BackupLogging.Reason(error);
                Finished(new BackupResult(Target, WallClock.Now(_time), 0, 0, TimeSpan.Zero, LastError));
            }
            await wake.WaitAsync(pause, _time, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            cancellation.ThrowIfCancellationRequested();
        }
    }

    /// <summary>At shutdown: saves a backup if the archived log has no verified backup to start from.</summary>
    /// <exception cref="IOException">The backup failed.</exception>
    public async Task EnsureLogHasBackupAsync(DatabaseSnapshots snapshots, CancellationToken cancellation)
    {
        if (Archive is not { NeedsBackup: true })
            return;
        await InspectAsync(cancellation).ConfigureAwait(false);
        if (Archive.NeedsBackup)
            await SaveAsync(snapshots, cancellation).ConfigureAwait(false);
    }

    /// <summary>Saves a backup if one is due, and returns the time to wait before the next call.</summary>
    private async Task<TimeSpan> StepAsync(DatabaseSnapshots snapshots, CancellationToken cancellation)
    {
        await InspectAsync(cancellation).ConfigureAwait(false);
        TimeSpan? age = AgeOfLastBackup();
        TimeSpan spacing = IsWantedEarly ? Backoff.Min(_early.Delay, Interval) : Interval;
        if (age < spacing)
            return Backoff.Min(spacing - age.Value, s_inspectionInterval);
        BackupName saved = await SaveOrPruneAsync(snapshots, cancellation).ConfigureAwait(false);
        // If backups are needed ahead of schedule in quick succession, double the minimum delay between them.
        if (age < Backoff.Min(Interval, 2 * Backoff.Limit))
            _early.Next(Backoff.Limit);
        else
            _early.Reset();
        await _pruner.AfterSuccessAsync(saved, cancellation).ConfigureAwait(false);
        return TimeSpan.Zero;
    }

    private async Task InspectAsync(CancellationToken cancellation)
    {
        await _catalog.RefreshAsync(cancellation).ConfigureAwait(false);
        if (Archive is not null)
            await Archive.TryResumeAsync(_catalog.Files, cancellation).ConfigureAwait(false);
        await _catalog.FindNewestAsync(again: false, cancellation).ConfigureAwait(false);
        NewestVerified = _catalog.Newest;
        if (NewestVerified is { } newest)
            Archive?.Confirm(newest);
    }

    /// <summary>
    /// Returns the age of the last backup. Returns null, which makes a backup due, if there is none or if the clock was
    /// set back to before it.
    /// </summary>
    private TimeSpan? AgeOfLastBackup()
    {
        if ((_catalog.LastSaved ?? _catalog.Newest) is not { } last)
            return null;
        TimeSpan age = WallClock.Between(last.Time, WallClock.Now(_time));
        return age >= TimeSpan.Zero ? age : null;
    }

    /// <summary>
    /// Returns the delay before a failed backup is retried. While failed attempts leave files that cannot be deleted,
    /// the delay may grow up to the backup interval or one day, so that fewer such files accumulate.
    /// </summary>
    private TimeSpan NextRetry()
    {
        bool leavesFiles = _catalog.Discarded is [var last, ..] && last.Sequence > (_catalog.Newest?.Sequence ?? 0);
        return _retry.Next(Backoff.Min(Interval, leavesFiles ? TimeSpan.FromDays(1) : Backoff.Limit));
    }

    /// <summary>
    /// Saves a backup. After any I/O failure it prunes old backups, because not every destination reports that it is
    /// full. If the destination was full and pruning deleted a file, it retries once.
    /// </summary>
    private async Task<BackupName> SaveOrPruneAsync(DatabaseSnapshots snapshots, CancellationToken cancellation)
    {
        for (bool isFirstAttempt = true; ; isFirstAttempt = false)
        {
            try
            {
                return await SaveAsync(snapshots, cancellation).ConfigureAwait(false);
            }
            catch (IOException error) when (!cancellation.IsCancellationRequested)
            {
                bool isFull = error is DestinationFullException;
                bool hasPruned = await _pruner.BeforeRetryAsync(isFull, cancellation).ConfigureAwait(false);
                if (!(isFull && hasPruned && isFirstAttempt))
                    throw;
            }
        }
    }

    private async Task<BackupName> SaveAsync(DatabaseSnapshots snapshots, CancellationToken cancellation)
    {
        using IDisposable held =
            await Memory.HoldAsync(snapshots.MemoryBytes + Target.WriteBufferBytes, cancellation).ConfigureAwait(false);
        long sequence = _catalog.NextSequence();
        Archive?.Announce(sequence);
        long started = _time.GetTimestamp();
        // Take the backup's time before its state is pinned, so that no log file with later entries has an earlier
        // time.
        DateTimeOffset began = WallClock.Now(_time);
        BackupName? name = null;
        BackupWriter? writer = null;
        try
        {
            await snapshots.SendAsync(state =>
            {
                name = NewName(began, state.History.Revision, sequence);
                Archive?.Begin(name, new Raft.EntryId(state.AppliedTerm, state.AppliedIndex));
                return writer = new BackupWriter(Target, name, _plan.Lanes);
            }, cancellation).ConfigureAwait(false);
            if (Archive is not null)
                await Archive.TryWriteFirstFileAsync(cancellation).ConfigureAwait(false);
            await CommitAsync(name!, writer!, cancellation).ConfigureAwait(false);
        }
        catch (Exception) when (!cancellation.IsCancellationRequested)
        {
            Archive?.Abort(sequence);
            throw;
        }
        finally
        {
            if (writer is not null)
                await writer.DisposeAsync().ConfigureAwait(false);
        }
        _catalog.Add(name!);
        NewestVerified = name;
        Archive?.Confirm(name!);
        TimeSpan took = _time.GetElapsedTime(started);
        _log.WithFile(name!).ForContext("revision", name!.Revision).ForContext("bytes", writer!.Bytes)
            .ForContext("took", took).Information("saved and verified a backup");
        Finished(new BackupResult(Target, WallClock.Now(_time), name.Revision, writer.Bytes, took, Error: null));
        return name;
    }

    /// <summary>
    /// Names a backup whose state was just pinned. If pinning was slow, the time is advanced, because a restore to a
    /// time relies on <see cref="BackupName.CaptureDelayMax"/>. One second is lost when the time is rounded down.
    /// </summary>
    private BackupName NewName(DateTimeOffset began, long revision, long sequence)
    {
        DateTimeOffset earliest = WallClock.Now(_time).AddSeconds(1) - BackupName.CaptureDelayMax;
        BackupName name = _owner.NewName(began > earliest ? began : earliest, revision, sequence);
        return name with { IsCompressed = _plan.Compress };
    }

    private async Task CommitAsync(BackupName name, BackupWriter writer, CancellationToken cancellation)
    {
        try
        {
            await writer.CompleteAsync(cancellation).ConfigureAwait(false);
            await BackupVerifier.VerifyAsync(Target, name, writer.Checksum, _plan.Lanes, cancellation)
                .ConfigureAwait(false);
        }
        catch (Exception) when (!cancellation.IsCancellationRequested)
        {
            // The file may exist even if the commit reported a failure. The pruner retries a failed deletion.
            _catalog.Reject(name);
            await Target.DeleteAsync(name.ToString(), cancellation)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw;
        }
    }
}
