using Prometheus;

namespace EtcdNet.Core.Metrics;

/// <summary>The memory quota and its usage.</summary>
public sealed class MemoryMetrics(IMetricFactory factory)
{
    /// <summary>The memory quota in bytes, or 0 if there is no limit.</summary>
    public Gauge QuotaBytes { get; } = factory.CreateGauge(
        "etcdnet_memory_quota_bytes", "Estimated memory at which the NOSPACE alarm is raised; 0 if there is no limit.");

    /// <summary>The estimated memory for the stored state, which is compared with the quota.</summary>
    public Gauge UsedBytes { get; } = factory.CreateGauge(
        "etcdnet_memory_quota_used_bytes", "Estimated peak memory for keys, revisions, leases, users and roles.");
}
