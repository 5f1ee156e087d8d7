using System.Text;
using EtcdNet.Api.Http;
using EtcdNet.Core.Logging;
using EtcdNet.Observability;
using EtcdNet.Testing;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Serilog.Core;
using Serilog.Events;

namespace EtcdNet.Host.Tests.Http;

/// <summary>Tests which requests count as a browser's, and which of those are rejected.</summary>
public sealed class AccessControlTests
{
    private const string Chrome = "User-Agent: Mozilla/5.0 (X11) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0";
    private const string Disguised = "User-Agent: curl/8|Accept-Language: *|Accept-Encoding: gzip, deflate";
    private const string Page = "Origin: http://page.test", Renamed = "Host: page.test:2379";
    private const string Link = "Sec-Fetch-Site: cross-site|Sec-Fetch-Mode: navigate|Sec-Fetch-Dest: document";

    private static readonly string[] s_programs =
    [
        "User-Agent: curl/8.14.1",
        "User-Agent: Go-http-client/1.1|Accept-Encoding: gzip|" + Page,
        "Upgrade: websocket|Sec-WebSocket-Version: 13|" + Page,
        "User-Agent: python-requests/2.32|Accept-Encoding: gzip, deflate|Referer: http://page.test/",
        "User-Agent: node|Accept-Language: *|Sec-Fetch-Mode: cors|Accept-Encoding: gzip, deflate",
        "User-Agent: node|Accept-Language: *|Sec-Fetch-Mode: websocket|" + Page,
        "User-Agent: Deno/2.1|Accept-Language: *|Accept-Encoding: gzip, br",
        "User-Agent: Mozilla/5.0 (Windows NT 10.0; Microsoft Windows 10.0.19045; en-US) PowerShell/7.4.0",
        "User-Agent: Mozilla/5.0 (Windows NT; Windows NT 10.0; en-US) WindowsPowerShell/5.1.19041",
        "User-Agent: Mozilla/5.0+(compatible; UptimeRobot/2.0)|Accept: text/html",
        "User-Agent: kube-probe/1.34",
    ];

    [Theory]
    [InlineData("POST /v3/kv/put", $"{Chrome}|{Page}", "--cors")]
    [InlineData("POST /v3/kv/put", $"{Chrome}|Origin: null", "--cors")]
    [InlineData("POST /v3/kv/put", $"{Chrome}|Origin: http://127.0.0.1:8080|Sec-Fetch-Site: same-site", "--cors")]
    [InlineData("POST /v3/kv/put", $"{Disguised}|{Page}", "--cors")]
    [InlineData("OPTIONS /v3/kv/put", $"{Chrome}|{Page}", "--cors")]
    [InlineData("GET /v3/watch", $"{Chrome}|{Page}|Upgrade: websocket", "--cors")]
    [InlineData("GET /health", $"{Chrome}|{Page}", "--cors")]
    [InlineData("POST /v2/keys/k", $"{Page}|{Link}", "--cors")]
    [InlineData("GET /v2/keys/k", Link, "--cors")]
    [InlineData("GET /v2/keys/k", $"{Chrome}|Referer: http://page.test/a", "--cors")]
    [InlineData("GET /metrics", "Sec-Fetch-Site: cross-site|Sec-Fetch-Mode: no-cors", "--cors")]
    [InlineData("GET /metrics", "Sec-Fetch-Site: cross-site|Sec-Fetch-Mode: navigate|Sec-Fetch-Dest: iframe", "--cors")]
    [InlineData("GET /v2/keys/k", $"{Chrome}|{Renamed}", "--host-whitelist")]
    [InlineData("GET /v2/keys/k", $"{Disguised}|{Renamed}", "--host-whitelist")]
    [InlineData("GET /v2/keys/k", $"Accept-Language: |Accept-Encoding: identity|{Renamed}", "--host-whitelist")]
    [InlineData("POST /v3/kv/put", $"{Disguised}|{Renamed}|{Page}:2379", "--host-whitelist")]
    [InlineData("GET /version", $"{Chrome}|Host: 127.0.0.1.page.test", "--host-whitelist")]
    [InlineData("GET /version", $"{Chrome}|Host: localhost.page.test", "--host-whitelist")]
    [InlineData("GET /version", $"{Chrome}|Host: xn--.test", "--host-whitelist")]
    public void A_page_is_rejected_until_the_named_setting_allows_it(string line, string headers, string setting)
    {
        Assert.Contains(setting, Rejection(Create().TryRespond, line, headers), StringComparison.Ordinal);
        AccessControl open = setting == "--cors" ? Create(origins: ["*"]) : Create(hosts: ["*"]);
        Assert.Null(Rejection(open.TryRespond, line, headers));
        Assert.NotNull(Rejection(AccessControl.ForPeers(Logger.None), line, headers));
    }

    [Theory]
    [InlineData("POST /v3/kv/put", $"{Chrome}|Origin: http://127.0.0.1:2379")]
    [InlineData("POST /v3/kv/put", $"{Chrome}|Host: [::1]:2379|Origin: http://[::1]:2379")]
    [InlineData("POST /v3/kv/put", $"{Chrome}|Host: LocalHost|Origin: http://localhost")]
    [InlineData("POST /v3/kv/put", $"{Chrome}|Host: own.test|Origin: https://own.test")]
    [InlineData("POST /v3/kv/put", "Origin: https://proxy.test|Sec-Fetch-Site: same-origin")]
    [InlineData("GET /v2/keys/k", "Sec-Fetch-Site: none|Sec-Fetch-Mode: navigate")]
    [InlineData("GET /", Link)]
    [InlineData("GET /metrics", $"{Chrome}|Referer: http://page.test/|Accept: text/html")]
    [InlineData("GET /readyz", $"{Chrome}|{Renamed}")]
    [InlineData("GET /version", $"{Disguised}|{Renamed}")]
    [InlineData("POST /v3/kv/put", $"{Disguised}|{Renamed}")]
    public void Own_pages_links_and_lookalike_programs_are_accepted(string line, string headers) =>
        Assert.Null(Rejection(Create().TryRespond, line, headers));

    [Fact]
    public void Programs_are_accepted_under_any_name_and_browsers_under_no_foreign_one()
    {
        var random = new Random(TestSeed.Next());
        AccessControl access = Create();
        Func<HttpContext, bool>[] checks =
            [access.TryRespond, access.TryRejectForConsole, AccessControl.ForPeers(Logger.None)];
        for (int i = 0; i < 1000; i++)
        {
            string line = Pick("GET ", "POST ", "PUT ") + Pick("/v2/keys/k", "/v3/watch", "/metrics", "/console/api/a");
            string proxy = $"Host: {Pick("", "localhost.", "own.test.", "10.0.0.1.")}h{random.Next()}.test:2379|"
                + Pick("X-Forwarded-For: 10.0.0.1", "X-Forwarded-Host: localhost", "Via: 1.1 proxy");
            string program = Pick(s_programs), browser = Pick(Chrome, $"{Disguised}|{Page}", Link);
            Assert.All(checks, check => Assert.Null(Rejection(check, line, $"{program}|{proxy}")));
            Assert.All(checks, check => Assert.NotNull(Rejection(check, line, $"{browser}|{proxy}")));
        }

        string Pick(params string[] choices) => choices[random.Next(choices.Length)];
    }

    [Fact]
    public void The_console_behind_a_proxy_that_changes_the_host_needs_its_origin_listed()
    {
        const string Call = "POST /console/api/kv/range";
        Assert.Contains("--cors", Rejection(Create().TryRejectForConsole, Call, $"{Chrome}|{Page}"));
        AccessControl listed = Create(origins: ["http://page.test"]);
        Assert.Null(Rejection(listed.TryRejectForConsole, Call, $"{Chrome}|{Page}"));
        Assert.NotNull(Rejection(listed.TryRejectForConsole, Call, $"{Page}|Sec-Fetch-Site: cross-site"));
    }

    [Fact]
    public void A_whitelist_does_not_affect_programs_that_read_metrics()
    {
        RequestDelegate handler = Create(hosts: ["listed.test"]).ForMonitoring(static _ => Task.CompletedTask);
        Assert.Null(Rejection(Check, "GET /metrics", $"User-Agent: Prometheus/3.5.0|{Renamed}"));
        Assert.Null(Rejection(Check, "GET /metrics", $"{Chrome}|Host: listed.test"));
        Assert.NotNull(Rejection(Check, "GET /metrics", $"{Chrome}|{Renamed}"));

        bool Check(HttpContext context) => handler(context).IsCompleted && context.Response.StatusCode != 200;
    }

    [Fact]
    public void Rejections_are_logged_at_a_bounded_rate_and_length()
    {
        using var log = new StringWriter();
        var access = new AccessControl(
            new HashSet<string>(), new HashSet<string>(), log: ServerLog.ToWriter(log, LogEventLevel.Debug).Logger);
        for (int i = 0; i < 500; i++)
            Assert.NotNull(Rejection(access.TryRespond, "POST /", $"{Chrome}|{Page}{i}{new string('x', 5000)}"));
        string[] lines = log.ToString().Split('\n', StringSplitOptions.RemoveEmptyEntries);
        Assert.InRange(lines.Length, 1, 2 * LogThrottle.DefaultLines);
        Assert.All(lines, static line => Assert.Matches("^.{0,400}page.test.{0,400}--cors", line));
    }

    private static AccessControl Create(HashSet<string>? origins = null, HashSet<string>? hosts = null) =>
        new(origins ?? [], hosts ?? [], static host => host == "own.test");

    /// <summary>Returns the body of a 403 response, or null if the request is accepted.</summary>
    private static string? Rejection(Func<HttpContext, bool> check, string line, string headers)
    {
        var context = new DefaultHttpContext();
        using var body = new MemoryStream();
        context.Features.Set<IHttpResponseBodyFeature>(new StreamResponseBodyFeature(body));
        (context.Request.Method, context.Request.Path) = (line.Split(' ')[0], line.Split(' ')[1]);
        foreach (string[] header in $"Host: 127.0.0.1:2379|{headers}".Split('|').Select(static h => h.Split(": ", 2)))
            context.Request.Headers[header[0]] = header[1];
        if (!check(context) || context.Response.StatusCode == StatusCodes.Status200OK)
            return null;
        Assert.Equal(StatusCodes.Status403Forbidden, context.Response.StatusCode);
        Assert.Empty(context.Response.Headers.AccessControlAllowOrigin.ToString());
        context.Response.BodyWriter.Complete();
        return Encoding.UTF8.GetString(body.ToArray());
    }
}
