using EtcdNet.Core.Metrics;
using EtcdNet.StateMachine.Errors;
using OpenTelemetry;

namespace EtcdNet.Observability;

/// <summary>
/// Passes spans or log records through OpenTelemetry's batch processor to its exporter, and counts them. The SDK itself
/// reports losses only to an event source, which the native build lacks.
/// </summary>
internal sealed class OtlpQueue<T> : BaseExportProcessor<T>
    where T : class
{
    private const int RecordsMax = 8192;
    private const int DelayMilliseconds = 1000;

    private readonly OtlpCollector _collector;
    private readonly LimitReporter _limits;
    private readonly BatchExportProcessor<T> _batches;
    private long _queued;

    public OtlpQueue(
        BaseExporter<T> otlp, Func<BaseExporter<T>, int, int, BatchExportProcessor<T>> newProcessor,
        OtlpCollector collector, LimitReporter limits)
        : base(otlp)
    {
        (_collector, _limits) = (collector, limits);
        _batches = newProcessor(new CountingExporter(this), RecordsMax, DelayMilliseconds);
    }

    /// <summary>Selects the member's own records, because a provider sees the spans of the whole process.</summary>
    public required Func<T, bool> Accepts { get; init; }

    protected override void OnExport(T data)
    {
        if (!Accepts(data))
            return;
        if (Interlocked.Increment(ref _queued) <= RecordsMax)
        {
            _batches.OnEnd(data);
            return;
        }
        Interlocked.Decrement(ref _queued);
        _collector.Drop(1);
        _limits.Report(Limit.TelemetryQueue, _collector.Signal);
    }

    protected override bool OnShutdown(int timeoutMilliseconds) =>
        _batches.Shutdown(timeoutMilliseconds) & base.OnShutdown(0);

    protected override void Dispose(bool disposing)
    {
        _batches.Dispose();
        base.Dispose(disposing);
    }

    private sealed class CountingExporter(OtlpQueue<T> queue) : BaseExporter<T>
    {
        public override ExportResult Export(in Batch<T> batch)
        {
            long count = batch.Count;
            ExportResult result = queue.exporter.Export(batch);
            Interlocked.Add(ref queue._queued, -count);
            queue._collector.Report(count, result == ExportResult.Success, Reason);
            return result;
        }

        // The exporter does not return the cause of a failure, but an empty request usually fails for the same one.
        private string Reason() =>
            queue._collector.SendAsync([]).GetAwaiter().GetResult() ?? "the collector did not accept a batch";
    }
}
