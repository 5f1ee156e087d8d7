using Prometheus;

namespace EtcdNet.Server.Metrics;

/// <summary>The memory quota and its usage.</summary>
public sealed class MemoryMetrics(IMetricFactory factory)
{
    /// <summary>The limit, or 0 without one.</summary>
    public Gauge QuotaBytes { get; } = factory.CreateGauge(
        "etcdnet_memory_quota_bytes", "Estimated memory at which the NOSPACE alarm is raised; 0 if there is no limit.");

    /// <summary>The figure that is compared with the limit.</summary>
    public Gauge UsedBytes { get; } = factory.CreateGauge(
        "etcdnet_memory_quota_used_bytes", "Estimated peak memory for the current keys, revisions and leases.");
}
