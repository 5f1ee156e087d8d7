namespace EtcdNet.Operations.Diagnostics;

/// <summary>The metric families that the status table and the doctor read.</summary>
internal static class MetricNames
{
    public const string ServerId = "etcd_server_id";
    public const string HasLeader = "etcd_server_has_leader";
    public const string Role = "etcdnet_server_role";
    public const string Replica = "etcdnet_server_replica";
    public const string LeaderChanges = "etcd_server_leader_changes_seen_total";
    public const string Quota = "etcd_server_quota_backend_bytes";
    public const string ActivePeers = "etcd_network_active_peers";
    public const string RoundTrip = "etcd_network_peer_round_trip_time_seconds";
    public const string Fsync = "etcd_disk_wal_fsync_duration_seconds";
    public const string CompactRevision = "etcd_debugging_mvcc_compact_revision";
    public const string SlowWatchers = "etcd_debugging_mvcc_slow_watcher_total";
    public const string StartTime = "process_start_time_seconds";
    public const string MemoryQuota = "etcdnet_memory_quota_bytes";
    public const string MemoryUsed = "etcdnet_memory_quota_used_bytes";
    public const string AutoPromoteWait = "etcdnet_auto_promote_wait_seconds";
    public const string AutoPromoteBlocked = "etcdnet_auto_promote_blocked";
    public const string AutoDisarmWait = "etcdnet_auto_disarm_wait_seconds";
    public const string AutoDisarmBlocked = "etcdnet_auto_disarm_blocked";
    public const string JoinEnabled = "etcdnet_join_enabled";
    public const string JoinUnlisted = "etcdnet_join_unlisted_voters";
    public const string Keys = "etcd_debugging_mvcc_keys_total";
    public const string Revisions = "etcdnet_mvcc_revisions";
    public const string DiskFree = "etcdnet_disk_free_bytes";
    public const string DiskReserve = "etcdnet_disk_reserve_bytes";
    public const string InodesFree = "etcdnet_disk_free_inodes";
    public const string InodeReserve = "etcdnet_disk_reserve_inodes";
    public const string CpuSaturated = "etcdnet_server_cpu_saturated";
    public const string Stalled = "etcdnet_server_stalled";
    public const string StageWait = "etcdnet_server_stage_wait_seconds";
    public const string Redirecting = "etcdnet_server_redirecting_clients";
    public const string PeerDial = "etcdnet_network_peer_dial_info";
    public const string StoreCorrupted = "etcdnet_store_corrupted";
    public const string History = "etcdnet_server_history_info";
    public const string HistoryConflicts = "etcdnet_server_history_conflicts";
    public const string Diverged = "etcdnet_server_diverged";
    public const string CertificateExpiry = "etcdnet_certificate_expiry_timestamp_seconds";
    public const string ClientCertificateExpiry = "etcdnet_client_certificate_expiry_timestamp_seconds";
    public const string AuditEnabled = "etcdnet_audit_log_enabled";
    public const string AuditDropped = "etcdnet_audit_log_dropped_lines_total";
    public const string BackupUnrestored = "etcdnet_backup_unrestored";
    public const string BackupInterval = "etcdnet_backup_interval_seconds";
    public const string BackupTime = "etcdnet_backup_last_success_timestamp_seconds";
    public const string BackupDuration = "etcdnet_backup_last_duration_seconds";
    public const string BackupFailures = "etcdnet_backup_failures_total";
    public const string BackupLogTime = "etcdnet_backup_log_timestamp_seconds";
    public const string BackupLogGapTime = "etcdnet_backup_log_last_gap_timestamp_seconds";
}
