using System.Text;
using EtcdNet.Api;
using EtcdNet.Api.Http;
using EtcdNet.Api.Monitoring;
using EtcdNet.Api.WebConsole;
using EtcdNet.Core.Metrics;
using EtcdNet.Core.Serving;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Prometheus;
using Serilog.Core;

namespace EtcdNet.Host.Tests.Http;

/// <summary>The routes, headers and access rules of the web console.</summary>
public sealed class ConsoleEndpointTests
{
    private const string Api = "/console/api/kv/range";

    // The endpoint under test has no methods, so the gateway responds to an accepted API request with this error.
    private const string GatewayNotFound = """{"code":5,"message":"Not Found"}""";

    private HttpEndpoints _endpoints = Create();

    [Fact]
    public async Task The_page_has_strict_headers_and_is_revalidated()
    {
        Reply page = await SendAsync("GET", "/console/", ("Origin", "http://other.example"));

        Assert.Equal(200, page.Status);
        Assert.Contains("<html", page.Body, StringComparison.Ordinal);
        Assert.Equal("text/html; charset=utf-8", page.Header("Content-Type"));
        Assert.StartsWith("default-src 'none';", page.Header("Content-Security-Policy"), StringComparison.Ordinal);
        Assert.Equal("nosniff", page.Header("X-Content-Type-Options"));
        Assert.Equal("no-referrer", page.Header("Referrer-Policy"));
        Assert.Equal("same-origin", page.Header("Cross-Origin-Resource-Policy"));
        Assert.Equal("no-cache", page.Header("Cache-Control"));
        Assert.Empty(page.Header("Access-Control-Allow-Origin"));

        Reply head = await SendAsync("HEAD", "/console/");
        Assert.Equal((200, ""), (head.Status, head.Body));
        Assert.Equal(page.Header("Content-Length"), head.Header("Content-Length"));
        Reply unchanged = await SendAsync("GET", "/console/", ("If-None-Match", page.Header("ETag")));
        Assert.Equal((304, ""), (unchanged.Status, unchanged.Body));
        Assert.Equal(200, (await SendAsync("GET", "/console/", ("If-None-Match", "\"old\""))).Status);
    }

    [Fact]
    public async Task Every_embedded_file_is_served()
    {
        string[] files = typeof(ConsoleEndpoint).Assembly.GetManifestResourceNames();
        Assert.Contains(files, static file => file.EndsWith(".js", StringComparison.Ordinal));
        foreach (string file in files)
            Assert.Equal((file, 200), (file, (await SendAsync("GET", "/" + file.Replace('\\', '/'))).Status));
    }

    [Theory]
    [InlineData("GET", "/", "text/html,*/*;q=0.8", 302)]
    [InlineData("HEAD", "/", "text/html", 302)]
    [InlineData("GET", "/", "*/*", 404)]
    [InlineData("POST", "/", "text/html", 404)]
    [InlineData("GET", "/other", "text/html", 404)]
    [InlineData("GET", "/console", "*/*", 302)]
    [InlineData("GET", "/consoles", "*/*", 404)]
    [InlineData("GET", "/console/missing.js", "*/*", 404)]
    [InlineData("POST", "/console/", "*/*", 405)]
    public async Task Only_the_root_and_the_console_redirect(string method, string path, string accept, int status)
    {
        Reply reply = await SendAsync(method, path, ("Accept", accept));
        Assert.Equal((status, status == 302 ? "/console/" : ""), (reply.Status, reply.Header("Location")));
    }

    [Theory]
    [InlineData("POST", "1", "", 404)]
    [InlineData("POST", "1", "same-origin", 404)]
    [InlineData("POST", "", "same-origin", 403)]
    [InlineData("POST", "1", "same-site", 403)]
    [InlineData("POST", "1", "cross-site", 403)]
    [InlineData("POST", "1", "none", 403)]
    [InlineData("GET", "1", "same-origin", 405)]
    [InlineData("PUT", "1", "same-origin", 405)]
    [InlineData("OPTIONS", "", "cross-site", 403)]
    public async Task The_api_accepts_only_marked_posts_from_its_origin(
        string method, string marker, string site, int status)
    {
        Reply reply = await SendAsync(
            method, Api, (ConsoleEndpoint.RequiredHeader, marker), ("Sec-Fetch-Site", site));

        Assert.Equal((status, status == 404), (reply.Status, reply.Body == GatewayNotFound));
        Assert.True(status == 403 || reply.Header("Cache-Control") == "no-store");
        Assert.Empty(reply.Header("Access-Control-Allow-Origin"));
    }

    [Fact]
    public async Task The_host_whitelist_applies()
    {
        _endpoints = Create(whitelist: "node1.example");
        Assert.Equal(421, (await SendAsync("GET", "/console/", ("Host", "localhost"))).Status);
        Assert.Equal(200, (await SendAsync("GET", "/console/", ("Host", "node1.example"))).Status);
    }

    private static HttpEndpoints Create(string whitelist = "*")
    {
        var registry = new CollectorRegistry();
        var endpoints = new HttpEndpoints(
            new AccessControl(new HashSet<string> { "*" }, new HashSet<string> { whitelist }), registry,
            new ServerMetrics(registry.Factory()), new HealthyProbe(), static () => new(null, null), Logger.None);
        endpoints.Add(new ConsoleEndpoint([], new(), Logger.None));
        return endpoints;
    }

    private async Task<Reply> SendAsync(string method, string path, params (string Name, string Value)[] headers)
    {
        var context = new DefaultHttpContext();
        using var body = new MemoryStream();
        context.Features.Set<IHttpResponseBodyFeature>(new StreamResponseBodyFeature(body));
        context.Request.Method = method;
        context.Request.Path = path;
        foreach ((string name, string value) in headers)
            context.Request.Headers[name] = value;
        await _endpoints.HandleClientAsync(context);
        await context.Response.BodyWriter.FlushAsync();
        string text = Encoding.UTF8.GetString(body.ToArray());
        return new Reply(context.Response.StatusCode, context.Response.Headers, text);
    }

    private sealed record Reply(int Status, IHeaderDictionary Headers, string Body)
    {
        public string Header(string name) => Headers[name].ToString();
    }

    private sealed class HealthyProbe : IHealthProbe
    {
        public IReadOnlyCollection<string> Alarms => [];

        public ServingState State => ServingState.None;

        public ValueTask ReadSerializableAsync(CancellationToken cancellation) => ValueTask.CompletedTask;

        public ValueTask ReadLinearizableAsync(CancellationToken cancellation) => ValueTask.CompletedTask;
    }
}
