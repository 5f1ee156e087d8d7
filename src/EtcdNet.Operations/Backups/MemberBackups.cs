using EtcdNet.Core.Features;
using EtcdNet.Core.History;
using EtcdNet.Core.Metrics;
using EtcdNet.Core.Services;
using EtcdNet.Memory;
using Prometheus;
using Serilog;

namespace EtcdNet.Operations.Backups;

/// <summary>Runs a member's backup schedules and log archives, one of each for every destination.</summary>
public sealed class MemberBackups : IMemberFeature, IDisposable
{
    private const int FinalAttempts = 3;

    private readonly BackupPlan? _plan;
    private readonly MemberView _member;
    private readonly ILogger _log;
    private bool _hasRun;

    /// <summary>
    /// Creates the schedules and archives. Call it before the member starts, so that its threads cannot delete a WAL
    /// segment that an archive still needs.
    /// </summary>
    /// <param name="plan">The settings; null disables scheduled backups.</param>
    /// <param name="member">The member to back up.</param>
    public MemberBackups(BackupPlan? plan, MemberView member)
    {
        (_member, _log) = (member, member.Log.ForContext<MemberBackups>());
        _plan = plan is null ? null : plan with
        {
            ClusterMembers = () => [.. member.Machine.Members.Members.Select(static each => each.Name)],
            Lanes = member.Lanes,
        };
        var memory = new BackupMemory(new MemoryReservation(member.Memory));
        Schedules = _plan is null ? [] : [.. _plan.Targets.Select(target => Schedule(_plan, target, memory))];
        Listing = new BackupListing(Schedules, member.Time, member.Stopping);
    }

    public BackupListing Listing { get; }

    /// <summary>One schedule for each destination.</summary>
    internal IReadOnlyList<BackupSchedule> Schedules { get; }

    /// <inheritdoc/>
    public void PublishMetrics(CollectorRegistry registry, ServerMetrics metrics)
    {
        var backups = new BackupMetrics(registry.Factory());
        foreach (BackupSchedule schedule in Schedules)
            backups.Observe(schedule);
    }

    /// <summary>Runs all schedules and archives in the background until they are cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellation)
    {
        _hasRun = true;
        AdoptHistory();
        DatabaseSnapshots snapshots = _member.CreateSnapshots();
        var jobs = new List<Task>();
        foreach (BackupSchedule schedule in Schedules)
        {
            schedule.Unrestored.HasStartedEmpty = _member.Machine.Store.CurrentRevision <= 1;
            schedule.Unrestored.BeganEmptyAt = _member.History.BeganEmptyAt;
            jobs.Add(Task.Run(() => schedule.RunAsync(snapshots, cancellation), cancellation));
            if (schedule.Archive is not { } archive)
                continue;
            jobs.Add(archive.Clock.RunAsync(_member.Reads, cancellation));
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

    /// <summary>Makes every applied revision restorable, within <see cref="BackupPlan.ShutdownLimit"/>.</summary>
    public async Task StopAsync()
    {
        if (_plan is not { WithLog: true })
            return;
        if (!_hasRun)
            AdoptHistory();
        using var limit = new CancellationTokenSource(_plan.ShutdownLimit, _member.Time);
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

    private BackupSchedule Schedule(BackupPlan plan, IBackupTarget destination, BackupMemory memory)
    {
        (TimeProvider time, ILogger log) = (_member.Time, _member.Log);
        var owner = new BackupOwner(plan.Member, _member.Status.Current.ClusterId);
        var target = new CancellableTarget(
            (destination as DirectoryTarget)?.Sparing(_member.DiskReserves) ?? destination, time);
        LogArchive? archive = plan.WithLog
            ? new LogArchive(owner, target, _member.Wal, _member.Status, time, log) { Memory = memory }
            : null;
        return new BackupSchedule(plan, owner, target, archive, time, log) { Memory = memory };
    }

    /// <summary>
    /// Fixes the history in the file names. An inherited history continues its files without an ID, so the names do not
    /// change when a running member gets its identity.
    /// </summary>
    private void AdoptHistory()
    {
        HistoryIdentity identity = _member.History;
        foreach (BackupSchedule schedule in Schedules)
            schedule.Owner.History = identity.IsInherited ? 0 : identity.Id;
    }

    private async Task FinishAsync(BackupSchedule schedule, CancellationToken limit)
    {
        var snapshots = new DatabaseSnapshots(_member.Machine, RunInline, _member.Lanes, _member.Time, _member.Log);
        string reason = "";
        for (int attempt = 0; attempt < FinalAttempts && !limit.IsCancellationRequested; attempt++)
        {
            try
            {
                await schedule.Archive!.CopyAsync(isFinal: true, limit).ConfigureAwait(false);
                if (_hasRun)
                    await schedule.EnsureLogHasBackupAsync(snapshots, limit).ConfigureAwait(false);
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
