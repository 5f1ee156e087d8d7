using System.Net;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Processes;
using Microsoft.Playwright;
using static Microsoft.Playwright.Assertions;

namespace EtcdNet.Conformance.WebConsole;

/// <summary>Calls a member from the pages of other sites in Chromium.</summary>
[Collection(ConsoleFixture.Name)]
public sealed class OtherSiteTests(ConsoleFixture console) : IAsyncLifetime
{
    private const string Calls = """
        async member => {
          const done = [];
          const attempt = (name, call) => call.then(ok => ok && done.push(name), () => {});
          const post = (path, body, more) => fetch(member + path, { method: 'POST', body, ...more });
          await attempt('range', post('/v3/kv/range', '{"key":"aw=="}').then(reply => reply.ok));
          await attempt('v2', fetch(member + '/v2/keys/').then(reply => reply.ok));
          await attempt('socket', new Promise((resolve, reject) => Object.assign(
            new WebSocket(member.replace('http', 'ws') + '/v3/watch'), { onopen: resolve, onerror: reject })));
          await attempt('console',
            post('/console/api/kv/range', '{"key":"aw=="}', { headers: { 'X-EtcdNet-Console': '1' } })
              .then(reply => reply.ok));
          await post('/v3/kv/put', '{"key":"aw==","value":"dg=="}', { mode: 'no-cors' });
          await post('/v2/keys/form', new URLSearchParams({ value: 'v' }), { mode: 'no-cors' });
          return done.join(' ');
        }
        """;

    private readonly HttpClient _http = new();
    private IPage _page = null!;

    public async ValueTask InitializeAsync() => _page = await console.NewPageAsync();

    public async ValueTask DisposeAsync()
    {
        await _page.CloseAsync();
        _http.Dispose();
    }

    // Chromium sends Sec-Fetch-Site to 127.0.0.1, but not to a name without TLS.
    [Theory]
    [InlineData("127.0.0.1", "--cors=", "")]
    [InlineData("member.test", "--cors=", "")]
    [InlineData("127.0.0.1", "--cors=*", "range v2 socket write form")]
    public async Task A_page_of_another_origin_needs_cors(string host, string flag, string allowed)
    {
        await using ServerProcess server = await StartAsync(flag);
        await OpenSiteAsync(server);
        Assert.Equal(allowed, await CallAsync(server, host));
        if (allowed == "")
            await LogsAsync(server, "--cors");
    }

    [Theory]
    [InlineData("page.test", "--host-whitelist=", "")]
    [InlineData("page.test", "--host-whitelist=*", "range v2 socket console write form")]
    [InlineData("member.test", "--host-whitelist=", "range v2 socket console write form")]
    public async Task A_page_whose_name_resolves_to_the_member_needs_the_whitelist(
        string host, string flag, string allowed)
    {
        await using ServerProcess server = await StartAsync(flag);
        await _page.GotoAsync($"{UrlOf(server, host)}/health");
        Assert.Equal(allowed, await CallAsync(server, host));
        if (allowed == "")
            await LogsAsync(server, "--host-whitelist");
    }

    [Fact]
    public async Task Links_lead_to_the_console_and_the_metrics_but_not_to_v2_or_the_peer_port()
    {
        int metrics = FreePorts.Take(1)[0];
        await using ServerProcess server = await StartAsync($"--listen-metrics-urls=http://127.0.0.1:{metrics}");
        foreach (string host in (string[])["127.0.0.1", "member.test"])
        {
            await OpenSiteAsync(server);
            await _page.EvaluateAsync("url => { location = url; }", UrlOf(server, host));
            await Expect(_page.GetByRole(AriaRole.Main)).ToContainTextAsync(server.Name);
            Assert.Equal(200, await FollowAsync(server, $"http://{host}:{metrics}/metrics"));
            Assert.Equal(403, await FollowAsync(server, $"{UrlOf(server, host)}/v2/keys/"));
            Assert.Equal(403, await FollowAsync(server, $"http://{host}:{new Uri(server.PeerUrl).Port}/members"));
        }
        Assert.Equal(403, await FollowAsync(server, $"http://page.test:{metrics}/metrics"));
        Assert.Equal(HttpStatusCode.OK, (await _http.GetAsync($"{server.PeerUrl}/version")).StatusCode);
    }

    [Fact]
    public async Task The_names_of_the_certificate_are_accepted()
    {
        using var authority = new TestCertificates();
        var (certificate, key) = authority.Issue("server", new() { Names = ["127.0.0.1", "*.members.test"] });
        await using var server = ServerProcess.Create(
            ServerTarget.EtcdNet, ServerPlace.OnLoopback("default") with { ClientScheme = "https" }, null,
            $"--cert-file={certificate}", $"--key-file={key}");
        await server.StartAsync();
        Assert.Equal(403, (await _page.GotoAsync($"{UrlOf(server, "page.test")}/console/"))!.Status);
        await _page.GotoAsync(UrlOf(server, "a.members.test"));
        await Expect(_page.GetByRole(AriaRole.Main)).ToContainTextAsync(server.Name);
    }

    private static Task<ServerProcess> StartAsync(string flag) => ServerProcess.StartAsync(
        ServerTarget.EtcdNet, null, "--enable-v2", "--advertise-client-urls=http://member.test:2379", flag);

    private static string UrlOf(ServerProcess server, string host) =>
        $"{server.ClientUrl.Scheme}://{host}:{server.ClientUrl.Port}";

    private static Task LogsAsync(ServerProcess server, string setting) => Deadline.UntilAsync(
        () => Task.FromResult(server.Log.Split('\n').Any(line => line.Contains("rejected HTTP request")
            && line.Contains(setting))),
        ConsoleScenario.Limit);

    // Any local page of another origin will do. Chromium itself keeps public sites away from local addresses.
    private async Task OpenSiteAsync(ServerProcess server) =>
        await _page.GotoAsync($"{UrlOf(server, "page.test")}/health");

    private async Task<int> FollowAsync(ServerProcess server, string url)
    {
        await OpenSiteAsync(server);
        IResponse response =
            await _page.RunAndWaitForResponseAsync(() => _page.EvaluateAsync("url => { location = url; }", url), url);
        await _page.WaitForURLAsync(url);
        return response.Status;
    }

    /// <summary>Returns the names of the calls that succeeded.</summary>
    private async Task<string> CallAsync(ServerProcess server, string host)
    {
        string done = await _page.EvaluateAsync<string>(Calls, UrlOf(server, host));
        using var range = new StringContent("""{"key":"aw=="}""");
        using HttpResponseMessage stored = await _http.PostAsync(new Uri(server.ClientUrl, "/v3/kv/range"), range);
        if ((await stored.EnsureSuccessStatusCode().Content.ReadAsStringAsync()).Contains("dg=="))
            done += " write";
        if ((await _http.GetStringAsync(new Uri(server.ClientUrl, "/v2/keys/"))).Contains("/form"))
            done += " form";
        return done;
    }
}
