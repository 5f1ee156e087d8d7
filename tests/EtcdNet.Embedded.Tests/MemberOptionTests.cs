using EtcdNet.Client;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Processes;
using Grpc.Core;
using Microsoft.Extensions.Logging;

namespace EtcdNet.Embedded.Tests;

/// <summary>Tests the root password, automatic compaction and free peer ports, through the package's client.</summary>
public sealed class MemberOptionTests : IDisposable
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(30);

    private readonly TempDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task A_root_password_closes_a_store_that_was_open_and_it_stays_closed()
    {
        var options = new EtcdMemberOptions { DataDirectory = _directory.At("data") };
        await using (EtcdMember open = await EtcdMember.StartAsync(options))
        {
            using EtcdClient client = open.CreateClient();
            await client.PutAsync("secret", "42");
        }

        using var log = new LogLines();
        (options.RootPassword, options.LoggerFactory) = ("\"canary\"", log);
        await using (EtcdMember closed = await EtcdMember.StartAsync(options))
        {
            await AssertClosedAsync(closed);
            using EtcdClient root = closed.CreateClient();
            Assert.Equal("42", (await root.GetAsync("secret"))?.Value.ToString());
            using EtcdClient mistaken = closed.CreateClient(static client => client.Password = "another");
            await Assert.ThrowsAsync<EtcdClientException>(() => mistaken.GetAsync("secret"));
        }
        Assert.DoesNotContain(log.All, static line => line.Text.Contains("canary", StringComparison.Ordinal));

        options.RootPassword = null;
        await using EtcdMember later = await EtcdMember.StartAsync(options);
        await AssertClosedAsync(later);
    }

    [Fact]
    public async Task A_cluster_with_a_root_password_serves_only_its_clients()
    {
        await using var cluster = await EtcdCluster.StartAsync(3, static options => options.RootPassword = "secret");
        foreach (EtcdMember member in cluster.Members)
            await AssertClosedAsync(member);
        using EtcdClient client = cluster.CreateClient(static options => options.RequestTimeout = s_timeout);
        await client.PutAsync("secret", "42");
        await cluster.KillAsync("m1");
        Assert.Equal("42", (await client.GetAsync("secret"))?.Value.ToString());
    }

    [Theory]
    [InlineData(0, "RootPassword is empty")]
    [InlineData(73, "invalid value for RootPassword: a password has at most 72 bytes")]
    public async Task An_unusable_root_password_is_refused(int length, string reason)
    {
        var options = new EtcdMemberOptions { RootPassword = new string('x', length) };
        var error = await Assert.ThrowsAsync<EtcdMemberException>(() => EtcdMember.StartAsync(options));
        Assert.Contains(reason, error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Old_revisions_are_compacted_after_the_retention()
    {
        await using EtcdMember member =
            await EtcdMember.StartAsync(new() { AutoCompactionRetention = TimeSpan.FromMilliseconds(200) });
        using EtcdClient client = member.CreateClient();
        long first = await client.PutAsync("key", "1");
        await client.PutAsync("key", "2");
        var keys = new KV.KVClient(client.Calls);
        var old = new RangeRequest { Key = Google.Protobuf.ByteString.CopyFromUtf8("key"), Revision = first };
        await Deadline.UntilAsync(
            async () => await Record.ExceptionAsync(() => keys.RangeAsync(old).ResponseAsync)
                is RpcException { StatusCode: StatusCode.OutOfRange },
            s_timeout);
        Assert.Equal("2", (await client.GetAsync("key"))?.Value.ToString());
    }

    [Theory]
    [InlineData(null, null, "5m0s")]
    [InlineData(0, null, "0s")]
    [InlineData(-1, null, "0s")]
    [InlineData(null, "auto-compaction-retention", "2h0m0s")]
    [InlineData(null, "initial-cluster", "0s")]
    [InlineData(null, "listen-peer-urls", "0s")]
    public async Task The_default_retention_yields_to_options_and_flags(int? minutes, string? flag, string expected)
    {
        using var log = new LogLines();
        using var port = new FreePort();
        var options = new EtcdMemberOptions
        {
            LoggerFactory = log, PeerUrl = flag == "initial-cluster" ? port.Url : null,
            AutoCompactionRetention = minutes is { } given ? TimeSpan.FromMinutes(given) : null,
        };
        if (flag is not null)
        {
            options.Flags[flag] =
                flag switch { "initial-cluster" => $"default={port.Url}", "listen-peer-urls" => port.Url, _ => "2h" };
        }
        await using EtcdMember member = await EtcdMember.StartAsync(options);
        LogLine settings = log.All.First(static line => line.Fields.ContainsKey("auto-compaction-retention"));
        Assert.Equal(expected, settings.Fields["auto-compaction-retention"]);
    }

    [Fact]
    public async Task The_retention_and_its_flags_exclude_each_other()
    {
        var options = new EtcdMemberOptions
        {
            AutoCompactionRetention = TimeSpan.FromHours(1), Flags = { ["auto-compaction-mode"] = "revision" },
        };
        var error = await Assert.ThrowsAsync<EtcdMemberException>(() => EtcdMember.StartAsync(options));
        Assert.Contains("AutoCompactionRetention and the flag auto-compaction-mode", error.Message,
            StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_member_with_a_root_password_does_not_stay_open()
    {
        var options = new EtcdMemberOptions { DataDirectory = _directory.At("data"), RootPassword = "secret" };
        await using (EtcdMember member = await EtcdMember.StartAsync(options))
        {
            using EtcdClient client = member.CreateClient();
            await new Auth.AuthClient(client.Calls).AuthDisableAsync(new());
        }
        var error = await Assert.ThrowsAsync<EtcdMemberException>(() => EtcdMember.StartAsync(options));
        Assert.Contains("has disabled authentication", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_sole_member_keeps_an_updated_url_for_its_fixed_peer_port()
    {
        using FreePort port = new(), routed = new();
        var options = new EtcdMemberOptions { DataDirectory = _directory.At("data"), PeerUrl = port.Url };
        await using (EtcdMember member = await EtcdMember.StartAsync(options))
        {
            using EtcdClient client = member.CreateClient();
            ulong id = Assert.Single(await MembersAsync(client)).ID;
            await new Cluster.ClusterClient(client.Calls)
                .MemberUpdateAsync(new() { ID = id, PeerURLs = { routed.Url } });
        }
        await using EtcdMember restarted = await EtcdMember.StartAsync(options);
        using EtcdClient later = restarted.CreateClient();
        Assert.Equal([routed.Url], Assert.Single(await MembersAsync(later)).PeerURLs);
    }

    [Fact]
    public async Task A_sole_member_lists_the_urls_of_its_current_start()
    {
        using var log = new LogLines();
        var options = new EtcdMemberOptions
        {
            DataDirectory = _directory.At("data"), RootPassword = "secret", LoggerFactory = log,
        };
        for (int start = 0; start < 3; start++)
        {
            await using EtcdMember member = await EtcdMember.StartAsync(options);
            using EtcdClient client = member.CreateClient();
            Member listed = Assert.Single(await MembersAsync(client));
            Assert.Equal("default", listed.Name);
            Assert.Equal([member.PeerUrl], listed.PeerURLs);
            Assert.Equal([member.ClientUrl], listed.ClientURLs);
        }
        Assert.DoesNotContain(log.All, static line =>
            line.Level >= LogLevel.Warning && line.Text.Contains("--initial-cluster", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_cluster_starts_again_on_its_peer_ports()
    {
        for (int start = 1; start <= 2; start++)
        {
            await using EtcdCluster cluster =
                await EtcdCluster.StartAsync(3, options => options.DataDirectory = _directory.At(options.Name));
            using EtcdClient client = cluster.CreateClient();
            Assert.Equal(start, (await client.UpdateAsync("starts", static _ => "")).Version);
            Assert.Equal(
                cluster.Members.Select(static member => member.PeerUrl).Order(),
                (await MembersAsync(client)).SelectMany(static member => member.PeerURLs).Order());
        }

        string port = File.ReadAllText(_directory.At("m2/peer-port")).Trim();
        await using EtcdMember other = await EtcdMember.StartAsync(new() { ClientUrl = $"http://127.0.0.1:{port}" });
        var error = await Assert.ThrowsAsync<EtcdMemberException>(
            () => EtcdCluster.StartAsync(3, options => options.DataDirectory = _directory.At(options.Name)));
        Assert.Contains($"needs its previous port {port}", error.Message, StringComparison.Ordinal);
    }

    private static async Task<IEnumerable<Member>> MembersAsync(EtcdClient client) =>
        (await new Cluster.ClusterClient(client.Calls).MemberListAsync(new())).Members;

    private static async Task AssertClosedAsync(EtcdMember member)
    {
        using var anonymous = new EtcdClient(member.ClientUrl);
        var error = await Assert.ThrowsAsync<EtcdClientException>(() => anonymous.GetAsync("secret"));
        Assert.Contains("user name is empty", error.ToString(), StringComparison.Ordinal);
    }
}
