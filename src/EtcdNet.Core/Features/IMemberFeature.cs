using EtcdNet.Core.Metrics;
using Prometheus;

namespace EtcdNet.Core.Features;

/// <summary>
/// Something that runs beside a member, such as scheduled backups. It is created from a <see cref="MemberView"/>, and
/// attached before the member starts. If it is <see cref="IDisposable"/>, the member disposes it last.
/// </summary>
public interface IMemberFeature
{
    /// <summary>Defines the feature's metrics. It is called before <see cref="RunAsync"/>, if at all.</summary>
    void PublishMetrics(CollectorRegistry registry, ServerMetrics metrics);

    /// <summary>Runs from the member's readiness until it is cancelled. Any other exception ends the member.</summary>
    Task RunAsync(CancellationToken cancellation);

    /// <summary>
    /// Finishes the work at a graceful shutdown, after the member's threads have stopped and before its storage is
    /// closed. It is not called if the member never started, has failed or has diverged. It must not throw.
    /// </summary>
    Task StopAsync() => Task.CompletedTask;
}
