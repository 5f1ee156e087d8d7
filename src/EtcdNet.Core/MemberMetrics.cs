using System.Diagnostics;
using System.Globalization;
using EtcdNet.Core.Consensus;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.Features;
using EtcdNet.Core.Leases;
using EtcdNet.Core.Metrics;
using EtcdNet.Core.Persistence;
using EtcdNet.Core.Versioning;
using EtcdNet.Core.Watch;
using EtcdNet.Core.Wiring;
using EtcdNet.Runtime;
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
        (MemberComponents parts, MemberContext context) = (member.Parts, member.Parts.Context);
        SetStaticMetrics(metrics.Consensus, member);
        var applied = new ApplyMetrics(metrics, context.Options.SlowApply, context.Log.ForContext<RunningMember>());
        context.Core.Applier.Observer = applied;
        parts.WatchHub.SendObserver = metrics.WatchSends;
        foreach (IMemberFeature feature in member.Features)
            feature.PublishMetrics(registry, metrics);
        BudgetMetrics.Bind(registry, member.Memory);
        HistoryMetrics.Bind(registry, member.History);
        ProgressMetrics.Bind(registry, member.Progress, context.Core.Handover);
        RoleMetrics.Bind(registry, context.Core.State);
        BindStateCheck(registry, member);
        BindStorage(registry, metrics, parts);
        registry.AddBeforeCollectCallback(() =>
        {
            ReadConsensus(metrics.Consensus, member);
            ReadStore(metrics.Mvcc, member.Machine);
            ReadWatches(metrics.Mvcc, parts.WatchHub);
            ReadLeases(metrics.Lease, parts.Leases.Expirer);
            metrics.Lease.AuthRevision.Set(member.Machine.Auth.View.Revision);
            metrics.V2Store.Read(member.Machine.V2);
            metrics.Consensus.SlowApplies.IncTo(
                context.Core.Applier.SlowApplies + applied.SlowTotal + metrics.Consensus.SlowReads.Value);
        });
    }

    /// <summary>Creates an observer that updates the WAL metrics.</summary>
    public static IWalObserver WalObserver(DiskMetrics metrics) => new WalMetrics(metrics);

    private static void BindStorage(CollectorRegistry registry, ServerMetrics metrics, MemberComponents parts)
    {
        (MemberStorage storage, MemberCapacity capacity) = (parts.Context.Storage, parts.Capacity);
        capacity.Housekeeping.Defragmented = metrics.Disk.BackendDefrag.Observe;
        capacity.Housekeeping.Compacted = new CompactionMetrics(metrics.Mvcc).OnSlice;
        parts.Snapshots.Sent = metrics.Disk.BackendSnapshot.Observe;
        // Checkpoints are reported as etcd's snapshots. Snapshots received from the leader have separate series.
        capacity.Housekeeping.Checkpointed = result =>
        {
            metrics.Disk.SnapFsync.Observe(result.SyncDuration);
            metrics.Disk.SnapSave.Observe(result.Duration);
        };
        storage.StateSaved = (result, took) =>
        {
            metrics.Disk.ReceivedFsync.Observe(result.SyncDuration);
            metrics.Disk.ReceivedSave.Observe(took);
        };
        FreeSpaceMetrics.Bind(registry, storage.Space, TimeProvider.System);
        registry.GaugeFrom(
            "etcdnet_mvcc_revisions", "Versions and deletions of keys that no compaction has removed yet.",
            () => storage.Machine.Store.Footprint.Revisions);
        var scrub = new ScrubMetrics(registry);
        registry.AddBeforeCollectCallback(() =>
        {
            scrub.Read(storage.Backend);
            metrics.Disk.WalRetainedBytes.Set(capacity.WalRetention.RetainedBytes);
            metrics.Disk.WalHoldsDropped.IncTo(capacity.WalRetention.DroppedHolds);
            metrics.Disk.DefragInflight.Set(capacity.Housekeeping.IsDefragmenting ? 1 : 0);
            metrics.Memory.QuotaBytes.Set(Math.Max(0, capacity.Quota.Memory.Bytes));
            metrics.Memory.UsedBytes.Set(capacity.Quota.Memory.UsedBytes);
            metrics.Consensus.QuotaBackendBytes.Set(Math.Max(0, capacity.Quota.QuotaBytes));
        });
    }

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
            comparisons.IncTo(member.Parts.Integrity.State.Comparisons);
            mismatches.IncTo(member.Parts.Integrity.State.Mismatches);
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
        MemberCore core = member.Parts.Context.Core;
        ConsensusStatus status = core.State.Current;
        metrics.HasLeader.Set(status.Leader != 0 ? 1 : 0);
        metrics.IsLeader.Set(status.IsLeader ? 1 : 0);
        metrics.IsLearner.Set(status.IsLearner ? 1 : 0);
        metrics.ProposalsCommitted.Set(status.CommitIndex);
        metrics.ProposalsApplied.Set(status.AppliedIndex);
        metrics.ProposalsPending.Set(core.Pending.Count);
        metrics.LeaderChangesSeen.IncTo(member.Events.LeaderChanges);
        metrics.ProposalsFailed.IncTo(core.ProposalsFailed);
        metrics.ReadIndexesFailed.IncTo(core.Reads.Failed);
        metrics.SlowReadIndexes.IncTo(core.Reads.Slow);
        metrics.HeartbeatSendFailures.IncTo(core.Loop.LateHeartbeats);
        metrics.SnapshotApplyInProgress.Set(core.Loop.Incoming.IsInstalling ? 1 : 0);
        metrics.CatchUps.Set(core.CatchUps.Count);
        metrics.CatchUpsAbandoned.IncTo(core.CatchUps.Abandoned);
        metrics.CatchUpEntries.IncTo(core.CatchUps.EntriesRead);
        metrics.ServerVersion.Tell(EtcdVersion.ServerIn(member.Machine.Members.ClusterVersion));
        metrics.ClusterVersion.Tell(ClusterVersion(member.Machine.Members.ClusterVersion));
    }

    // Major and minor version, as in etcd's label. Empty until the members have agreed on a version.
    private static string ClusterVersion(string agreed) =>
        Version.TryParse(agreed, out Version? version) ? version.ToString(2) : "";

    private static void ReadStore(MvccMetrics metrics, StateMachine.StateMachine machine)
    {
        StateMachine.Mvcc.MvccStore store = machine.Store;
        metrics.DbSize.Set(machine.Backend.SizeInBytes);
        metrics.DbSizeInUse.Set(machine.Backend.SizeInUseInBytes);
        metrics.DbOpenReads.Set(store.Pins.Count);
        metrics.Puts.IncTo(store.PutTotal);
        metrics.Deletes.IncTo(store.DeleteTotal);
        metrics.Ranges.IncTo(store.RangeTotal);
        metrics.Txns.IncTo(store.TxnTotal);
        metrics.PutSize.Set(store.PutBytesTotal);
        metrics.Keys.Set(store.LiveKeys);
        metrics.CurrentRevision.Set(store.CurrentRevision);
        metrics.CompactRevision.Set(store.CompactRevision);
        metrics.CompactedKeys.IncTo(machine.Compactor.ReleasedTotal);
    }

    private static void ReadWatches(MvccMetrics metrics, WatchHub hub)
    {
        metrics.Watchers.Set(hub.WatcherTotal);
        metrics.WatchStreams.Set(hub.WatchStreamTotal);
        metrics.SlowWatchers.Set(hub.SlowWatcherTotal);
        metrics.PendingEvents.Set(hub.PendingEventsTotal);
        metrics.Events.IncTo(hub.EventsTotal);
    }

    private static void ReadLeases(LeaseMetrics metrics, LeaseExpirer leases)
    {
        metrics.LeasesGranted.IncTo(leases.GrantedTotal);
        metrics.LeasesRevoked.IncTo(leases.RevokedTotal);
        metrics.LeasesRenewed.IncTo(leases.RenewedTotal);
        metrics.LeasesExpired.IncTo(leases.ExpiredTotal);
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
            metrics.LastCompaction.Set(WallClock.Now().ToUnixTimeSeconds());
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
