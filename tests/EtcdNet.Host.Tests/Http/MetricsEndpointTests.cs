using System.Diagnostics;
using System.IO.Compression;
using System.Text;
using EtcdNet.Api.Monitoring;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Prometheus;

namespace EtcdNet.Host.Tests.Http;

public sealed class MetricsEndpointTests
{
    private const string InFlight = "promhttp_metric_handler_requests_in_flight";

    private readonly TestBudget _memory = new();
    private readonly CollectorRegistry _registry = new();
    private readonly MetricsEndpoint _endpoint;
    private int _renderings;

    public MetricsEndpointTests()
    {
        _registry.AddBeforeCollectCallback(() => Interlocked.Increment(ref _renderings));
        _endpoint = new MetricsEndpoint(_registry, _memory.Time);
    }

    [Theory]
    [InlineData("gzip", true)]
    [InlineData("zstd, GZIP;q=0.5", true)]
    [InlineData("gzip;q=0", false)]
    [InlineData("identity", false)]
    [InlineData(null, false)]
    public async Task Metrics_are_compressed_on_request(string? accepted, bool isCompressed) =>
        Assert.Contains($"\n{InFlight} 1\n", await ScrapeAsync(accepted, isCompressed), StringComparison.Ordinal);

    [Fact]
    public async Task Unread_scrapes_share_a_few_renderings_and_do_not_stop_monitoring()
    {
        _memory.Fill();
        StalledClient[] clients = [.. Enumerable.Range(0, 100).Select(static _ => new StalledClient())];
        Task[] scrapes = [.. clients.Select(StallAsync)];
        Assert.Contains(InFlight, await ScrapeAsync("gzip", isCompressed: true), StringComparison.Ordinal);
        Assert.Equal(MetricsEndpoint.RenderingsMax, _renderings);

        _memory.Time.Advance(MetricsEndpoint.SharedAgeMax);
        Assert.InRange(Exposition.Parse(await ScrapeAsync(null, isCompressed: false)).Samples[InFlight], 100, 101);
        await scrapes[0].WaitAsync(TimeSpan.FromSeconds(60));
        Assert.Single(clients, static client => client.IsAborted);

        Array.ForEach(clients, static client => client.Abort());
        await Task.WhenAll(scrapes);
        _memory.Free();
        Assert.Equal(0, _memory.Budget.Reserved);
    }

    [Fact]
    public async Task The_middleware_collects_the_metrics()
    {
        string callers = "";
        _registry.AddBeforeCollectCallback(() => callers = new StackTrace().ToString());
        await ScrapeAsync(null, isCompressed: false);
        Assert.Contains(nameof(MetricServerMiddleware), callers, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("GET", "application/openmetrics-text;version=1.0.0", "")]
    [InlineData("GET", "*/*;q=;;", "?accept=application/openmetrics-text")]
    [InlineData("POST", "application/vnd.google.protobuf", "")]
    public async Task Every_request_gets_the_text_format(string method, string accept, string query)
    {
        using var body = new MemoryStream();
        var context = new DefaultHttpContext
        {
            Request = { Method = method, QueryString = new(query), Headers = { Accept = accept } },
            Response = { Body = body },
        };
        await _memory.RunAsync(context, () => _endpoint.HandleAsync(context).AsTask());
        Assert.Equal(
            (200, "text/plain; version=0.0.4; charset=utf-8"),
            (context.Response.StatusCode, context.Response.ContentType));
        Assert.EndsWith("{code=\"503\"} 0\n", Encoding.UTF8.GetString(body.ToArray()), StringComparison.Ordinal);
    }

    private Task StallAsync(StalledClient client)
    {
        var context = new DefaultHttpContext();
        context.Features.Set<IHttpRequestLifetimeFeature>(client);
        context.Features.Set<IHttpResponseBodyFeature>(client);
        return _memory.RunAsync(context, () => _endpoint.HandleAsync(context).AsTask());
    }

    private async Task<string> ScrapeAsync(string? accepted, bool isCompressed)
    {
        using var body = new MemoryStream();
        var context = new DefaultHttpContext { Response = { Body = body } };
        context.Request.Headers.AcceptEncoding = accepted;
        await _memory.RunAsync(context, () => _endpoint.HandleAsync(context).AsTask());
        Assert.Equal(isCompressed ? "gzip" : "", context.Response.Headers.ContentEncoding.ToString());
        body.Position = 0;
        using var text = new StreamReader(isCompressed ? new GZipStream(body, CompressionMode.Decompress) : body);
        return await text.ReadToEndAsync();
    }
}
