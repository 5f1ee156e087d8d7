using Prometheus;

namespace EtcdNet.Core.Metrics;

/// <summary>etcd's metrics of raft, apply and requests; names, help and buckets are those of etcd 3.6.</summary>
public sealed class ConsensusMetrics(IMetricFactory factory)
{
    /// <summary>Whether or not a leader exists. 1 is existence, 0 is not.</summary>
    public Gauge HasLeader { get; } = factory.CreateGauge("etcd_server_has_leader",
            "Whether or not a leader exists. 1 is existence, 0 is not.");

    /// <summary>Whether or not this member is a leader. 1 if is, 0 otherwise.</summary>
    public Gauge IsLeader { get; } = factory.CreateGauge("etcd_server_is_leader",
            "Whether or not this member is a leader. 1 if is, 0 otherwise.");

    /// <summary>Whether or not this member is a learner. 1 if is, 0 otherwise.</summary>
    public Gauge IsLearner { get; } = factory.CreateGauge("etcd_server_is_learner",
            "Whether or not this member is a learner. 1 if is, 0 otherwise.");

    /// <summary>Server or member ID in hexadecimal format. 1 for 'server_id' label with current ID.</summary>
    public Gauge ServerId { get; } = factory.CreateGauge("etcd_server_id",
            "Server or member ID in hexadecimal format. 1 for 'server_id' label with current ID.", ["server_id"]);

    /// <summary>Which version is running. 1 for 'server_version' label with current version.</summary>
    public Gauge ServerVersion { get; } = factory.CreateGauge("etcd_server_version",
            "Which version is running. 1 for 'server_version' label with current version.", ["server_version"]);

    /// <summary>Which version is running. 1 for 'cluster_version' label with current cluster version.</summary>
    public Gauge ClusterVersion { get; } = factory.CreateGauge("etcd_cluster_version",
            "Which version is running. 1 for 'cluster_version' label with current cluster version", ["cluster_version"]);

    /// <summary>The number of leader changes seen.</summary>
    public Counter LeaderChangesSeen { get; } = factory.CreateCounter("etcd_server_leader_changes_seen_total",
            "The number of leader changes seen.");

    /// <summary>The total number of leader heartbeat send failures (likely overloaded from slow disk).</summary>
    public Counter HeartbeatSendFailures { get; } = factory.CreateCounter("etcd_server_heartbeat_send_failures_total",
            "The total number of leader heartbeat send failures (likely overloaded from slow disk).");

    /// <summary>The total number of consensus proposals committed.</summary>
    public Gauge ProposalsCommitted { get; } = factory.CreateGauge("etcd_server_proposals_committed_total",
            "The total number of consensus proposals committed.");

    /// <summary>The total number of consensus proposals applied.</summary>
    public Gauge ProposalsApplied { get; } = factory.CreateGauge("etcd_server_proposals_applied_total",
            "The total number of consensus proposals applied.");

    /// <summary>The current number of pending proposals to commit.</summary>
    public Gauge ProposalsPending { get; } = factory.CreateGauge("etcd_server_proposals_pending",
            "The current number of pending proposals to commit.");

    /// <summary>The total number of failed proposals seen.</summary>
    public Counter ProposalsFailed { get; } = factory.CreateCounter("etcd_server_proposals_failed_total",
            "The total number of failed proposals seen.");

    /// <summary>The total number of failed read indexes seen.</summary>
    public Counter ReadIndexesFailed { get; } = factory.CreateCounter("etcd_server_read_indexes_failed_total",
            "The total number of failed read indexes seen.");

    /// <summary>The number of ReadIndex requests that were retried because they were not confirmed in time.</summary>
    public Counter SlowReadIndexes { get; } = factory.CreateCounter("etcd_server_slow_read_indexes_total",
            "The total number of pending read indexes not in sync with leader's or timed out read index requests.");

    /// <summary>The total number of slow apply requests (likely overloaded from slow disk).</summary>
    public Counter SlowApplies { get; } = factory.CreateCounter("etcd_server_slow_apply_total",
            "The total number of slow apply requests (likely overloaded from slow disk).");

    /// <summary>The number of lagging followers for which this leader retains its WAL.</summary>
    public Gauge CatchUps { get; } = factory.CreateGauge("etcdnet_follower_catchups_in_progress",
            "Followers that are receiving a snapshot from this leader or catching up after one.");

    /// <summary>
    /// The number of times that this leader stopped retaining its WAL before a follower had caught up.
    /// </summary>
    public Counter CatchUpsAbandoned { get; } = factory.CreateCounter("etcdnet_follower_catchups_abandoned_total",
            "Catch-ups abandoned because the follower stalled, disk space was low or the WAL could not be read.");

    /// <summary>The number of entries that were read from the WAL to send to lagging followers.</summary>
    public Counter CatchUpEntries { get; } = factory.CreateCounter("etcdnet_follower_catchup_wal_entries_total",
            "Entries read from the WAL for followers that are catching up after a snapshot.");

    /// <summary>The number of slow reads. As in etcd, they also count as slow applies.</summary>
    public Counter SlowReads { get; } = factory.CreateCounter("etcdnet_slow_reads_total",
            "Reads that took longer than --warning-apply-duration.");

    /// <summary>1 if the server is applying the incoming snapshot. 0 if none.</summary>
    public Gauge SnapshotApplyInProgress { get; } = factory.CreateGauge("etcd_server_snapshot_apply_in_progress_total",
            "1 if the server is applying the incoming snapshot. 0 if none.");

    /// <summary>The time to apply a request, by operation and outcome.</summary>
    public Histogram ApplyDuration { get; } = factory.CreateHistogram("etcd_server_apply_duration_seconds",
            "The latency distributions of v2 apply called by backend.", ["op", "success", "version"], Buckets.Request);

    /// <summary>The duration of range reads, by outcome.</summary>
    public Histogram RangeDuration { get; } = factory.CreateHistogram("etcd_server_range_duration_seconds",
            "The latency distributions of txn.Range", ["success"], Buckets.Request);

    /// <summary>The duration of client requests, by type.</summary>
    public Histogram RequestDuration { get; } = factory.CreateHistogram("etcd_server_request_duration_seconds",
            "Response latency distribution in seconds for each type.", ["success", "type"], Buckets.Disk);

    /// <summary>The total number of client requests per client version.</summary>
    public Counter ClientRequests { get; } = factory.CreateCounter("etcd_server_client_requests_total",
            "The total number of client requests per client version.", ["client_api_version", "type"]);

    /// <summary>Learners that became voters while this member was leader.</summary>
    public Counter LearnerPromotions { get; } = factory.CreateCounter("etcd_server_learner_promote_successes",
            "The total number of successful learner promotions while this member is leader.");

    /// <summary>Failed learner promotions, labelled by error code (etcd uses the error message).</summary>
    public Counter LearnerPromotionFailures { get; } = factory.CreateCounter("etcd_server_learner_promote_failures",
            "The total number of failed learner promotions (likely learner not ready) while this member is leader.", ["Reason"]);

    /// <summary>The .NET version, in the metric where etcd reports its Go version.</summary>
    public Gauge RuntimeVersion { get; } = factory.CreateGauge("etcd_server_go_version",
            "Which Go version server is running with. 1 for 'server_go_version' label with current version.", ["server_go_version"]);

    /// <summary>Current backend storage quota size in bytes.</summary>
    public Gauge QuotaBackendBytes { get; } = factory.CreateGauge("etcd_server_quota_backend_bytes",
            "Current backend storage quota size in bytes.");

    /// <summary>Whether or not a feature is enabled. 1 is enabled, 0 is not.</summary>
    public Gauge FeatureEnabled { get; } = factory.CreateGauge("etcd_server_feature_enabled",
            "Whether or not a feature is enabled. 1 is enabled, 0 is not.", ["name", "stage"]);
}
