using EtcdNet.Hosting.Observability;
using EtcdNet.Server.Metrics;
using Microsoft.AspNetCore.Http;
using Prometheus;

namespace EtcdNet.Hosting.Http;

/// <summary>
/// Serves <c>/metrics</c>. It reformats the output of prometheus-net's middleware to match etcd's, and maintains the
/// promhttp_* scrape counters.
/// </summary>
internal sealed class MetricsEndpoint
{
    // The response is sent in parts of about this size, so that it is not held in memory twice.
    private const int FlushBytes = 16 << 10;

    private readonly MetricServerMiddleware server;
    private readonly RegistryReader reader;
    private readonly Gauge inFlight;
    private readonly Counter.Child ok;
    private readonly Counter.Child failed;

    public MetricsEndpoint(CollectorRegistry registry)
    {
        // Disable the OpenMetrics format, because it would name counters differently from etcd.
        server = new MetricServerMiddleware(static _ => Task.CompletedTask, new MetricServerMiddleware.Settings { Registry = registry, EnableOpenMetrics = false });
        reader = new RegistryReader(registry);
        IMetricFactory factory = registry.Factory();
        inFlight = factory.CreateGauge("promhttp_metric_handler_requests_in_flight", "Current number of scrapes being served.");
        Counter requests = factory.CreateCounter("promhttp_metric_handler_requests_total", "Total number of scrapes by HTTP status code.", ["code"]);
        ok = requests.WithLabels("200");
        requests.WithLabels("500");
        failed = requests.WithLabels("503");
    }

    public async ValueTask HandleAsync(HttpContext context)
    {
        inFlight.Inc();
        try
        {
            int unflushed = 0;
            await reader.ReadAsync(text => CollectAsync(context, text), async family =>
            {
                family.WriteTo(context.Response.BodyWriter);
                if ((unflushed += family.Length) < FlushBytes)
                    return;
                unflushed = 0;
                await context.Response.BodyWriter.FlushAsync(context.RequestAborted);
            });
            await context.Response.BodyWriter.FlushAsync(context.RequestAborted);
            (context.Response.StatusCode == StatusCodes.Status200OK ? ok : failed).Inc();
        }
        finally
        {
            inFlight.Dec();
        }
    }

    private async Task CollectAsync(HttpContext context, Stream text)
    {
        Stream body = context.Response.Body;
        context.Response.Body = text;
        try
        {
            await server.Invoke(context);
        }
        finally
        {
            context.Response.Body = body;
        }
    }
}
