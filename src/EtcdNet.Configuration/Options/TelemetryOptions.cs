namespace EtcdNet.Configuration.Options;

/// <summary>What to export to an OpenTelemetry collector, and under which service identity.</summary>
public sealed record TelemetryOptions
{
    /// <summary>Whether to export a span per call (<c>--enable-distributed-tracing</c>).</summary>
    public bool Traces { get; init; }

    /// <summary>Whether to export the metrics (<c>--etcdnet-otlp-metrics</c>).</summary>
    public bool Metrics { get; init; }

    /// <summary>Whether to export the log (<c>--etcdnet-otlp-logs</c>).</summary>
    public bool Logs { get; init; }

    /// <summary>host:port of the gRPC receiver; null without <c>--distributed-tracing-address</c>.</summary>
    public string? Address { get; init; }

    /// <summary>The attribute service.name (<c>--distributed-tracing-service-name</c>).</summary>
    public string ServiceName { get; init; } = "etcd";

    /// <summary>The attribute service.instance.id, or empty (<c>--distributed-tracing-instance-id</c>).</summary>
    public string InstanceId { get; init; } = "";

    /// <summary>
    /// The sampling rate for calls without a client's sampling decision (<c>--distributed-tracing-sampling-rate</c>).
    /// </summary>
    public int SamplesPerMillion { get; init; }

    /// <summary>The interval between metrics exports (<c>--etcdnet-otlp-metrics-interval</c>).</summary>
    public TimeSpan MetricsInterval { get; init; } = TimeSpan.FromMinutes(1);

    /// <summary>Whether any export is enabled.</summary>
    public bool Any => Traces || Metrics || Logs;
}
