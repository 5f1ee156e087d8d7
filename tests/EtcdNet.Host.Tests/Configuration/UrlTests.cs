using System.Net;
using System.Net.Sockets;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Options;
using EtcdNet.Core.Options;
using EtcdNet.Hosting;
using EtcdNet.Observability;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.Testing;
using EtcdNet.Testing.Processes;
using EtcdNet.Tls;
using EtcdNet.Transport;
using Serilog.Core;
using Serilog.Events;

namespace EtcdNet.Host.Tests.Configuration;

/// <summary>Tests peer and client URLs, and how they identify the members of a new cluster.</summary>
public sealed class UrlTests
{
    [Theory]
    [InlineData("http://127.0.0.1:2379", "127.0.0.1", 2379, false, "http://127.0.0.1:2379")]
    [InlineData("https://[::1]:1", "::1", 1, true, "https://[::1]:1")]
    [InlineData(" http://localhost:80 ", "localhost", 80, false, "http://localhost:80")]
    [InlineData("HTTPS://Node-1.Example:2380", "Node-1.Example", 2380, true, "https://Node-1.Example:2380")]
    [InlineData("http://bücher:1", "bücher", 1, false, "http://b%C3%BCcher:1")]
    [InlineData("http://[fe80::1%25eth0]:1", "fe80::1%eth0", 1, false, "http://[fe80::1%25eth0]:1")]
    public void Urls_are_read_as_etcd_does(string text, string host, int port, bool tls, string written)
    {
        EtcdUrl url = Assert.Single(Parse(text));
        Assert.Equal((host, port, tls, written), (url.Host, url.Port, url.IsTls, url.ToString()));
    }

    [Theory]
    [InlineData("unix://localhost:12345", "localhost:12345", "unix://localhost:12345")]
    [InlineData("unixs:///run/etcd.sock", "/run/etcd.sock", "unixs:///run/etcd.sock")]
    [InlineData("UNIX:/run/etcd.sock", "/run/etcd.sock", "unix:/run/etcd.sock")]
    [InlineData("unix:///run/my%20etcd", "/run/my etcd", "unix:///run/my%20etcd")]
    [InlineData("unix:///run/my etcd?x", "/run/my etcd", "unix:///run/my%20etcd?x")]
    public void Unix_urls_name_a_socket(string text, string path, string written)
    {
        EtcdUrl url = Assert.Single(Parse(text));
        Assert.Equal((true, text.StartsWith("unixs", StringComparison.Ordinal), path, written), (url.IsUnix, url.IsTls, url.UnixPath, url.Text));
    }

    [Theory]
    [InlineData("", "URL scheme must be http, https, unix, or unixs: ")]
    [InlineData("localhost:2379", "URL scheme must be http, https, unix, or unixs: localhost:2379")]
    [InlineData("unix:sock", "URL scheme must be http, https, unix, or unixs: unix:sock")]
    [InlineData("http://a", "URL address does not have the form \"host:port\": http://a")]
    [InlineData("http://a:1/x", "URL must not contain a path: http://a:1/x")]
    [InlineData("http://a:1/", "URL must not contain a path: http://a:1/ (write http://a:1)")]
    [InlineData("http://[::1", "parse \"http://[::1\": missing ']' in host")]
    [InlineData("http://::1:2380", "parse \"http://::1:2380\": invalid port \"::1:2380\" after host; an IPv6 address needs brackets: [::1]:2380")]
    [InlineData("http://a:1:2", "parse \"http://a:1:2\": invalid port \":1:2\" after host")]
    [InlineData("http://[127.0.0.1]:1", "parse \"http://[127.0.0.1]:1\": invalid host: only an IPv6 address may be in brackets")]
    [InlineData("http://a:b", "parse \"http://a:b\": invalid port \":b\" after host")]
    [InlineData("http://a:99999", "parse \"http://a:99999\": port out of range \":99999\"")]
    [InlineData("http://a:1,ftp://b:2", "URL scheme must be http, https, unix, or unixs: ftp://b:2")]
    public void Wrong_urls_are_refused_with_what_to_write_instead(string text, string error) => Assert.Equal(error, EtcdUrl.TryParseList(text, out _));

    [Theory]
    [InlineData("http://127.0.0.1:1", true)]
    [InlineData("http://[::ffff:127.0.0.1]:1", true)]
    [InlineData("http://127.1:1", false)]
    [InlineData("http://127.0.0.01:1", false)]
    [InlineData("http://[::1%25lo]:1", false)]
    [InlineData("http://LOCALHOST:1", false)]
    public void Only_what_go_reads_as_an_address_can_be_listened_on(string url, bool isAddress)
    {
        Assert.Equal(isAddress, Parse(url)[0].Address is not null);
        Assert.Equal(isAddress ? 0 : 1, Starter.Run("--listen-client-urls", url, "--advertise-client-urls", "http://127.0.0.1:1").Result.ExitCode);
    }

    [Fact]
    public void A_socket_needs_its_directory()
    {
        EtcdOptions options = Starter.Run("--listen-peer-urls", "unix:///nowhere/sock").Options;
        var tls = MemberTls.Load(options, TimeProvider.System, Logger.None);
        GrpcBindException refused = Assert.Throws<GrpcBindException>(() => ListenAddresses.Bind(options, tls));
        Assert.Equal("listen unix /nowhere/sock: bind: no such file or directory", refused.Message);
    }

    /// <summary>The ids were logged by etcd 3.5.30.</summary>
    [Theory]
    [InlineData("http://127.0.0.1:31380", 0x8ddab73534be950c, 0x8c2ff40632fd55ca)]
    [InlineData("HTTP://127.0.0.1:31380", 0x8ddab73534be950c, 0x8c2ff40632fd55ca)]
    [InlineData("http://LocalHost:31380", 0xb33417d7cc0da1ad, 0x4ecc33227885eb27)]
    [InlineData("http://[0:0:0:0:0:0:0:1]:31380", 0x2a86dde1ed5bee8c, 0xccd68aad130f8cdb)]
    [InlineData("http://127.0.0.1:031380", 0xc2c40aaa7bb8fb33, 0x34608c54dc44fa21)]
    [InlineData("unix://localhost:31380", 0xdcdf6641d7d9fc02, 0xda9a9b4f5bccae58)]
    public void Ids_are_those_that_etcd_makes_of_the_same_urls(string url, ulong member, ulong cluster)
    {
        ulong id = MemberIds.OfMember(InitialCluster.Parse($"n1={url}").Members["n1"].Select(static url => url.Text), "etcd-cluster");
        Assert.Equal((member, cluster), (id, MemberIds.OfCluster([id])));
    }

    [Theory]
    [InlineData("a=http://127.0.0.1:1,a=http://127.0.0.1:2", "http://127.0.0.1:1,http://127.0.0.1:2", null)]
    [InlineData("a=HTTP://127.0.0.1:1", "http://127.0.0.1:1", null)]
    [InlineData("b=http://127.0.0.1:1", "http://127.0.0.1:1", "couldn't find local name \"a\" in the initial cluster configuration")]
    [InlineData("a=http://127.0.0.1:1,b=http://127.0.0.1:1", "http://127.0.0.1:1", "initial cluster a=http://127.0.0.1:1,b=http://127.0.0.1:1 has duplicate url")]
    [InlineData("a=http://127.0.0.1:1,a=http://127.0.0.1:1", "http://127.0.0.1:1", "initial cluster a=http://127.0.0.1:1,a=http://127.0.0.1:1 has duplicate url")]
    [InlineData("a=http://127.0.0.1:2", "http://127.0.0.1:1", "--initial-cluster has a=http://127.0.0.1:2 but missing from --initial-advertise-peer-urls=http://127.0.0.1:1")]
    [InlineData("a=http://127.0.0.1:1", "http://127.0.0.1:1,http://127.0.0.1:2", "--initial-advertise-peer-urls has http://127.0.0.1:2 but missing from --initial-cluster=a=http://127.0.0.1:1")]
    [InlineData("a=unix://localhost:1", "unix://localhost:1", null)]
    [InlineData("a=http://db1:1", "http://10.0.0.1:1", null)]
    [InlineData("a=http://10.0.0.1:1,a=http://db2:1", "http://DB1:1,http://10.0.0.2:1", null)]
    [InlineData("a=http://db1:1", "https://10.0.0.1:1", "--initial-cluster has a=http://db1:1 but missing from --initial-advertise-peer-urls=https://10.0.0.1:1")]
    [InlineData("a=http://db2:1", "http://10.0.0.1:1", "--initial-cluster has a=http://db2:1 but missing from --initial-advertise-peer-urls=http://10.0.0.1:1 (db2 is 10.0.0.2)")]
    [InlineData("a=http://localhost:1", "http://127.0.0.1:1", "--initial-cluster has a=http://localhost:1 but missing from --initial-advertise-peer-urls=http://127.0.0.1:1")]
    public async Task A_founder_must_stand_in_its_initial_cluster(string cluster, string advertised, string? error)
    {
        var comparison = new PeerUrlComparison(ResolveAsync, TimeProvider.System, Logger.None);
        Exception? found = await Record.ExceptionAsync(() => InitialCluster.Parse(cluster).VerifyBootstrapAsync("a", Parse(advertised), comparison, CancellationToken.None));
        Assert.Equal(error, found?.Message);
    }

    [Theory]
    [InlineData("http://127.0.0.1:1", "http://127.0.0.1:1", true)]
    [InlineData("http://[::1]:1", "http://[0:0:0:0:0:0:0:1]:1", true)]
    [InlineData("http://db1:1", "http://10.0.0.9:1", true)]
    [InlineData("http://db1:1", "http://10.0.0.9:2", false)]
    [InlineData("http://db1:1", "https://db1:1", false)]
    [InlineData("http://10.0.0.1:1", "http://10.0.0.9:1", false)]
    [InlineData("http://localhost:1", "http://127.0.0.1:1", false)]
    [InlineData("unix://a", "unix://b", false)]
    [InlineData("http://db1:1,http://db2:1", "http://db1:1", false)]
    public void A_check_without_network_takes_what_names_may_stand_for(string listed, string advertised, bool isGood)
    {
        var cluster = InitialCluster.Parse(string.Join(',', listed.Split(',').Select(static url => $"a={url}")));
        Assert.Equal(isGood, Record.Exception(() => cluster.VerifyBootstrap("a", Parse(advertised))) is null);
    }

    [Fact]
    public async Task A_name_is_asked_for_again_until_it_is_known_and_for_half_a_minute_at_most()
    {
        var time = new ManualTimeProvider();
        int asked = 0;
        var comparison = new PeerUrlComparison(
            (host, _) => ++asked < 4 || host == "nobody" ? throw new SocketException((int)SocketError.HostNotFound) : ResolveAsync("db1", default), time, Logger.None);
        Assert.True(await AdvanceAsync(comparison.AreSameAsync(Parse("http://db1:1"), Parse("http://10.0.0.1:1"), CancellationToken.None)));
        Assert.Equal(4, asked);
        Assert.False(await AdvanceAsync(comparison.AreSameAsync(Parse("http://nobody:1"), Parse("http://10.0.0.1:1"), CancellationToken.None)));
        Assert.Equal(" (db1 is 10.0.0.1; nobody cannot be resolved)", comparison.Findings);
        Assert.InRange(asked, 30, 33);

        async Task<bool> AdvanceAsync(Task<bool> answer)
        {
            while (!answer.IsCompleted)
            {
                if (time.ActiveTimers > 0)
                    time.Advance(TimeSpan.FromSeconds(1));
                await Task.Yield();
            }
            return await answer;
        }
    }

    [Fact]
    public async Task A_founder_is_known_by_the_urls_of_the_initial_cluster()
    {
        using var directory = new TempDirectory();
        EtcdOptions options = Starter.Run(
            "--name", "a", "--data-dir", directory.At("data"),
            "--initial-cluster", "a=http://db1:1", "--initial-advertise-peer-urls", "http://10.0.0.1:1").Options;
        var comparison = new PeerUrlComparison(ResolveAsync, TimeProvider.System, Logger.None);
        MemberOptions settings = await new Bootstrap(options, Logger.None, comparison: comparison).PrepareAsync(CancellationToken.None);
        Assert.Equal(["http://db1:1"], settings.PeerUrls);
        Assert.Equal(settings.PeerUrls, Assert.Single(settings.InitialCluster));
        // A member with data already has an ID, so its advertised URLs matter only to its peers.
        var converted = options.MemberOf(options.InitialCluster, null);
        Assert.Equal(["http://10.0.0.1:1"], converted.PeerUrls);
    }

    /// <summary>Some older builds derived IDs from URLs with an upper-case scheme.</summary>
    [Theory]
    [InlineData("http://127.0.0.1:1", false)]
    [InlineData("http://127.0.0.1:2", true)]
    public void A_member_keeps_the_id_that_an_older_release_gave_it(string founded, bool isAnother)
    {
        EtcdOptions options = Starter.Run("--name", "a", "--initial-cluster", "a=HTTP://127.0.0.1:1", "--initial-advertise-peer-urls", "http://127.0.0.1:1").Options;
        string[] urls = [founded.Replace("http", "HTTP", StringComparison.Ordinal)];
        ulong id = MemberIds.OfMember(urls, options.Member.ClusterToken);
        using var text = new StringWriter();
        using (var log = ServerLog.ToWriter(text, LogEventLevel.Warning))
            new PreviousBootstrap(options, log.Logger).WarnIfIgnored(MemberIds.OfCluster([id]), [new Member { Id = id, PeerUrls = urls }], []);
        Assert.Equal(isAnother, text.ToString().Contains("ignoring --initial-cluster", StringComparison.Ordinal));
    }

    private static IReadOnlyList<EtcdUrl> Parse(string text)
    {
        Assert.Null(EtcdUrl.TryParseList(text, out IReadOnlyList<EtcdUrl> urls));
        return urls;
    }

    private static Task<IPAddress[]> ResolveAsync(string host, CancellationToken cancellation) =>
        Task.FromResult<IPAddress[]>([IPAddress.Parse(host.Replace("db", "10.0.0.", StringComparison.OrdinalIgnoreCase))]);
}
