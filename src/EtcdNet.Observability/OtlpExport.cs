using System.Diagnostics;
using EtcdNet.Configuration.Options;
using EtcdNet.Core.Logging;
using EtcdNet.Core.Metrics;
using EtcdNet.Protocol.Otlp;
using EtcdNet.Runtime;
using EtcdNet.StateMachine.Errors;
using Prometheus;
using Serilog;
using Serilog.Events;

namespace EtcdNet.Observability;

/// <summary>
/// Exports spans, metrics and logs to an OpenTelemetry collector. Exporting never blocks a request, and an unreachable
/// collector causes one warning.
/// </summary>
/// <remarks>
/// The OpenTelemetry SDK is not used because it cannot export histograms that are already aggregated.
/// </remarks>
internal sealed class OtlpExport : IAsyncDisposable
{
    // An unreachable collector must not delay the shutdown.
    private static readonly TimeSpan s_flushTimeout = TimeSpan.FromSeconds(2);

    private readonly OtlpClient _client;
    private readonly CancellationTokenSource _stopping = new();
    private readonly CancellationTokenSource _abort = new();
    private readonly List<Task> _running = [];
    private readonly OtlpQueue<Activity>? _spans;
    private readonly OtlpQueue<LogEvent>? _lines;

    /// <param name="options">What to export; <see cref="TelemetryOptions.Any"/> must be true.</param>
    /// <param name="registry">The metrics to export. Two export counters are added to it.</param>
    /// <param name="serverLog">The log of the process, whose events may be exported too.</param>
    public OtlpExport(TelemetryOptions options, CollectorRegistry registry, ServerLog serverLog)
    {
        ILogger log = serverLog.Logger;
        _client = new OtlpClient(options.Address, log);
        Resource resource = OtlpText.ResourceOf(options);
        IMetricFactory factory = registry.Factory();
        Counter sent = factory.CreateCounter("etcdnet_otlp_sent_total", "Records that the collector has taken, by signal.", ["signal"]);
        Counter dropped = factory.CreateCounter("etcdnet_otlp_dropped_total", "Records that were not sent, by signal.", ["signal"]);
        if (options.Traces)
        {
            _spans = new OtlpQueue<Activity>(SpanEncoder.Service, new SpanEncoder(resource).Encode);
            Tracing = new CallTracing(options.SamplesPerMillion, _spans.Add);
            Run(_spans, "traces");
        }
        if (serverLog.Forwarded is { } lines)
        {
            _lines = lines;
            Run(lines, "logs");
        }
        if (options.Metrics)
        {
            var encoder = new MetricsEncoder(registry, resource, Process.GetCurrentProcess().StartTime.ToUniversalTime());
            _running.Add(SendMetricsAsync(encoder, options.MetricsInterval, sent.WithLabels("metrics"), dropped.WithLabels("metrics")));
        }
        log.ForContext<OtlpExport>().With(
            ("address", options.Address), ("service-name", options.ServiceName), ("service-instance-id", options.InstanceId), ("traces", options.Traces),
            ("sampling-rate", options.SamplesPerMillion), ("metrics", options.Metrics), ("logs", options.Logs)).Information("distributed tracing setup enabled");

        void Run<T>(OtlpQueue<T> queue, string signal)
        {
            queue.Overflowed = () => serverLog.Limits.Report(Limit.TelemetryQueue, signal);
            Counter.Child droppedHere = dropped.WithLabels(signal);
            registry.AddBeforeCollectCallback(() => droppedHere.IncTo(queue.Dropped));
            _running.Add(queue.RunAsync(_client, sent.WithLabels(signal), _stopping.Token, _abort.Token));
        }
    }

    /// <summary>Creates the spans; null if tracing is disabled.</summary>
    public CallTracing? Tracing { get; }

    /// <summary>Flushes pending data for at most two seconds.</summary>
    public async ValueTask DisposeAsync()
    {
        Tracing?.Dispose();
        _spans?.Complete();
        _lines?.Complete();
        await _stopping.CancelAsync().ConfigureAwait(false);
        _abort.CancelAfter(s_flushTimeout);
        await Task.WhenAll(_running).ConfigureAwait(false);
        _client.Dispose();
        _stopping.Dispose();
        _abort.Dispose();
    }

    private async Task SendMetricsAsync(MetricsEncoder encoder, TimeSpan interval, Counter.Child sent, Counter.Child dropped)
    {
        using var timer = new PeriodicTimer(interval);
        bool more = true;
        while (more)
        {
            try
            {
                await timer.WaitForNextTickAsync(_stopping.Token).ConfigureAwait(false);
            }
            catch (OperationCanceledException)
            {
                // Export once more before shutdown.
                more = false;
            }
            var metrics = await encoder.EncodeAsync(WallClock.Now().UtcDateTime).ConfigureAwait(false);
            OtlpOutcome outcome =
                await _client.SendAsync(MetricsEncoder.Service, metrics, _abort.Token).ConfigureAwait(false);
            (outcome == OtlpOutcome.Taken ? sent : dropped).Inc();
        }
    }
}
