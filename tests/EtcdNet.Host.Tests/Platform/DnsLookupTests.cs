using System.Net;
using System.Net.Sockets;
using EtcdNet.Platform;
using EtcdNet.Testing;

namespace EtcdNet.Host.Tests.Platform;

/// <summary>resolv.conf and queries to a mock name server.</summary>
public sealed class DnsLookupTests : IDisposable
{
    private const string Service = "_s._tcp.example.test";

    private readonly MockNameServer _server = new();

    public void Dispose() => _server.Dispose();

    [Theory]
    [InlineData("", "host", "a.b", "a.b.")]
    [InlineData("", "host.corp.test", "a.b", "a.b. a.b.corp.test.")]
    [InlineData("search x y.", "host.corp.test", "a.b", "a.b. a.b.x. a.b.y.")]
    [InlineData("search x y\noptions ndots:2", "host", "a.b", "a.b.x. a.b.y. a.b.")]
    [InlineData("search x\noptions ndots:0", "host", "a", "a. a.x.")]
    [InlineData("search x\noptions ndots:5", "host", "a.b.", "a.b.")]
    [InlineData("search x y\ndomain z", "host", "a", "a.z. a.")]
    [InlineData("domain z\r\n\tsearch  x # y\r\n;search w", "host", "a", "a.x. a.")]
    [InlineData("nameserver 127.0.0.2\nsearch x\noptions edns0 ndots:2 timeout:1", "host", "a.b", "a.b.x. a.b.")]
    [InlineData("search .", "host.corp.test", "a", "a.")]
    public void Search_domains_and_ndots_decide_the_order(string file, string host, string name, string expected) =>
        Assert.Equal(expected.Split(' '), SearchDomains.Parse(file.Split('\n'), host).Candidates(name));

    [Fact]
    public void Any_file_gives_usable_settings()
    {
        string[] words =
        [
            "nameserver", "search", "domain", "options", "\n", "\n", "#", ".", "x", "::", "127.0.0.1", "ndots:-1",
            "ndots:", "timeout:0", "timeout:99999999999", "attempts:-4", "attempts:1:2",
        ];
        int seed = TestSeed.Next();
        var random = new Random(seed);
        for (int round = 0; round < 2000; round++)
        {
            string file = string.Join(' ', random.GetItems(words, random.Next(30)));
            var read = SearchDomains.Parse(file.Split('\n'), "host.");
            Assert.True(read.Candidates("a").Count(name => name == "a.") == 1, $"seed {seed}: {file}");
        }
    }

    [Fact]
    public async Task The_search_ends_at_the_first_name_with_records_which_are_sorted_by_priority()
    {
        _server.AddService(Service, "m2.example.test", 2, priority: 2);
        _server.AddService(Service, "xn--mller-kva.example.test", 1, priority: 1);
        var dns = new DnsLookup(Resolver(_server.Address), new(["other", "test", "last"], Dots: 5));
        Assert.Equal(
            [new ServiceRecord("xn--mller-kva.example.test", 1), new ServiceRecord("m2.example.test", 2)],
            await LookUpAsync(dns, "_s._tcp.example"));
        Assert.Equal(["_s._tcp.example.other", Service], _server.Queries);
    }

    [Fact]
    public async Task A_truncated_response_is_fetched_over_tcp()
    {
        for (int i = 0; i < 60; i++)
            _server.AddService(Service, $"member{i}.example.test", 2380);
        Assert.Equal(60, (await LookUpAsync(_server.Lookup)).Count);
    }

    [Fact]
    public async Task A_failing_server_is_skipped_and_named_if_no_other_responds()
    {
        using var failing = new MockNameServer();
        failing.Alter = static response => [.. response[..3], 0x82, .. response[4..]];
        _server.AddService(Service, "m.example.test", 1);
        Assert.Single(await LookUpAsync(new DnsLookup(Resolver(failing.Address, _server.Address), new([]))));
        var error = await Assert.ThrowsAsync<IOException>(() => LookUpAsync(failing.Lookup));
        Assert.Equal($"lookup {Service}.: ServerFailure", error.Message);
    }

    [Fact]
    public async Task A_silent_server_times_out_and_a_lookup_can_be_cancelled()
    {
        using var silent = new UdpClient(new IPEndPoint(IPAddress.Loopback, 0));
        var dns = new DnsLookup(Resolver((IPEndPoint)silent.Client.LocalEndPoint!), new([]));
        using var cancellation = new CancellationTokenSource();
        Task lookup = dns.ServicesAsync(Service, cancellation.Token);
        await silent.ReceiveAsync();
        await cancellation.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => lookup);

        Task<string[]> names = dns.NamesAsync(IPAddress.Loopback, CancellationToken.None);
        await Assert.ThrowsAsync<IOException>(() => LookUpAsync(dns));
        Assert.Empty(await names);
    }

    [Fact]
    public async Task An_invalid_name_is_an_error() =>
        await Assert.ThrowsAsync<IOException>(() => LookUpAsync(_server.Lookup, new string('a', 64)));

    [Fact]
    public async Task A_damaged_response_gives_records_or_an_error_and_never_hangs()
    {
        _server.AddService(Service, "m1.example.test", 1);
        _server.AddService(Service, "m2.example.test", 2);
        // The name in the question points at itself.
        _server.Alter = static response => [.. response[..12], 0xC0, 12, .. response[14..]];
        await Assert.ThrowsAsync<IOException>(() => LookUpAsync(_server.Lookup));
        _server.Alter = static response => response[..^5];
        await Assert.ThrowsAsync<IOException>(() => LookUpAsync(_server.Lookup));

        int seed = TestSeed.Next();
        var random = new Random(seed);
        _server.Alter = response =>
        {
            for (int i = random.Next(1, 6); i > 0; i--)
                response[random.Next(response.Length)] = (byte)random.Next(256);
            return response;
        };
        for (int round = 0; round < 300; round++)
        {
            Exception? error = await Record.ExceptionAsync(() => LookUpAsync(_server.Lookup));
            Assert.True(error is null or IOException, $"seed {seed} round {round}: {error}");
        }
    }

    [Theory]
    [InlineData("10.0.0.7", "7.0.0.10.in-addr.arpa")]
    [InlineData("2001:db8::567:89ab", "b.a.9.8.7.6.5.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.8.b.d.0.1.0.0.2.ip6.arpa")]
    public async Task All_names_of_an_address_are_returned(string address, string name)
    {
        _server.AddPointer(name, "first.other.test");
        _server.AddPointer(name, "second.example.test");
        var dns = new DnsLookup(Resolver(_server.Address), new(["unused"], Dots: 15));
        Assert.Equal(
            ["first.other.test", "second.example.test"],
            await dns.NamesAsync(IPAddress.Parse(address), CancellationToken.None));
        Assert.Equal([name], _server.Queries);
    }

    private static DnsResolver Resolver(params IPEndPoint[] servers) => new(new() { Servers = servers });

    private static Task<IReadOnlyList<ServiceRecord>> LookUpAsync(DnsLookup dns, string name = Service) =>
        dns.ServicesAsync(name, CancellationToken.None).WaitAsync(TimeSpan.FromSeconds(60));
}
