using System.Net;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Options;
using EtcdNet.Hosting;
using EtcdNet.Observability;
using EtcdNet.Platform;
using EtcdNet.Tls;
using Serilog.Core;
using Serilog.Events;

namespace EtcdNet.Host.Tests.Discovery;

/// <summary>Tests discovery of the initial cluster through DNS.</summary>
public sealed class DnsDiscoveryTests : IDisposable
{
    private const string Plain = "_etcd-server._tcp.example.test";
    private const string Secure = "_etcd-server-ssl._tcp.example.test";

    private readonly MockNameServer _dns = new();
    private readonly StringWriter _lines = new();

    public void Dispose()
    {
        _dns.Dispose();
        _lines.Dispose();
    }

    [Theory]
    [InlineData("me", "0=http://m1.example.test:2380,me=http://m2.example.test:2380")]
    [InlineData("0", "0=http://m2.example.test:2380,1=http://m1.example.test:2380")]
    public async Task Other_members_are_numbered_and_this_one_is_known_by_its_address(string name, string expected)
    {
        _dns.AddService(Plain, "m1.example.test", 2380);
        _dns.AddService(Plain, "m2.example.test", 2380);
        Assert.Equal(expected, await FindAsync("http://127.0.0.2:2380", "--name", name));
    }

    [Fact]
    public async Task Secure_records_and_the_suffix_of_the_service_count()
    {
        _dns.AddService("_etcd-server-ssl-blue._tcp.example.test", "m1.example.test", 2380);
        _dns.AddService("_etcd-server-blue._tcp.example.test", "m2.example.test", 2380);
        Assert.Equal(
            "0=https://m1.example.test:2380,me=http://m2.example.test:2380",
            await FindAsync("http://M2.example.test:2380", "--discovery-srv-name", "blue"));
    }

    [Theory]
    [InlineData(Secure, ".", null)]
    [InlineData(Plain, "m1.example.test", null)]
    [InlineData(Plain, "gone.example.test", "the host cannot be resolved")]
    [InlineData(Plain, "a,b=c.wildcard.test", "the host cannot be resolved")]
    [InlineData(Secure, "m1.example.test", "has scheme mismatch with expected peer http://127.0.0.1:2380")]
    public async Task An_unusable_or_repeated_record_adds_no_member(string service, string target, string? warning)
    {
        _dns.AddService(Plain, "m1.example.test", 2380);
        _dns.AddService(service, target, 2380);
        Assert.Equal("me=http://m1.example.test:2380", await FindAsync("http://127.0.0.1:2380"));
        Assert.Equal(warning is not null, _lines.ToString().Contains(warning ?? "warn", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("_etcd-server._tcp.other.test", "m1.example.test", "no SRV records")]
    [InlineData(Plain, "m1.example.test", "cannot find local etcd member \"me\"")]
    [InlineData(Plain, "gone.example.test", "ignoring http://gone.example.test:2380")]
    public async Task Discovery_fails_without_a_record_for_this_member(string service, string target, string text)
    {
        _dns.AddService(service, target, 2380);
        var error = await Assert.ThrowsAsync<ConfigurationException>(() => FindAsync("http://127.0.0.7:2380"));
        Assert.Contains(text, error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_failure_of_the_name_server_is_reported()
    {
        _dns.Alter = static response => [.. response[..3], 0x85, .. response[4..]];
        var error = await Assert.ThrowsAsync<ConfigurationException>(() => FindAsync("http://127.0.0.1:2380"));
        Assert.Contains($"lookup {Plain}.: Refused", error.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(false, "example.test")]
    [InlineData(true, null)]
    public void Without_a_ca_file_discovered_peers_must_prove_the_domain(bool hasCaFile, string? serverName)
    {
        using var ca = new Testing.Certificates.TestCertificates();
        (string certificate, string key) = ca.Issue("member");
        string[] flags =
        [
            "--discovery-srv", "example.test.", "--peer-trusted-ca-file", hasCaFile ? ca.Authority : "",
            "--listen-peer-urls=https://127.0.0.1:1", "--peer-cert-file", certificate, "--peer-key-file", key,
        ];
        MemberTls tls = MemberTls.Load(Starter.Run(flags).Options, TimeProvider.System, Logger.None);
        Assert.Null(tls.ForPeer().TargetHost);
        tls.RequireDiscoveryDomain();
        Assert.Equal(serverName, tls.ForPeer().TargetHost);
    }

    [Fact]
    public void Two_ways_to_find_the_members_are_one_too_many()
    {
        Starter start = Starter.Run("--discovery-srv", "example.test", "--initial-cluster", "default=http://localhost:2380");
        Assert.Equal(1, start.Result.ExitCode);
        Assert.Contains("multiple discovery or bootstrap flags are set", start.Error, StringComparison.Ordinal);
    }

    private static Task<IPAddress[]> ResolveAsync(string host, CancellationToken _) => Task.FromResult<IPAddress[]>(
        host switch
        {
            "m1.example.test." or "a,b=c.wildcard.test." => [IPAddress.Parse("127.0.0.1")],
            "m2.example.test." => [IPAddress.Parse("127.0.0.2")],
            // A search domain with a wildcard record would match this relative name.
            "gone.example.test" => [IPAddress.Parse("127.0.0.9")],
            _ => IPAddress.TryParse(host, out IPAddress? address) ? [address] : [],
        });

    private async Task<string> FindAsync(string advertised, params string[] flags)
    {
        string[] common = ["--name=me", "--discovery-srv=example.test", "--initial-advertise-peer-urls", advertised];
        using ServerLog log = ServerLog.ToWriter(_lines, LogEventLevel.Information);
        var discovery = new DnsDiscovery(_dns.Lookup, ResolveAsync, log.Logger);
        EtcdOptions options = Starter.Run([.. common, .. flags]).Options;
        return (await discovery.FindAsync(options, CancellationToken.None)).ToString();
    }
}
