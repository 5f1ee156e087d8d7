using Prometheus;

namespace EtcdNet.Core.Metrics;

/// <summary>etcd's metrics of write-ahead log, store and snapshots; names, help and buckets are those of etcd 3.6.</summary>
public sealed class DiskMetrics(IMetricFactory factory)
{
    /// <summary>The latency distributions of fsync called by WAL.</summary>
    public Histogram WalFsync { get; } = factory.CreateHistogram("etcd_disk_wal_fsync_duration_seconds",
            "The latency distributions of fsync called by WAL.", Buckets.Disk);

    /// <summary>The latency distributions of write called by WAL.</summary>
    public Histogram WalWrite { get; } = factory.CreateHistogram("etcd_disk_wal_write_duration_seconds",
            "The latency distributions of write called by WAL.", Buckets.Disk);

    /// <summary>Total number of bytes written in WAL.</summary>
    public Gauge WalWriteBytes { get; } = factory.CreateGauge("etcd_disk_wal_write_bytes_total",
            "Total number of bytes written in WAL.");

    /// <summary>The size of the WAL segments that are kept only for lagging followers or the log archive.</summary>
    public Gauge WalRetainedBytes { get; } = factory.CreateGauge("etcdnet_wal_retained_bytes",
            "Size of the WAL segments that are kept only for lagging followers or the backup log.");

    /// <summary>How often WAL retention was abandoned because disk space was low.</summary>
    public Counter WalHoldsDropped { get; } = factory.CreateCounter("etcdnet_wal_holds_dropped_total",
            "Times that WAL retention for a follower or the backup log was abandoned because disk space was low.");

    /// <summary>The time to apply one batch of entries, in the metric where etcd reports its backend commits.</summary>
    public Histogram BackendCommit { get; } = factory.CreateHistogram("etcd_disk_backend_commit_duration_seconds",
            "The latency distributions of commit called by backend.", Buckets.Disk);

    /// <summary>The latency distribution of backend defragmentation.</summary>
    public Histogram BackendDefrag { get; } = factory.CreateHistogram("etcd_disk_backend_defrag_duration_seconds",
            "The latency distribution of backend defragmentation.", Buckets.Exponential(.1, 2, 13));

    /// <summary>The latency distribution of backend snapshots.</summary>
    public Histogram BackendSnapshot { get; } = factory.CreateHistogram("etcd_disk_backend_snapshot_duration_seconds",
            "The latency distribution of backend snapshots.", Buckets.Exponential(.01, 2, 17));

    /// <summary>Whether or not defrag is active on the member. 1 means active, 0 means not.</summary>
    public Gauge DefragInflight { get; } = factory.CreateGauge("etcd_disk_defrag_inflight",
            "Whether or not defrag is active on the member. 1 means active, 0 means not.");

    /// <summary>The time that a checkpoint spends in fsync. etcd reports its snapshots in this metric.</summary>
    public Histogram SnapFsync { get; } = factory.CreateHistogram("etcd_snap_fsync_duration_seconds",
            "The latency distributions of fsync called by snap.", Buckets.Disk);

    /// <summary>The latency distributions of fsyncing a snapshot that came from the leader.</summary>
    public Histogram ReceivedFsync { get; } = factory.CreateHistogram("etcd_snap_db_fsync_duration_seconds",
            "The latency distributions of fsyncing .snap.db file", Buckets.Disk);

    /// <summary>The total latency distributions of saving a snapshot that came from the leader.</summary>
    public Histogram ReceivedSave { get; } = factory.CreateHistogram("etcd_snap_db_save_total_duration_seconds",
            "The total latency distributions of v3 snapshot save", Buckets.Exponential(0.1, 2, 10));

    /// <summary>The total duration of a checkpoint. etcd reports its snapshots in this metric.</summary>
    public Histogram SnapSave { get; } = factory.CreateHistogram("etcd_debugging_snap_save_total_duration_seconds",
            "The total latency distributions of save called by snapshot.", Buckets.Disk);
}
