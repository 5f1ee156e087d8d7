using System.Diagnostics;
using System.Globalization;
using EtcdNet.Core.AutoRecovery;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.Metrics;
using EtcdNet.Core.Versioning;
using EtcdNet.Storage.WriteAhead;
using Prometheus;

namespace EtcdNet.Core;

/// <summary>
/// Connects etcd's metrics to a running member. Values that are read at scrape time add no cost to requests.
/// </summary>
public static class MemberMetrics
{
    /// <summary>
    /// Binds <paramref name="metrics"/>, which must be registered in <paramref name="registry"/>, to a member.
    /// </summary>
    public static void Bind(CollectorRegistry registry, ServerMetrics metrics, RunningMember member)
    {
        SetStaticMetrics(metrics.Consensus, member);
        member.Housekeeping.Defragmented = metrics.Disk.BackendDefrag.Observe;
        member.Housekeeping.Compacted = new CompactionMetrics(metrics.Mvcc).OnSlice;
        var applied = new ApplyMetrics(metrics, member.SlowApply, member.Log);
        member.ApplyObserver = applied;
        member.WatchHub.SendObserver = metrics.WatchSends;
        member.Snapshots.Sent = metrics.Disk.BackendSnapshot.Observe;
        foreach (Backups.BackupSchedule backups in member.Backups)
            metrics.Backups.Observe(backups);
        AutoRecoveryMetrics.Bind(registry, metrics.Consensus, member.Promoter, member.Disarmer);
        // Checkpoints are reported as etcd's snapshots. Snapshots received from the leader have separate series.
        member.Checkpointed = result =>
        {
            metrics.Disk.SnapFsync.Observe(result.SyncDuration);
            metrics.Disk.SnapSave.Observe(result.Duration);
        };
        member.StateSaved = (result, took) =>
        {
            metrics.Disk.ReceivedFsync.Observe(result.SyncDuration);
            metrics.Disk.ReceivedSave.Observe(took);
        };
        BudgetMetrics.Bind(registry, member.Memory);
        HistoryMetrics.Bind(registry, member.History);
        ProgressMetrics.Bind(registry, member.Progress, member.Handover);
        BindStateCheck(registry, member);
        FreeSpaceMetrics.Bind(registry, member.Space, TimeProvider.System);
        registry.GaugeFrom(
            "etcdnet_mvcc_revisions", "Versions and deletions of keys that no compaction has removed yet.",
            () => member.Machine.Store.Footprint.Revisions);
        var scrub = new ScrubMetrics(registry);
        registry.AddBeforeCollectCallback(() =>
        {
            scrub.Read(member.RecordStore);
            ReadConsensus(metrics.Consensus, member);
            ReadStore(metrics.Mvcc, member);
            ReadWatches(metrics.Mvcc, member);
            ReadLeases(metrics.Lease, member);
            metrics.V2Store.Read(member.Machine.V2);
            metrics.Disk.WalRetainedBytes.Set(member.WalRetention.RetainedBytes);
            metrics.Disk.WalHoldsDropped.IncTo(member.WalRetention.DroppedHolds);
            metrics.Memory.QuotaBytes.Set(Math.Max(0, member.Quota.Memory.Bytes));
            metrics.Memory.UsedBytes.Set(member.Quota.Memory.UsedBytes);
            metrics.Disk.DefragInflight.Set(member.Housekeeping.IsDefragmenting ? 1 : 0);
            metrics.Consensus.SlowApplies.IncTo(member.SlowApplies + applied.SlowTotal + metrics.Consensus.SlowReads.Value);
        });
    }

    /// <summary>Creates an observer that updates the WAL metrics.</summary>
    public static IWalObserver WalObserver(DiskMetrics metrics) => new WalMetrics(metrics);

    private static void BindStateCheck(CollectorRegistry registry, RunningMember member)
    {
        Gauge diverged = registry.Factory().CreateGauge("etcdnet_server_diverged",
            "Whether this member has stopped serving because its data differs from that of a majority (1) or not (0).");
        Counter comparisons = registry.Factory().CreateCounter("etcdnet_server_state_comparisons_total",
            "The number of times that this member compared a summary of its state with another member's.");
        Counter mismatches = registry.Factory().CreateCounter("etcdnet_server_state_mismatches_total",
            "The number of comparisons of state summaries that found a difference.");
        registry.AddBeforeCollectCallback(() =>
        {
            diverged.Set(member.Divergence.IsFound ? 1 : 0);
            comparisons.IncTo(member.StateCheck.Comparisons);
            mismatches.IncTo(member.StateCheck.Mismatches);
        });
    }

    private static void SetStaticMetrics(ConsensusMetrics metrics, RunningMember member)
    {
        metrics.ServerId.Tell(member.Status.Current.MemberId.ToString("x", CultureInfo.InvariantCulture));
        metrics.RuntimeVersion.Tell($"dotnet{Environment.Version}");
        // Create the "unknown" series up front. Requests through the HTTP gateway carry no client version.
        metrics.ClientRequests.WithLabels("unknown", "unary");
        metrics.ClientRequests.WithLabels("unknown", "stream");
    }

    private static void ReadConsensus(ConsensusMetrics metrics, RunningMember member)
    {
        ConsensusStatus status = member.Status.Current;
        metrics.HasLeader.Set(status.Leader != 0 ? 1 : 0);
        metrics.IsLeader.Set(status.IsLeader ? 1 : 0);
        metrics.IsLearner.Set(status.IsLearner ? 1 : 0);
        metrics.ProposalsCommitted.Set(status.CommitIndex);
        metrics.ProposalsApplied.Set(status.AppliedIndex);
        metrics.ProposalsPending.Set(member.PendingProposalCount);
        metrics.LeaderChangesSeen.IncTo(member.LeaderChanges);
        metrics.ProposalsFailed.IncTo(member.ProposalsFailed);
        metrics.ReadIndexesFailed.IncTo(member.ReadGate.Failed);
        metrics.SlowReadIndexes.IncTo(member.ReadGate.Slow);
        metrics.HeartbeatSendFailures.IncTo(member.LateHeartbeats);
        metrics.SnapshotApplyInProgress.Set(member.IsInstallingState ? 1 : 0);
        metrics.CatchUps.Set(member.CatchUps.Count);
        metrics.CatchUpsAbandoned.IncTo(member.CatchUps.Abandoned);
        metrics.CatchUpEntries.IncTo(member.CatchUps.EntriesRead);
        metrics.QuotaBackendBytes.Set(Math.Max(0, member.Quota.QuotaBytes));
        metrics.ServerVersion.Tell(EtcdVersion.ServerIn(member.Machine.Members.ClusterVersion));
        metrics.ClusterVersion.Tell(ClusterVersion(member.Machine.Members.ClusterVersion));
    }

    // Major and minor version, as in etcd's label. Empty until the members have agreed on a version.
    private static string ClusterVersion(string agreed) =>
        Version.TryParse(agreed, out Version? version) ? version.ToString(2) : "";

    private static void ReadStore(MvccMetrics metrics, RunningMember member)
    {
        StateMachine.Mvcc.MvccStore store = member.Machine.Store;
        metrics.DbSize.Set(member.Backend.SizeInBytes);
        metrics.DbSizeInUse.Set(member.Backend.SizeInUseInBytes);
        metrics.DbOpenReads.Set(store.Pins.Count);
        metrics.Puts.IncTo(store.PutTotal);
        metrics.Deletes.IncTo(store.DeleteTotal);
        metrics.Ranges.IncTo(store.RangeTotal);
        metrics.Txns.IncTo(store.TxnTotal);
        metrics.PutSize.Set(store.PutBytesTotal);
        metrics.Keys.Set(store.LiveKeys);
        metrics.CurrentRevision.Set(store.CurrentRevision);
        metrics.CompactRevision.Set(store.CompactRevision);
        metrics.CompactedKeys.IncTo(member.Machine.Compactor.ReleasedTotal);
    }

    private static void ReadWatches(MvccMetrics metrics, RunningMember member)
    {
        metrics.Watchers.Set(member.WatchHub.WatcherTotal);
        metrics.WatchStreams.Set(member.WatchHub.WatchStreamTotal);
        metrics.SlowWatchers.Set(member.WatchHub.SlowWatcherTotal);
        metrics.PendingEvents.Set(member.WatchHub.PendingEventsTotal);
        metrics.Events.IncTo(member.WatchHub.EventsTotal);
    }

    private static void ReadLeases(LeaseMetrics metrics, RunningMember member)
    {
        metrics.LeasesGranted.IncTo(member.Leases.GrantedTotal);
        metrics.LeasesRevoked.IncTo(member.Leases.RevokedTotal);
        metrics.LeasesRenewed.IncTo(member.Leases.RenewedTotal);
        metrics.LeasesExpired.IncTo(member.Leases.ExpiredTotal);
        metrics.AuthRevision.Set(member.Machine.Auth.View.Revision);
    }

    /// <summary>Records the duration of a compaction, which runs in short slices. Runs on the applier thread.</summary>
    private sealed class CompactionMetrics(MvccMetrics metrics)
    {
        private TimeSpan _total;

        public void OnSlice(TimeSpan took, bool last)
        {
            _total += took;
            // etcd times index and database pauses separately. Here each slice of a compaction does both, so its
            // duration counts in both metrics.
            metrics.CompactionPause.Observe(took.TotalMilliseconds);
            metrics.IndexCompactionPause.Observe(took.TotalMilliseconds);
            if (!last)
                return;
            metrics.CompactionTotal.Observe(_total.TotalMilliseconds);
            metrics.LastCompaction.Set(DateTimeOffset.UtcNow.ToUnixTimeSeconds());
            _total = TimeSpan.Zero;
        }
    }

    private sealed class WalMetrics(DiskMetrics metrics) : IWalObserver
    {
        public void OnWrite(long writeTicks) => metrics.WalWrite.Observe(writeTicks / (double)Stopwatch.Frequency);

        public void OnSync(long syncTicks, long bytes)
        {
            metrics.WalFsync.Observe(syncTicks / (double)Stopwatch.Frequency);
            metrics.WalWriteBytes.Inc(bytes);
        }
    }
}
