using Prometheus;

namespace EtcdNet.Core.Metrics;

/// <summary>etcd's metrics of leases and authentication; names, help and buckets are those of etcd 3.6.</summary>
public sealed class LeaseMetrics(IMetricFactory factory)
{
    /// <summary>The total number of granted leases.</summary>
    public Counter LeasesGranted { get; } = factory.CreateCounter("etcd_debugging_lease_granted_total",
            "The total number of granted leases.");

    /// <summary>The total number of revoked leases.</summary>
    public Counter LeasesRevoked { get; } = factory.CreateCounter("etcd_debugging_lease_revoked_total",
            "The total number of revoked leases.");

    /// <summary>The number of renewed leases seen by the leader.</summary>
    public Counter LeasesRenewed { get; } = factory.CreateCounter("etcd_debugging_lease_renewed_total",
            "The number of renewed leases seen by the leader.");

    /// <summary>The total number of expired leases.</summary>
    public Counter LeasesExpired { get; } = factory.CreateCounter("etcd_debugging_server_lease_expired_total",
            "The total number of expired leases.");

    /// <summary>Bucketed histogram of lease TTLs.</summary>
    public Histogram LeaseTtl { get; } = factory.CreateHistogram("etcd_debugging_lease_ttl_total",
            "Bucketed histogram of lease TTLs.", Buckets.Exponential(1, 2, 24));

    /// <summary>The current revision of the auth store.</summary>
    public Gauge AuthRevision { get; } = factory.CreateGauge("etcd_debugging_auth_revision",
            "The current revision of auth store.");
}
