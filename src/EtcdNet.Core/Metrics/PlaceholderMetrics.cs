using Prometheus;

namespace EtcdNet.Core.Metrics;

/// <summary>
/// etcd metrics that EtcdNet does not measure: those of the gRPC proxy and the phases of a bbolt commit.
/// They are always zero and exist so that dashboards find the names.
/// </summary>
public static class PlaceholderMetrics
{
    /// <summary>Registers the metrics.</summary>
    public static void Define(IMetricFactory factory)
    {
        factory.CreateHistogram("etcd_debugging_disk_backend_commit_rebalance_duration_seconds",
            "The latency distributions of commit.rebalance called by bboltdb backend.", Buckets.Disk);
        factory.CreateHistogram("etcd_debugging_disk_backend_commit_spill_duration_seconds",
            "The latency distributions of commit.spill called by bboltdb backend.", Buckets.Disk);
        factory.CreateHistogram("etcd_debugging_disk_backend_commit_write_duration_seconds",
            "The latency distributions of commit.write called by bboltdb backend.", Buckets.Disk);
        factory.CreateHistogram("etcd_debugging_snap_save_marshalling_duration_seconds",
            "The marshalling cost distributions of save called by snapshot.", Buckets.Disk);
        DefineProxy(factory);
    }

    private static void DefineProxy(IMetricFactory factory)
    {
        factory.CreateGauge("etcd_grpc_proxy_cache_hits_total", "Total number of cache hits");
        factory.CreateGauge("etcd_grpc_proxy_cache_keys_total", "Total number of keys/ranges cached");
        factory.CreateGauge("etcd_grpc_proxy_cache_misses_total", "Total number of cache misses");
        factory.CreateCounter("etcd_grpc_proxy_events_coalescing_total", "Total number of events coalescing");
        factory.CreateGauge("etcd_grpc_proxy_watchers_coalescing_total", "Total number of current watchers coalescing");
    }
}
