using System.Text.RegularExpressions;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Startup;

/// <summary>Checks the address forms and socket options that etcd gets from Go, in a network namespace.</summary>
public sealed partial class SocketTests
{
    [Fact]
    public async Task The_wildcard_serves_both_families_with_keep_alives()
    {
        await using NamespaceNetwork network = await NamespaceNetwork.CreateAsync(1);
        await using ServerProcess server = Create(network, "http://0.0.0.0:2379");
        await server.StartAsync();
        await network.RunAsync(0, "ip", "addr", "add", "fe80::1/64", "dev", "eth0", "nodad");

        foreach (int port in (int[])[2379, 2380, 2381])
        {
            string sockets = await network.RunAsync(
                0, "bash", "-ec", $"exec 3<>/dev/tcp/::1/{port}; ss -Htno state established sport = :{port}");
            Assert.Matches(@"timer:\(keepalive,[123]?\dsec", sockets);
        }
        foreach (string host in (string[])["", "0.0.0.0", "[::]", "[::1]", "[::ffff:127.0.0.1]", "[fe80::1%25eth0]"])
            await PutAsync(network, host);
    }

    [Theory]
    [InlineData("http://0.0.0.0:2379,http://[::1]:2379", true, "[::1]")]
    [InlineData("http://[::ffff:127.0.0.1]:2379", true, "127.0.0.1")]
    [InlineData("http://0.0.0.0:2379", false, "localhost")]
    public async Task Other_listen_forms_and_hosts_without_IPv6_work(string urls, bool hasIPv6, string host)
    {
        await using NamespaceNetwork network = await NamespaceNetwork.CreateAsync(1);
        await network.RunAsync(0, "sh", "-c", $"echo {(hasIPv6 ? 0 : 1)} > /proc/sys/net/ipv6/conf/all/disable_ipv6");
        await using ServerProcess server = Create(network, urls);
        await server.StartAsync();

        await PutAsync(network, "127.0.0.1");
        await PutAsync(network, host);
    }

    [Fact]
    public async Task A_dropped_connection_attempt_is_reported_as_a_dial_timeout()
    {
        await using NamespaceNetwork network = await NamespaceNetwork.CreateAsync(2);
        await network.CutAsync((0, 1));

        string output = await network.RunAsync(
            0, "sh", "-c", "! \"$@\" 2>&1", "sh", ServerTarget.EtcdNet.Binary, "status", "--dial-timeout=1s",
            "--command-timeout=15s", $"--endpoints={network.AddressOf(1)}:2379");

        Assert.Contains("the connection timed out. Check --endpoints and firewalls", output);
    }

    [Fact]
    public async Task Only_connections_between_members_retransmit_early()
    {
        Assert.SkipUnless(Environment.OSVersion.Version >= new Version(6, 15), "needs Linux 6.15");
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(
            new() { Size = 2, HasNamespaces = true, Target = ServerTarget.EtcdNet });

        foreach (string side in (string[])["sport", "dport"])
        {
            await Deadline.UntilAsync(
                async () => ShortTimeout().IsMatch(await cluster.Network.RunAsync(0, "ss", "-Htni", side, "=", "2380")),
                ProcessCluster.Limit,
                $"a short timeout on a connection whose {side} is the peer port");
        }
        string client = await cluster.Network.RunAsync(
            0, "bash", "-ec", $"exec 3<>/dev/tcp/{cluster[0].ClientUrl.Host}/2379; ss -Htni sport = :2379");
        Assert.Contains(" rto:", client);
        Assert.DoesNotMatch(ShortTimeout(), client);
    }

    [GeneratedRegex(@" rto:1?\d?\d\b")]
    private static partial Regex ShortTimeout();

    private static ServerProcess Create(NamespaceNetwork network, string clientUrls) =>
        ServerProcess.Create(
            ServerTarget.EtcdNet,
            network.PlaceOf(0, "m") with { Launcher = network.NetworkOnlyLauncher(0) }, null,
            "--listen-client-urls", clientUrls, "--listen-peer-urls=http://0.0.0.0:2380",
            "--listen-metrics-urls=http://0.0.0.0:2381");

    private static async Task PutAsync(NamespaceNetwork network, string host) => Assert.Equal(
        "OK\n",
        await network.RunAsync(
            0, ServerTarget.EtcdNet.Binary, "put", "k", "v", $"--endpoints={host}:2379", "--command-timeout=30s"));
}
