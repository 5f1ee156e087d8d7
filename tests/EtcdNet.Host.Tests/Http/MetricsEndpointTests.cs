using System.IO.Compression;
using EtcdNet.Hosting.Http;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Prometheus;

namespace EtcdNet.Host.Tests.Http;

public sealed class MetricsEndpointTests
{
    private const string InFlight = "promhttp_metric_handler_requests_in_flight";

    private readonly TestBudget _memory = new();
    private readonly MetricsEndpoint _endpoint;
    private int _renderings;

    public MetricsEndpointTests()
    {
        var registry = new CollectorRegistry();
        registry.AddBeforeCollectCallback(() => Interlocked.Increment(ref _renderings));
        _endpoint = new MetricsEndpoint(registry, _memory.Time);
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
