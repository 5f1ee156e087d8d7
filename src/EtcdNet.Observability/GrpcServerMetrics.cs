using EtcdNet.Core.Metrics;
using EtcdNet.Protocol;
using Prometheus;

namespace EtcdNet.Observability;

/// <summary>
/// The grpc_server_* metrics. Dashboards compute open watch and lease streams as started minus handled, so both
/// counters start at zero for every method and status code.
/// </summary>
public sealed class GrpcServerMetrics
{
    private static readonly string[] MethodLabels = ["grpc_method", "grpc_service", "grpc_type"];
    private readonly Dictionary<GrpcMethodLabels, GrpcMethodMetrics> methods;
    private readonly Func<GrpcMethodLabels, GrpcMethodMetrics> create;
    private readonly Lock gate = new();

    /// <summary>Defines the metrics in <paramref name="factory"/>, with the histogram only when <paramref name="extensive"/>.</summary>
    public GrpcServerMetrics(IMetricFactory factory, IEnumerable<GrpcMethodLabels> methods, bool extensive)
    {
        var started = factory.CreateCounter("grpc_server_started_total", "Total number of RPCs started on the server.", MethodLabels);
        var handled = factory.CreateCounter("grpc_server_handled_total",
            "Total number of RPCs completed on the server, regardless of success or failure.", ["grpc_code", .. MethodLabels]);
        var received = factory.CreateCounter("grpc_server_msg_received_total", "Total number of RPC stream messages received on the server.", MethodLabels);
        var sent = factory.CreateCounter("grpc_server_msg_sent_total", "Total number of gRPC stream messages sent by the server.", MethodLabels);
        var handling = extensive
            ? factory.CreateHistogram("grpc_server_handling_seconds",
                "Histogram of response latency (seconds) of gRPC that had been application-level handled by the server.", MethodLabels, Buckets.Default)
            : null;
        create = method => new GrpcMethodMetrics(
            started.WithLabels(method.Method, method.Service, method.Type),
            received.WithLabels(method.Method, method.Service, method.Type),
            sent.WithLabels(method.Method, method.Service, method.Type),
            Enum.GetValues<GrpcStatus>().Select(code => handled.WithLabels(code.ToString(), method.Method, method.Service, method.Type)).ToArray(),
            handling?.WithLabels(method.Method, method.Service, method.Type));
        this.methods = methods.ToDictionary(method => method, create);
    }

    /// <summary>
    /// The metrics of one method. The series of a method that was not passed to the constructor are created on first
    /// use. This takes a lock, so cache the result.
    /// </summary>
    public GrpcMethodMetrics this[GrpcMethodLabels method]
    {
        get
        {
            lock (gate)
                return methods.TryGetValue(method, out var known) ? known : methods[method] = create(method);
        }
    }
}
