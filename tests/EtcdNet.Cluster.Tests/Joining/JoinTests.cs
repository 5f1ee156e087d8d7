using System.Net;
using EtcdNet.Cluster.Tests.Histories;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Cluster.Tests.Joining;

/// <summary>Members that bootstrap, join and replace themselves with <c>--etcdnet-join</c>.</summary>
public sealed class JoinTests
{
    [Fact]
    public async Task No_cluster_starts_while_a_listed_member_is_silent()
    {
        await using var cluster = await ProcessCluster.CreateAsync(new() { JoinListSize = 3 });
        await cluster.LaunchAsync([0, 1], cluster.JoinFlags);
        await cluster.WaitsAsync(0, "peers", cluster.Places[2].PeerUrl);
        await cluster.WaitsAsync(1, "peers", cluster.Places[2].PeerUrl);

        // A cluster that starts later has time to bootstrap, so these members had it too.
        await using var control = await ProcessCluster.CreateAsync(new() { Size = 1, JoinListSize = 1 });
        await control.LaunchAsync([0], control.JoinFlags);
        await control.VotersAsync(1);
        using var http = new HttpClient { BaseAddress = cluster[0].ClientUrl };
        Assert.Equal(HttpStatusCode.OK, (await http.GetAsync("/livez")).StatusCode);
        Assert.Equal(HttpStatusCode.ServiceUnavailable, (await http.GetAsync("/readyz")).StatusCode);
        Assert.Equal(HttpStatusCode.ServiceUnavailable, (await http.GetAsync("/health")).StatusCode);
        Assert.False(Directory.Exists(cluster.At("etcd-0/member")) || Directory.Exists(cluster.At("etcd-1/member")));
        await cluster[0].LogsAsync("waiting to join a cluster");

        await cluster.LaunchAsync([2], cluster.JoinFlags);
        await cluster.VotersAsync(3);
    }

    [Fact]
    public async Task A_lost_volume_is_replaced_with_mutual_TLS_and_a_password()
    {
        await using var cluster = await ProcessCluster.CreateAsync(new() { JoinListSize = 3, HasTls = true });
        var password = new Dictionary<string, string> { ["ETCD_ROOT_PASSWORD"] = ClusterSecurity.Password };
        for (int i = 0; i < 3; i++)
            cluster.Members[i].Place = cluster.Places[i] with { Environment = password };
        await cluster.LaunchAsync([0], cluster.JoinFlags);
        await cluster.UntilAsync(
            () => cluster.RunAsync(0, "doctor"), static result => result.Output.Contains("waiting to join a cluster"));
        await cluster.LaunchAsync([1, 2], cluster.JoinFlags);
        ulong[] before = await cluster.VotersAsync(3);
        await cluster.SucceedAsync(0, "put", "key", "value");
        await cluster.AllHaveAsync("value");

        await cluster.LoseVolumesAsync(0);
        await cluster.LaunchAsync([0], cluster.JoinFlags);

        Assert.Equal(before[1..], before.Intersect(await cluster.VotersAsync(3)));
        await cluster.AllHaveAsync("value");
        await cluster.UntilAsync(() => cluster.RunAsync(0, "get", "key", "--user", "root:"),
            static result => result.Error.Contains("permission denied"));
    }

    [Fact]
    public async Task Two_members_join_at_once_idle_after_a_scale_down_and_join_again()
    {
        await using var cluster = await ProcessCluster.CreateAsync(new() { JoinListSize = 1 });
        string[] withWal = [.. cluster.JoinFlags, "--wal-dir", cluster.At("wal")];
        await cluster.LaunchAsync([0, 1], cluster.JoinFlags);
        await cluster.LaunchAsync([2], withWal);
        ulong[] before = await cluster.VotersAsync(3);

        await cluster.SucceedAsync(0, "scale-down", "1");
        await cluster.WaitsAsync(1, "removed", "restart it");
        await cluster.WaitsAsync(2, "removed", "restart it");
        await cluster.SucceedAsync(0, "put", "key", "value");
        await cluster.VotersAsync(1);

        await cluster.LaunchAsync([1], cluster.JoinFlags);
        await cluster.LaunchAsync([2], withWal);
        Assert.Equal([before[0]], before.Intersect(await cluster.VotersAsync(3)));
        await cluster.AllHaveAsync("value");
        Assert.All(
            ["etcd-1/fixtures/etcdnet/removed-member", "etcd-2/fixtures/etcdnet/removed-member", "wal/removed-wal"],
            kept => Assert.NotEmpty(Directory.GetFiles(cluster.At(kept), "*", SearchOption.AllDirectories)));
    }

    [Fact]
    public async Task A_member_joins_on_a_volume_that_records_its_removal()
    {
        await using var cluster = await ProcessCluster.CreateAsync(new() { Size = 2, JoinListSize = 2 });
        await cluster.LaunchAsync([0, 1], cluster.StaticFlags);
        ulong[] before = await cluster.VotersAsync(2);
        // Only a leader is sure to apply its own removal.
        await cluster.EtcdctlAsync([0, 1], "move-leader", $"{before[1]:x}");
        await cluster.UntilAsync(
            () => EtcdCtl.TryAsync(cluster[0].ClientUrl.OriginalString, ["member", "remove", $"{before[1]:x}"]),
            static result => result.ExitCode == 0 || result.Error.Contains("member not found"));
        await cluster.UntilAsync(() => Task.FromResult(cluster[1].IsRunning), static isRunning => !isRunning);

        await cluster.LaunchAsync([0, 1], cluster.JoinFlags);

        Assert.Equal([before[0]], before.Intersect(await cluster.VotersAsync(2)));
        Assert.True(File.Exists(cluster.At("etcd-1/fixtures/etcdnet/removed-member/format")));
    }

    [Fact]
    public async Task A_member_joins_only_with_the_token_and_can_be_scaled_away_while_it_joins()
    {
        await using var cluster = await ProcessCluster.CreateAsync(new() { Size = 2, JoinListSize = 1 });
        await cluster.LaunchAsync([0], cluster.JoinFlags);
        await cluster.VotersAsync(1);
        await File.WriteAllTextAsync(cluster.At("other"), "the token of another cluster");
        await cluster.LaunchAsync([1], [.. cluster.JoinFlags, "--etcdnet-join-token-file", cluster.At("other")]);
        await cluster.WaitsAsync(1, "peers", "token");
        await cluster.VotersAsync(1);

        File.Copy(cluster.At("token"), cluster.At("other"), overwrite: true);
        await cluster[1].WaitUntilReadyAsync();
        Assert.DoesNotContain("the token of", cluster[0].Log + cluster[1].Log);

        await cluster.SucceedAsync(0, "scale-down", "1");
        await cluster.WaitsAsync(1, "removed", "restart it");
        await cluster.VotersAsync(1);
    }

    [Fact]
    public async Task A_cluster_adopts_the_flag_and_replaces_a_member_only_when_it_is_gone()
    {
        await using var cluster = await ProcessCluster.CreateAsync(new() { Size = 4, JoinListSize = 3 });
        string[] old = [.. cluster.StaticFlags, "--initial-cluster-state", "new"];
        string[] flags = [.. old, .. cluster.JoinFlags];
        await cluster.LaunchAsync([0, 1, 2], old);
        ulong[] before = await cluster.VotersAsync(3);
        for (int i = 0; i < 3; i++)
        {
            await cluster.SucceedAsync(i, "put", "key", $"{i}");
            Assert.Equal(0, await cluster[i].TerminateAsync());
            await cluster.LaunchAsync([i], flags);
            await cluster.AllHaveAsync($"{i}");
        }

        // Like the successor of a force-deleted pod, an empty process claims the name and URL of a running member.
        ServerPlace claimed = cluster.Places[2];
        await cluster.LaunchAsync(
            [3], [.. flags, "--name", claimed.Name, "--initial-advertise-peer-urls", claimed.PeerUrl]);
        await cluster.UntilAsync(
            async () =>
            {
                // The new process does not ask its own URL, so another member must lead.
                await cluster.EtcdctlAsync([0, 1, 2], "move-leader", $"{before[0]:x}");
                return await cluster.RunAsync(3, "health");
            },
            static result => result.Error.Contains("still connected"));
        Assert.Equal(before, await cluster.VotersAsync(3));

        await cluster.LoseVolumesAsync(2);
        await cluster.KillAsync(3);
        await cluster.LaunchAsync([2], flags);
        Assert.Equal(before[..2], before.Intersect(await cluster.VotersAsync(3)));
        await cluster.AllHaveAsync("2");
    }
}
