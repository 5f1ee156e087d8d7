using EtcdNet.Core.Watch;
using Prometheus;

namespace EtcdNet.Core.Metrics;

/// <summary>The <c>watch_send_loop</c> histograms of etcd 3.7.</summary>
internal sealed class WatchSendMetrics(IMetricFactory factory) : IWatchSendObserver
{
    private readonly Histogram _events = factory.CreateHistogram(
        "etcd_debugging_server_watch_send_loop_watch_stream_duration_seconds",
        "The total duration in seconds of running through the send loop watch stream response all events.",
        Buckets.Disk);

    private readonly Histogram _perEvent = factory.CreateHistogram(
        "etcd_debugging_server_watch_send_loop_watch_stream_duration_per_event_seconds",
        "The average duration in seconds of running through the send loop watch stream response, per event.",
        Buckets.Disk);

    private readonly Histogram _control = factory.CreateHistogram(
        "etcd_debugging_server_watch_send_loop_control_stream_duration_seconds",
        "The total duration in seconds of running through the send loop control stream response.",
        Buckets.Disk);

    private readonly Histogram _progress = factory.CreateHistogram(
        "etcd_debugging_server_watch_send_loop_progress_duration_seconds",
        "The total duration in seconds of running through the progress loop control stream response.",
        Buckets.Disk);

    /// <inheritdoc/>
    public void EventsSent(long count, TimeSpan took)
    {
        _events.Observe(took);
        _perEvent.Observe(took.TotalSeconds / count);
    }

    /// <inheritdoc/>
    public void ControlSent(TimeSpan took) => _control.Observe(took);

    /// <inheritdoc/>
    public void ProgressSent(TimeSpan took) => _progress.Observe(took);
}
