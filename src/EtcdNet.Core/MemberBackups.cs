using EtcdNet.Core.Backups;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.History;
using EtcdNet.Core.Options;
using EtcdNet.Core.Persistence;
using EtcdNet.Memory;
using Serilog;

namespace EtcdNet.Core;

/// <summary>Runs a member's backup schedules and log archives, one of each for every destination.</summary>
internal sealed class MemberBackups : IDisposable
{
    private const int FinalAttempts = 3;

    private readonly BackupPlan? _plan;
    private readonly DatabaseSnapshots _snapshots;
    private readonly DatabaseSnapshots _snapshotsAtShutdown;
    private readonly Func<HistoryIdentity> _history;
    private readonly StateMachine.StateMachine _machine;
    private readonly TimeProvider _time;
    private readonly ILogger _log;
    private bool _hasRun;

    /// <summary>
    /// Creates the schedules and archives. Call it before the member's threads start, so that they cannot delete a WAL
    /// segment that an archive still needs.
    /// </summary>
    /// <param name="options">The member's settings, including the backup plan.</param>
    /// <param name="storage">The state and the WAL.</param>
    /// <param name="snapshots">The source of the state while the member runs.</param>
    /// <param name="status">The source of the applied index.</param>
    /// <param name="history">Returns the identity of the member's history.</param>
    /// <param name="budget">The budget for the buffers.</param>
    /// <param name="time">Clock.</param>
    /// <param name="log">Log of the process.</param>
    public MemberBackups(
        MemberOptions options,
        MemberStorage storage,
        DatabaseSnapshots snapshots,
        IConsensusStatus status,
        Func<HistoryIdentity> history,
        MemoryBudget budget,
        TimeProvider time,
        ILogger log)
    {
        (_snapshots, _history, _time, _log) = (snapshots, history, time, log.ForContext<MemberBackups>());
        _plan = options.Backups is null ? null : options.Backups with
        {
            ClusterMembers = () => [.. storage.Machine.Members.Members.Select(static member => member.Name)],
        };
        _machine = storage.Machine;
        _snapshotsAtShutdown = new DatabaseSnapshots(storage.Machine, RunInline, time, log);
        var memory = new BackupMemory(new MemoryReservation(budget.Internal));
        Schedules = _plan is null ? [] : [.. _plan.Targets.Select(target => Schedule(_plan, target))];

        BackupSchedule Schedule(BackupPlan plan, IBackupTarget destination)
        {
            var owner = new BackupOwner(plan.Member, storage.ClusterId);
            var target = new CancellableTarget(
                (destination as DirectoryTarget)?.Sparing(storage.Space.CurrentReserves) ?? destination, time);
            LogArchive? archive = plan.WithLog
                ? new LogArchive(owner, target, storage.Log, status, time, log) { Memory = memory }
                : null;
            return new BackupSchedule(plan, owner, target, archive, time, log) { Memory = memory };
        }
    }

    /// <summary>Confirms that the member is up to date, for the marks in the archived log.</summary>
    public required IReadIndexGate Reads { get; init; }

    /// <summary>One schedule for each destination.</summary>
    public IReadOnlyList<BackupSchedule> Schedules { get; }

    /// <summary>Runs all schedules and archives in the background until they are cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellation)
    {
        _hasRun = true;
        AdoptHistory();
        var jobs = new List<Task>();
        foreach (BackupSchedule schedule in Schedules)
        {
            schedule.Unrestored.HasStartedEmpty = _machine.Store.CurrentRevision <= 1;
            schedule.Unrestored.BeganEmptyAt = _history().BeganEmptyAt;
            jobs.Add(Task.Run(() => schedule.RunAsync(_snapshots, cancellation), cancellation));
            if (schedule.Archive is not { } archive)
                continue;
            jobs.Add(archive.Clock.RunAsync(Reads, cancellation));
            jobs.Add(Task.Run(() => archive.RunAsync(_plan!.LogInterval, cancellation), cancellation));
        }
        try
        {
            await Task.WhenAll(jobs).ConfigureAwait(false);
        }
        catch (Exception) when (cancellation.IsCancellationRequested)
        {
            // A destination that fails during shutdown is not a failure of the member.
        }
    }

    /// <summary>
    /// Makes every applied revision restorable, within <see cref="BackupPlan.ShutdownLimit"/>. Call it after the
    /// member's threads have stopped and before its storage is closed. Failures are logged and not thrown.
    /// </summary>
    public async Task FinishAsync()
    {
        if (_plan is not { WithLog: true })
            return;
        if (!_hasRun)
            AdoptHistory();
        using var limit = new CancellationTokenSource(_plan.ShutdownLimit, _time);
        await Task.WhenAll(Schedules.Select(schedule => FinishAsync(schedule, limit.Token))).ConfigureAwait(false);
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        foreach (BackupSchedule schedule in Schedules)
        {
            schedule.Archive?.Dispose();
            schedule.Target.Dispose();
        }
    }

    // Used only for the backup at shutdown. The applier has stopped by then, so any thread may pin the state.
    private static bool RunInline(Action work)
    {
        work();
        return true;
    }

    /// <summary>
    /// Fixes the history in the file names. An inherited history continues its files without an ID, so the names do not
    /// change when a running member gets its identity.
    /// </summary>
    private void AdoptHistory()
    {
        HistoryIdentity identity = _history();
        foreach (BackupSchedule schedule in Schedules)
            schedule.Owner.History = identity.IsInherited ? 0 : identity.Id;
    }

    private async Task FinishAsync(BackupSchedule schedule, CancellationToken limit)
    {
        string reason = "";
        for (int attempt = 0; attempt < FinalAttempts && !limit.IsCancellationRequested; attempt++)
        {
            try
            {
                await schedule.Archive!.CopyAsync(isFinal: true, limit).ConfigureAwait(false);
                if (_hasRun)
                    await schedule.EnsureLogHasBackupAsync(_snapshotsAtShutdown, limit).ConfigureAwait(false);
                return;
            }
            catch (Exception error)
            {
                reason = BackupLogging.Reason(error);
            }
        }
        if (limit.IsCancellationRequested)
            reason = $"not finished within {_plan!.ShutdownLimit.TotalSeconds} seconds";
        _log.ForContext("target", schedule.Target.Location).ForContext("error", reason).Warning(
            "failed to archive the log at shutdown; the latest revisions may not be restorable from this "
            + "destination until the member is started again");
    }
}
