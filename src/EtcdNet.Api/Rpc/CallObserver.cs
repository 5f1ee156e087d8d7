using System.Diagnostics;
using EtcdNet.Core.Logging;
using EtcdNet.Core.Metrics;
using EtcdNet.Observability;
using EtcdNet.Protocol;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Transport;
using Grpc.Core;
using Prometheus;
using Serilog;

namespace EtcdNet.Api.Rpc;

/// <summary>Counts the calls, messages and bytes on the client port, and logs unexpected handler exceptions.</summary>
internal sealed class CallObserver : IGrpcObserver
{
    private readonly ServerMetrics _metrics;
    private readonly SlowCalls _slow;
    private readonly ClientRegistry _clients;
    private readonly CallTracing? _tracing;
    private readonly LimitReporter _limits;
    private readonly ILogger _log;
    private readonly LogThrottle _failures = new(TimeProvider.System);

    public CallObserver(
        IReadOnlyList<GrpcMethod> methods, CollectorRegistry registry, ServerMetrics metrics, bool extensive,
        SlowCalls slow, ClientRegistry clients, CallTracing? tracing, LimitReporter limits, ILogger log)
    {
        _metrics = metrics;
        _slow = slow;
        _clients = clients;
        _tracing = tracing;
        _limits = limits;
        _log = log.ForContext<CallObserver>();
        var labels = methods.ToDictionary(
            method => method, method => new GrpcMethodLabels(method.Service, method.Name, TypeOf(method.Kind)));
        // The series of the Inspection methods appear when they are first called.
        var preset = methods.Where(static method => method.Service != RpcTable.InspectionServiceName);
        var series = new GrpcServerMetrics(registry.Factory(), preset.Select(method => labels[method]), extensive);
        Dictionary<string, Action<GrpcStatus, TimeSpan>> special = Special(metrics);
        foreach (GrpcMethod method in methods)
        {
            method.Tag = new MethodSeries(
                series, labels[method], special.GetValueOrDefault(method.Path),
                RequestDurations.For(method, metrics.Consensus.RequestDuration),
                IsInspection: method.Service == RpcTable.InspectionServiceName);
        }
    }

    /// <summary>
    /// Returns the recorders of etcd's RPC-specific metrics. Unlike etcd's, the range duration includes the wait for
    /// the quorum.
    /// </summary>
    private static Dictionary<string, Action<GrpcStatus, TimeSpan>> Special(ServerMetrics metrics)
    {
        Histogram.Child succeeded = metrics.Consensus.RangeDuration.WithLabels("true");
        Histogram.Child failed = metrics.Consensus.RangeDuration.WithLabels("false");
        return new(StringComparer.Ordinal)
        {
            ["/etcdserverpb.KV/Range"] = (code, elapsed) =>
                (code == GrpcStatus.OK ? succeeded : failed).Observe(elapsed),
            ["/etcdserverpb.Maintenance/Hash"] = (_, elapsed) => metrics.Mvcc.HashDuration.Observe(elapsed),
            ["/etcdserverpb.Maintenance/HashKV"] = (_, elapsed) => metrics.Mvcc.HashRevDuration.Observe(elapsed),
            ["/etcdserverpb.Cluster/MemberPromote"] = (code, _) => (code == GrpcStatus.OK
                ? (ICounter)metrics.Consensus.LearnerPromotions
                : metrics.Consensus.LearnerPromotionFailures.WithLabels(code.ToString())).Inc(),
        };
    }

    public void CallStarted(GrpcCall call)
    {
        Of(call.Method).Started.Inc();
        _clients.CallStarted(call);
        _tracing?.Begin(call);
    }

    public void StreamMessagesRead(GrpcCall call, int count) => ConnectedClient.Of(call.Connection)?.Count(count);

    public void ConnectionClosed(GrpcConnection connection) => _clients.Remove(connection);

    public void MessageReceived(GrpcMethod method, int bytes)
    {
        Of(method).MessagesReceived.Inc();
        _metrics.Health.ReceivedBytes.Inc(bytes);
    }

    public void MessageSent(GrpcMethod method, int bytes)
    {
        Of(method).MessagesSent.Inc();
        _metrics.Health.SentBytes.Inc(bytes);
    }

    public void CallHandled(GrpcCall call, StatusCode status, string message, TimeSpan elapsed)
    {
        // Metrics and logs use Go's names for the codes.
        var code = (GrpcStatus)status;
        var series = (MethodSeries)call.Method.Tag!;
        series.Common.Handled(code, elapsed);
        series.Special?.Invoke(code, elapsed);
        series.Durations?.Observe(call, code == GrpcStatus.OK, elapsed);
        if (_tracing is not null && call.ObserverState is Activity span)
        {
            span.SetEndTime(span.StartTimeUtc + elapsed);
            if (call.State is GrpcCallContext context)
                RequestSpans.Add(span, context, elapsed);
            CallTracing.End(call, code, message);
        }
        // The transport rejects an oversized message before any service sees it.
        if (code == GrpcStatus.ResourceExhausted && message.StartsWith("grpc: received", StringComparison.Ordinal))
            _limits.Report(Limit.RequestSize, message);
        // Calls that a limit delays on purpose must not flood the log as slow requests.
        if (call.IsRejected || call.IsOverBudget || call.State is GrpcCallContext { IsDelayed: true })
        {
            ConnectedClient.Of(call.Connection)?.Count(1);
            return;
        }
        bool isSampled = _slow.Note(call, code, message, elapsed);
        if (call.Method.Kind != MethodType.Unary)
            return;
        if (series.IsInspection)
        {
            ConnectedClient.Of(call.Connection)?.Count(1);
            return;
        }
        _clients.CountTimed(call.Connection, elapsed);
        // During a backlog every call is slow, and formatting all of them would prolong it.
        if (isSampled)
            _clients.AddSlow(call.Method.Path, call.Peer, (call.State as GrpcCallContext)?.Request, code, elapsed);
    }

    public void HandlerFailed(GrpcMethod method, Exception error) =>
        _failures.Admit(_log, method.Path)?.ForContext("method", method.Path).Error(error, "handler failed");

    private static GrpcMethodMetrics Of(GrpcMethod method) => ((MethodSeries)method.Tag!).Common;

    private static string TypeOf(MethodType kind) => kind switch
    {
        MethodType.Unary => "unary",
        MethodType.ClientStreaming => "client_stream",
        MethodType.ServerStreaming => "server_stream",
        _ => "bidi_stream",
    };

    private sealed record MethodSeries(
        GrpcServerMetrics All, GrpcMethodLabels Labels, Action<GrpcStatus, TimeSpan>? Special,
        RequestDurations? Durations, bool IsInspection)
    {
        public GrpcMethodMetrics Common => field ??= All[Labels];
    }
}
