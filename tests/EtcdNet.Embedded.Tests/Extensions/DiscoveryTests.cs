using EtcdNet.Client;
using EtcdNet.Protocol.Etcdserverpb;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace EtcdNet.Embedded.Tests.Extensions;

/// <summary>The callers' handler returns the URL that it was given, so nothing is dialed.</summary>
public sealed class DiscoveryTests : HostTests
{
    [Fact]
    public async Task Calls_follow_the_registrations_and_outlast_an_outage()
    {
        using HttpClient http = await StartCallerAsync();
        Assert.Equal("http://orders/x", await http.GetStringAsync("http://orders/x"));

        IHost first = await RegisterAsync("http://a.test:1");
        await RegisterAsync("http://b.test:2");
        await Etcd.PutAsync("services/orders/junk", "no url");
        await Etcd.PutAsync("services/orders-old/1", "http://old.test:3");
        await UntilAsync(async () => await TargetsAsync(http, "http://orders") == "http://a.test:1/ http://b.test:2/");

        await first.StopAsync();
        Assert.DoesNotContain(
            await Etcd.ListAsync("services/").ToListAsync(), static entry => entry.Value == "http://a.test:1");
        await UntilAsync(async () => await TargetsAsync(http, "http://orders") == "http://b.test:2/");

        await KillAsync();
        Assert.Equal("http://b.test:2/", await TargetsAsync(http, "http://orders"));
        Assert.Equal("http://old.test:3/", await TargetsAsync(http, "http://orders-old"));
        await RestartAsync();
    }

    [Fact]
    public async Task A_first_call_during_an_outage_finds_its_service()
    {
        await Etcd.PutAsync("services/orders/1", "http://a.test:1");
        using HttpClient http = await StartCallerAsync();
        await KillAsync();
        Assert.Equal("http://a.test:1/", await TargetsAsync(http, "http://orders"));
        await RestartAsync();
    }

    [Fact]
    public async Task A_call_gets_only_the_scheme_that_it_asks_for()
    {
        await Etcd.PutAsync("services/Plain/1", "http://a.test:1");
        await Etcd.PutAsync("services/both/1", "http://a.test:1");
        await Etcd.PutAsync("services/both/2", "https://b.test:2");
        using HttpClient http = await StartCallerAsync();
        Assert.Equal("https://plain/", await TargetsAsync(http, "https://plain"));
        Assert.Equal("http://a.test:1/", await TargetsAsync(http, "https+http://plain"));
        Assert.Equal("https://b.test:2/", await TargetsAsync(http, "https+http://both"));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_registration_returns_after_a_revocation_or_a_deletion(bool revokes)
    {
        await RegisterAsync("http://a.test:1", TimeSpan.FromSeconds(revokes ? 3 : 600));
        Entry before = await Etcd.WatchAsync("services/orders/", fromRevision: 1)
            .Select(static change => change.Entry).FirstAsync().AsTask().WaitAsync(TimeSpan.FromMinutes(1));
        if (revokes)
            await new Lease.LeaseClient(Etcd.Calls).LeaseRevokeAsync(new() { ID = before.Lease });
        else
            await Etcd.DeleteAsync(before.Key);
        await UntilAsync(async () => await Etcd.ListAsync("services/orders/")
            .AnyAsync(entry => entry.Value == before.Value && entry.Lease != before.Lease));
    }

    [Theory]
    [InlineData("a/b", "http://a.test", "name")]
    [InlineData("orders", "a.test:80", "url")]
    [InlineData("orders", "http://0.0.0.0:80", "url")]
    [InlineData("orders", "http://*:80", "url")]
    [InlineData("orders", "http://a.test:0", "url")]
    public void A_registration_that_nobody_could_call_is_refused(string name, string url, string parameter) =>
        Assert.Throws<ArgumentException>(parameter, () => new ServiceCollection().AddEtcdRegistration(name, url));

    private static async Task<string> TargetsAsync(HttpClient http, string url)
    {
        var targets = new SortedSet<string>(StringComparer.Ordinal);
        for (int i = 0; i < 4; i++)
            targets.Add(await http.GetStringAsync(url));
        return string.Join(' ', targets);
    }

    private Task<IHost> RegisterAsync(string url, TimeSpan? ttl = null) =>
        StartHostAsync(builder => builder.Services.AddEtcdRegistration("orders", url, ttl));

    private async Task<HttpClient> StartCallerAsync()
    {
        IHost host = await StartHostAsync(static builder => builder.Services
            .ConfigureHttpClientDefaults(
                static http => http.AddServiceDiscovery().ConfigurePrimaryHttpMessageHandler(static () => new Echo()))
            .AddEtcdServiceEndpointProvider());
        return host.Services.GetRequiredService<IHttpClientFactory>().CreateClient();
    }

    private sealed class Echo : HttpMessageHandler
    {
        protected override Task<HttpResponseMessage> SendAsync(
            HttpRequestMessage request, CancellationToken cancellationToken) =>
            Task.FromResult(new HttpResponseMessage { Content = new StringContent($"{request.RequestUri}") });
    }
}
