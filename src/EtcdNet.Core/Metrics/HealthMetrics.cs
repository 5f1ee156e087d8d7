using Prometheus;

namespace EtcdNet.Core.Metrics;

/// <summary>etcd's metrics of health checks and the network; names, help and buckets are those of etcd 3.6.</summary>
public sealed class HealthMetrics(IMetricFactory factory)
{
    /// <summary>The total number of successful health checks.</summary>
    public Counter HealthSuccess { get; } = factory.CreateCounter("etcd_server_health_success",
            "The total number of successful health checks");

    /// <summary>The total number of failed health checks.</summary>
    public Counter HealthFailures { get; } = factory.CreateCounter("etcd_server_health_failures",
            "The total number of failed health checks");

    /// <summary>The result of each kind of healthcheck.</summary>
    public Gauge HealthCheck { get; } = factory.CreateGauge("etcd_server_healthcheck",
            "The result of each kind of healthcheck.", ["name", "type"]);

    /// <summary>The total number of each kind of healthcheck.</summary>
    public Counter HealthChecks { get; } = factory.CreateCounter("etcd_server_healthchecks_total",
            "The total number of each kind of healthcheck.", ["name", "status", "type"]);

    /// <summary>The total number of bytes received from grpc clients.</summary>
    public Counter ReceivedBytes { get; } = factory.CreateCounter("etcd_network_client_grpc_received_bytes_total",
            "The total number of bytes received from grpc clients.");

    /// <summary>The total number of bytes sent to grpc clients.</summary>
    public Counter SentBytes { get; } = factory.CreateCounter("etcd_network_client_grpc_sent_bytes_total",
            "The total number of bytes sent to grpc clients.");
}
