using EtcdNet.Core.Metrics;
using EtcdNet.Protocol;
using Prometheus;

namespace EtcdNet.Observability;

/// <summary>The counters of one RPC.</summary>
public sealed class GrpcMethodMetrics
{
    private readonly Counter.Child[] handled;
    private readonly Histogram.Child? handlingSeconds;

    internal GrpcMethodMetrics(Counter.Child started, Counter.Child received, Counter.Child sent,
        Counter.Child[] handled, Histogram.Child? handlingSeconds)
    {
        Started = started;
        MessagesReceived = received;
        MessagesSent = sent;
        this.handled = handled;
        this.handlingSeconds = handlingSeconds;
    }

    /// <summary>The number of calls started.</summary>
    public Counter.Child Started { get; }

    /// <summary>The number of messages received.</summary>
    public Counter.Child MessagesReceived { get; }

    /// <summary>The number of messages sent.</summary>
    public Counter.Child MessagesSent { get; }

    /// <summary>Records a completed call.</summary>
    public void Handled(GrpcStatus code, TimeSpan duration = default)
    {
        handled[(uint)code < (uint)handled.Length ? (int)code : (int)GrpcStatus.Unknown].Inc();
        handlingSeconds?.Observe(duration);
    }
}
