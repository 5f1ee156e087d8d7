using EtcdNet.Cluster.Tests.Histories;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Cluster.Tests.Joining;

/// <summary>Members with <c>--etcdnet-join</c> whose data or certificate does not belong where they start.</summary>
public sealed class IdentityTests
{
    [Fact]
    public async Task Leftover_volumes_stay_out_even_while_the_new_cluster_restarts()
    {
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(new() { JoinListSize = 3 });
        await cluster.KillAsync(0, 1, 2);
        await cluster.LoseVolumesAsync(0);
        await cluster.LaunchAsync([0], [.. cluster.JoinFlags, "--etcdnet-join", cluster.Places[0].PeerUrl]);
        await cluster.SucceedAsync(0, "put", "key", "new");

        await StartLeftoversAsync();
        await cluster.UntilAsync(() => cluster[0].MetricsAsync(), static all => all.Contains("history_conflicts 2\n"));
        await cluster.KillAsync(0);
        await StartLeftoversAsync();
        await cluster.LaunchAsync([0], cluster.JoinFlags);
        Assert.Equal("new", await cluster.SucceedAsync(0, "get", "key", "--print-value-only"));

        // The operator decides for the old data.
        await cluster.LoseVolumesAsync(0);
        await cluster.LaunchAsync([0], cluster.JoinFlags);
        await cluster.AllHaveAsync("");

        async Task StartLeftoversAsync()
        {
            await cluster.LaunchAsync([1, 2], cluster.JoinFlags);
            await cluster.WaitsAsync(1, "identity", $"already serving at {cluster.Places[0].PeerUrl}");
            await cluster.WaitsAsync(2, "identity", "left over");
        }
    }

    [Fact]
    public async Task A_copied_volume_waits_until_it_is_recovered_and_then_becomes_a_separate_cluster()
    {
        await using ProcessCluster original = await ProcessCluster.StartAsync(new() { JoinListSize = 3 });
        await using ProcessCluster clone = await ProcessCluster.CreateAsync(new() { JoinListSize = 3 });
        await original.SucceedAsync(0, "put", "key", "original");
        ulong[] before = await original.VotersAsync(3);
        await original.KillAsync(0);
        await Command.RunAsync("cp", ["-a", original[0].DataDirectory, clone.Members[0].DataDirectory]);
        await original.Members[0].StartAsync(original.JoinFlags);
        await original.LeadAsync(original.Members[0]);

        // Both clusters have the same token.
        await clone.LaunchAsync([0, 1, 2], clone.JoinFlags);
        await clone.WaitsAsync(0, "identity", "etcdnet recover");
        Assert.DoesNotContain("added peer", clone[0].Log);
        await Command.RunAsync(clone[0].Target.Binary, ["recover", "--data-dir", clone[0].DataDirectory, "--yes"]);
        await clone.LaunchAsync([0], clone.JoinFlags);

        await clone.AllHaveAsync("original");
        await clone.SucceedAsync(1, "put", "key", "clone");
        Assert.DoesNotContain(original.Places[0].PeerUrl, await clone.SucceedAsync(0, "member", "list"));
        await original.AllHaveAsync("original");
        Assert.Equal(before, await original.VotersAsync(3));
    }

    [Fact]
    public async Task The_copy_of_a_sole_member_is_a_new_history_and_never_stops_the_original()
    {
        await using ProcessCluster cluster = await ProcessCluster.CreateAsync(new() { Size = 2, JoinListSize = 2 });
        (ClusterMember original, ClusterMember copy) = (cluster.Members[0], cluster.Members[1]);
        await original.StartAsync([.. cluster.JoinFlags, "--etcdnet-join", original.Place.PeerUrl]);
        await original.StopAsync();
        await Command.RunAsync("cp", ["-a", original.DataDirectory, copy.DataDirectory]);
        await original.StartAsync(cluster.JoinFlags);
        await copy.LaunchAsync(cluster.JoinFlags);
        await cluster.WaitsAsync(1, "identity", "already serving");

        string file = Path.Combine(original.DataDirectory, "member/store/history");
        long before = new FileInfo(file).Length;
        await copy.StartAsync([.. cluster.JoinFlags, "--etcdnet-join", copy.Place.PeerUrl]);
        await cluster.UntilAsync(() => Task.FromResult(new FileInfo(file).Length), length => length > before);
        await original.StartAsync(cluster.JoinFlags);

        Assert.NotEqual(await HistorySteps.CommonIdAsync(cluster[0]), await HistorySteps.CommonIdAsync(cluster[1]));
    }

    [Fact]
    public async Task A_copy_that_cannot_store_its_new_history_serves_but_never_in_that_of_the_original()
    {
        await using ProcessCluster cluster = await ProcessCluster.CreateAsync(new() { Size = 2, JoinListSize = 2 });
        (ClusterMember original, ClusterMember copy) = (cluster.Members[0], cluster.Members[1]);
        await original.StartAsync([.. cluster.JoinFlags, "--etcdnet-join", original.Place.PeerUrl]);
        var history = await HistorySteps.CommonIdAsync(cluster[0]);
        await original.StopAsync();
        await Command.RunAsync("cp", ["-a", original.DataDirectory, copy.DataDirectory]);
        // A directory in the place of the temporary file makes only the writes of the history fail.
        var obstacle = Directory.CreateDirectory(Path.Combine(copy.DataDirectory, "member/store/history.tmp"));
        string[] flags = [.. cluster.JoinFlags, "--etcdnet-join", copy.Place.PeerUrl];

        for (int start = 0; start < 2; start++)
        {
            await copy.StartAsync(flags);
            await cluster[1].LogsAsync("cannot write the history file");
            await cluster.SucceedAsync(1, "put", "key", "copy");
            Assert.NotEqual(history, await HistorySteps.CommonIdAsync(cluster[1]));
        }
        Assert.DoesNotContain("updated the peer URLs", copy.Log);

        history = await HistorySteps.CommonIdAsync(cluster[1]);
        obstacle.Delete();
        await cluster[1].LogsAsync("updated the peer URLs");
        // The next write makes it durable that the update is committed.
        await cluster.SucceedAsync(1, "put", "key", "moved");
        await copy.StartAsync(flags);
        Assert.Equal(history, await HistorySteps.CommonIdAsync(cluster[1]));
    }

    [Fact]
    public async Task A_member_starts_under_another_name_for_its_URL_and_moves_after_an_update()
    {
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(new() { JoinListSize = 3 });
        ulong[] before = await cluster.VotersAsync(3);
        ClusterMember moved = cluster.Members[2];
        string alias = moved.Place.PeerUrl.Replace("127.0.0.1", "localhost", StringComparison.Ordinal);
        await moved.StartAsync([.. cluster.JoinFlags, "--initial-advertise-peer-urls", alias]);

        moved.Place = moved.Place with { PeerUrl = ServerPlace.OnLoopback("").PeerUrl };
        await moved.LaunchAsync(cluster.JoinFlags);
        await cluster.WaitsAsync(2, "identity", $"advertises {moved.Place.PeerUrl}");
        await cluster.SucceedAsync(0, "member", "update", $"{before[2]:x}", "--peer-urls", moved.Place.PeerUrl);

        await moved.Server.WaitUntilReadyAsync();
        Assert.Equal(before, await cluster.VotersAsync(3));
    }

    [Fact]
    public async Task With_one_CA_a_client_certificate_cannot_join_but_that_of_a_listed_member_can()
    {
        await using ProcessCluster cluster = await ProcessCluster.CreateAsync(
            new() { Size = 2, JoinListSize = 1, HasTls = true });
        await cluster.Members[0].StartAsync(cluster.JoinFlags);
        await cluster.EnableAuthenticationAsync();
        await cluster.EtcdctlAsync([0], "user", "add", "app", "--no-password");
        await JoinAsAsync("node");
        await cluster[1].LogsAsync("does not list this member");
        await JoinAsAsync("app");
        await cluster[1].LogsAsync("that of the limited user");

        await cluster.Members[0].StartAsync(
            "--etcdnet-join", string.Join(',', cluster.Places.Select(static place => place.PeerUrl)));
        await JoinAsAsync("app");
        await cluster[1].LogsAsync("that of the limited user");
        Assert.DoesNotContain("added learner", cluster.Members[0].Log);
        await JoinAsAsync("node");
        await cluster[1].WaitUntilReadyAsync();

        async Task JoinAsAsync(string name)
        {
            await cluster.KillAsync(1);
            string[] files = cluster.Security.ToolFlags(name);
            await cluster.LaunchAsync(
                [1], [.. cluster.JoinFlags, "--peer-cert-file", files[3], "--peer-key-file", files[5]]);
        }
    }
}
