using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Testing;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Diagnostics;

/// <summary>The doctor with a member whose Raft loop, replication or store has failed while it keeps running.</summary>
[DependsOnTime]
public sealed class DoctorStallTests
{
    private static readonly string s_large = new('v', 1_000_000);

    [Fact]
    public async Task A_member_whose_Raft_loop_hangs_fails_its_liveness_check_and_is_restarted()
    {
        await using var cluster = await ProcessCluster.CreateAsync(new() { Target = ServerTarget.EtcdNet, Size = 1 });
        (string hangs, ServerPlace place) = (cluster.At("hangs"), cluster.Places[0]);
        cluster.Members[0].Place = place with
        {
            Launcher = await DoctorTimingTests.SlowDiskAsync(hangs),
            Environment = new Dictionary<string, string>(place.Environment) { ["HANGING_THREAD"] = "raft-loop" },
        };
        await cluster.StartAllAsync();

        await File.WriteAllTextAsync(hangs, "1");

        await DoctorClient.Of(cluster[0], "--command-timeout=2s").CureAsync("stalled-raft", async fix =>
        {
            using var http = new HttpClient { BaseAddress = cluster[0].ClientUrl };
            using HttpResponseMessage live = await http.GetAsync("/livez");
            Assert.False(live.IsSuccessStatusCode);
            await fix.RunAsync();
            cluster.Members[0].Place = place;
            await cluster.Members[0].StartAsync();
        });
    }

    [Fact]
    public async Task A_member_that_large_entries_do_not_reach_recovers_with_its_network()
    {
        await using var cluster = await ProcessCluster.CreateAsync(new() { Target = ServerTarget.EtcdNet });
        IReadOnlyList<ServerPlace> places = cluster.Places;
        await using var first = new DelayingProxy(new Uri(places[0].PeerUrl).Port, TimeSpan.Zero);
        await using var second = new DelayingProxy(new Uri(places[1].PeerUrl).Port, TimeSpan.Zero);
        await using var third = new DelayingProxy(new Uri(places[2].PeerUrl).Port, TimeSpan.Zero);
        DelayingProxy[] proxies = [first, second, third];
        string members = string.Join(',', proxies.Select(static (proxy, index) => $"m{index}={proxy.Url}"));
        await Task.WhenAll(proxies.Select((proxy, index) =>
        {
            cluster.Members[index].Place = places[index] with { InitialCluster = members };
            return cluster.Members[index].StartAsync("--initial-advertise-peer-urls", proxy.Url);
        }));
        OverviewResponse healthy = await cluster.Doctor.UntilHealthyAsync();
        int leader = healthy.Members.First(static member => member.Role == "leader").Name[1] - '0';
        int victim = (leader + 1) % 3;
        using var client = new EtcdClient(cluster[leader].ClientUrl);
        using var follower = new EtcdClient(cluster[victim].ClientUrl);
        string id = $"{(await follower.StatusAsync()).Answer.Header.MemberId:x}";
        DoctorClient doctor = DoctorClient.Of(cluster[leader], "--command-timeout=2s");

        // The requests of a member carry its ID.
        foreach (DelayingProxy proxy in proxies)
            proxy.LosesLargeData = text => proxy == proxies[victim] || text.Contains(id, StringComparison.Ordinal);
        await PutAsync(client, "key");

        await doctor.CureAsync("stalled-commit", async fix =>
        {
            Assert.StartsWith($"m{victim} ", fix.Finding.Measured, StringComparison.Ordinal);
            await fix.RunAsync();
            foreach (DelayingProxy proxy in proxies)
                proxy.LosesLargeData = null;
        });
    }

    [Fact]
    public async Task A_member_with_a_corrupted_store_is_repaired_by_a_restart()
    {
        await using var cluster = await ProcessCluster.CreateAsync(new() { Target = ServerTarget.EtcdNet });
        await cluster.StartAllAsync();
        using var client = new EtcdClient(cluster[0].ClientUrl);
        // The first values no longer fit into the store's memory.
        for (int i = 0; i < 24; i++)
            await PutAsync(client, $"key{i}");
        await cluster[2].TerminateAsync();
        await cluster.Members[2].StartAsync();
        string file = Directory.GetFiles(cluster.At("m2"), "log.00000000", SearchOption.AllDirectories).Single();
        await Command.RunAsync("dd", ["if=/dev/zero", $"of={file}", "bs=1", "count=8", "seek=700000", "conv=notrunc"]);
        using var damaged = new EtcdClient(cluster[2].ClientUrl);
        Assert.NotEqual(GrpcStatus.OK, (await damaged.RangeAsync("key0")).Status);

        await cluster.Doctor.CureAsync("store-corrupted", async fix =>
        {
            await fix.RunAsync();
            await cluster[2].TerminateAsync();
            await cluster.Members[2].StartAsync();
        });

        using var repaired = new EtcdClient(cluster[2].ClientUrl);
        await Deadline.UntilAsync(
            async () => await repaired.RangeAsync("key0") is { Status: GrpcStatus.OK } read
                && read.Answer.Kvs[0].Value.ToStringUtf8() == s_large,
            DoctorClient.Limit);
    }

    private static Task PutAsync(EtcdClient client, string key) => Deadline.UntilAsync(
        async () => (await client.PutAsync(key, s_large)).Status == GrpcStatus.OK, DoctorClient.Limit);
}
