using System.Diagnostics;
using System.Globalization;
using EtcdNet.Protocol;
using EtcdNet.Transport;

namespace EtcdNet.Observability;

/// <summary>
/// Creates a server span for each sampled call, named as otelgrpc does in etcd 3.6. A <c>traceparent</c> header decides
/// whether a call is traced; other calls are sampled at random. An untraced call costs only the header lookup.
/// </summary>
/// <param name="source">The source of the spans.</param>
/// <param name="samplesPerMillion">The sampling rate for calls without a <c>traceparent</c>.</param>
internal sealed class CallTracing(ActivitySource source, int samplesPerMillion)
{
    private const int Million = 1_000_000;

    /// <summary>The source of this member's spans. Other members in the process have one of the same name.</summary>
    public ActivitySource Source => source;

    /// <summary>Starts a span if the call is sampled.</summary>
    public void Begin(GrpcCall call)
    {
        string? parentText = call.Metadata("traceparent");
        ActivityContext parent = default;
        if (parentText is not null
            && ActivityContext.TryParse(parentText, call.Metadata("tracestate"), isRemote: true, out parent))
        {
            if (!parent.TraceFlags.HasFlag(ActivityTraceFlags.Recorded))
                return;
        }
        else if (samplesPerMillion == 0 || Random.Shared.Next(Million) >= samplesPerMillion)
        {
            return;
        }
        GrpcMethod method = call.Method;
        Activity? activity = source.StartActivity(method.Path[1..], ActivityKind.Server, parent);
        if (activity is null)
            return;
        // Later work on this thread must not be attributed to the call.
        Activity.Current = null;
        activity.SetTag("rpc.service", method.Service);
        activity.SetTag("rpc.method", method.Name);
        activity.SetTag("rpc.system", "grpc");
        call.ObserverState = activity;
    }

    /// <summary>Ends the call's span, if it has one.</summary>
    public static void End(GrpcCall call, GrpcStatus code, string message)
    {
        if (call.ObserverState is not Activity activity)
            return;
        string peer = call.Peer;
        int colon = peer.LastIndexOf(':');
        if (colon > 0
            && int.TryParse(peer.AsSpan(colon + 1), NumberStyles.None, CultureInfo.InvariantCulture, out int port))
        {
            activity.SetTag("net.sock.peer.addr", peer[..colon].Trim('[', ']'));
            activity.SetTag("net.sock.peer.port", port);
        }
        activity.SetTag("rpc.grpc.status_code", (int)code);
        if (IsFailure(code))
            activity.SetStatus(ActivityStatusCode.Error, message);
        activity.Stop();
    }

    /// <summary>Whether a status is a server error under OpenTelemetry's conventions for gRPC.</summary>
    private static bool IsFailure(GrpcStatus code) => code is GrpcStatus.Unknown or GrpcStatus.DeadlineExceeded
        or GrpcStatus.Unimplemented or GrpcStatus.Internal or GrpcStatus.Unavailable or GrpcStatus.DataLoss;
}
