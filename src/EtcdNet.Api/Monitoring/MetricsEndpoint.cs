using System.Buffers;
using System.IO.Compression;
using EtcdNet.Api.Http;
using EtcdNet.Core.Metrics;
using EtcdNet.Memory;
using EtcdNet.Observability;
using Microsoft.AspNetCore.Http;
using Microsoft.Net.Http.Headers;
using Prometheus;

namespace EtcdNet.Api.Monitoring;

/// <summary>
/// Serves <c>/metrics</c> through the middleware of prometheus-net, in etcd's format, and maintains the promhttp_*
/// scrape counters.
/// </summary>
/// <remarks>
/// The middleware writes its response to a buffer, called a rendering, because it has no limit on concurrent scrapes,
/// does not compress, and spells bucket bounds differently from etcd.
/// Scrapes never wait for the memory budget, so that an overload can be observed. Instead, only a few renderings exist
/// at a time, and further scrapes share the newest. When that is too old, the readers of the oldest are aborted.
/// </remarks>
internal sealed class MetricsEndpoint
{
    public const int RenderingsMax = 4;

    public static readonly TimeSpan SharedAgeMax = TimeSpan.FromSeconds(2);

    private readonly Lock _lock = new();
    private readonly List<Rendering> _renderings = [];
    private readonly TimeProvider _time;
    private readonly RegistryReader _reader;
    private readonly MetricServerMiddleware _middleware;
    private readonly Gauge _inFlight;
    private readonly Counter.Child _ok;

    // The buffer is reused because it is on the large object heap.
    private ArrayBufferWriter<byte>? _spare;

    public MetricsEndpoint(CollectorRegistry registry, TimeProvider time)
    {
        _time = time;
        _reader = new RegistryReader(registry);
        // As in etcd, OpenMetrics is disabled, because it would rename counters.
        _middleware = new MetricServerMiddleware(
            static _ => Task.CompletedTask, new() { Registry = registry, EnableOpenMetrics = false });
        IMetricFactory factory = registry.Factory();
        _inFlight = factory.CreateGauge(
            "promhttp_metric_handler_requests_in_flight", "Current number of scrapes being served.");
        Counter requests = factory.CreateCounter(
            "promhttp_metric_handler_requests_total", "Total number of scrapes by HTTP status code.", ["code"]);
        _ok = requests.WithLabels("200");
        requests.WithLabels("500");
        requests.WithLabels("503");
    }

    public async ValueTask HandleAsync(HttpContext context)
    {
        Rendering rendering = Join(context.Memory().Account.Budget);
        _inFlight.Inc();
        try
        {
            await using CancellationTokenRegistration abort = rendering.Evicted.Token.Register(context.Abort);
            HttpResponse rendered = await rendering.Done.Value, response = context.Response;
            response.StatusCode = rendered.StatusCode;
            response.ContentType = rendered.ContentType;
            bool compresses = AcceptsGzip(context.Request);
            if (compresses)
                response.Headers.ContentEncoding = "gzip";
            ReadOnlyMemory<byte> body = compresses ? rendering.Gzip.Value : rendering.Text.WrittenMemory;
            response.ContentLength = body.Length;
            await HttpResponseWriter.SendAsync(context, body);
            _ok.Inc();
        }
        finally
        {
            _inFlight.Dec();
            Leave(rendering);
        }
    }

    private static bool AcceptsGzip(HttpRequest request) =>
        StringWithQualityHeaderValue.TryParseList(request.Headers.AcceptEncoding, out var codings)
        && codings.Any(static coding =>
            coding.Quality is not 0 && coding.Value.Equals("gzip", StringComparison.OrdinalIgnoreCase));

    /// <summary>
    /// Runs the middleware with a context of its own. Scrapes share the result, so it must not depend on the headers
    /// or the connection of one of them.
    /// </summary>
    private async Task<HttpResponse> RenderAsync(ArrayBufferWriter<byte> text)
    {
        var shared = new DefaultHttpContext();
        await _reader.ReadAsync(
            body =>
            {
                shared.Response.Body = body;
                return _middleware.Invoke(shared);
            },
            family => family.WriteTo(text));
        return shared.Response;
    }

    private Rendering Join(MemoryBudget budget)
    {
        lock (_lock)
        {
            if (_renderings.Count == RenderingsMax && _time.GetElapsedTime(_renderings[^1].Started) >= SharedAgeMax)
            {
                _ = _renderings[0].Evicted.CancelAsync();
                _renderings.RemoveAt(0);
            }
            if (_renderings.Count < RenderingsMax)
            {
                ArrayBufferWriter<byte> text = _spare ?? new(RegistryReader.InitialBytes);
                _spare = null;
                _renderings.Add(new Rendering(RenderAsync, text, budget) { Started = _time.GetTimestamp() });
            }
            _renderings[^1].Readers++;
            return _renderings[^1];
        }
    }

    private void Leave(Rendering rendering)
    {
        lock (_lock)
        {
            if (--rendering.Readers > 0)
                return;
            _renderings.Remove(rendering);
            _spare = rendering.Text;
            _spare.ResetWrittenCount();
        }
        rendering.Dispose();
    }

    private sealed class Rendering : IDisposable
    {
        private readonly MemoryReservation _memory;

        public Rendering(
            Func<ArrayBufferWriter<byte>, Task<HttpResponse>> render, ArrayBufferWriter<byte> text, MemoryBudget budget)
        {
            _memory = new MemoryReservation(budget.Internal);
            Text = text;
            Gzip = new Lazy<byte[]>(Compress);
            Done = new Lazy<Task<HttpResponse>>(async () =>
            {
                HttpResponse response = await render(text);
                _memory.Charge(text.Capacity);
                return response;
            });
        }

        public long Started { get; init; }

        public int Readers { get; set; }

        public CancellationTokenSource Evicted { get; } = new();

        /// <summary>Fills <see cref="Text"/>, and returns the status and headers that belong to it.</summary>
        public Lazy<Task<HttpResponse>> Done { get; }

        public ArrayBufferWriter<byte> Text { get; }

        public Lazy<byte[]> Gzip { get; }

        public void Dispose()
        {
            _memory.Dispose();
            Evicted.Dispose();
        }

        // Compresses in one step, so that zlib's native memory is never held while a client is slow.
        private byte[] Compress()
        {
            using var output = new MemoryStream();
            using (var gzip = new GZipStream(output, CompressionLevel.Optimal, leaveOpen: true))
                gzip.Write(Text.WrittenSpan);
            _memory.Charge(output.Length);
            return output.ToArray();
        }
    }
}
