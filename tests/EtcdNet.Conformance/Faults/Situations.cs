using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Load;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Faults;

/// <summary>The repairs and networks after which every running member must serve, on etcd and here.</summary>
internal static class Situations
{
    /// <summary>Brings a cluster into a situation, and returns the failures of its clients.</summary>
    public static async Task<List<string>> RunAsync(string situation, ServerTarget server)
    {
        bool isDistant = situation == "distance";
        await using var proxies = new PeerProxies(TimeSpan.FromMilliseconds(isDistant ? 200 : 0));
        await using ProcessCluster cluster = await ProcessCluster.CreateAsync(
            new(test: $"{situation}-{server.Name.Split(' ')[0]}")
            {
                Target = server,
                Size = situation switch { "repeated-join" => 1, "four-of-five" => 5, _ => 3 },
                HasNamespaces = situation is "ipv6" or "dead-ipv6" or "swapped-addresses" or "nat",
                Configure = situation is "repeated-join" or "distance" ? proxies.Attach : null,
            });
        await StartAsync(situation, cluster, proxies);
        foreach (ClusterMember member in cluster.Members.Where(static member => member.IsRunning).ToArray())
        {
            await member.Server.WaitUntilReadyAsync();
            await Deadline.UntilAsync(member.ServesAsync, ProcessCluster.Limit, $"{member} of {server.Name} to serve");
        }
        // On both servers, the cluster version stays 3.0 until all members have run together, and Patroni rejects that.
        if (situation is "late-third-member" or "four-of-five")
            await cluster.Members[0].StartAsync();

        await using var side = new ComparedCluster(cluster, await cluster.LeaderAsync());
        await side.StartAsync(Route.One, hasKubernetes: false);
        if (situation == "nat")
            await SimulatedDelay.PassAsync(TimeSpan.FromSeconds(NetworkSteps.NatSeconds + 10));
        if (isDistant && await ManyLeases.CountLostAsync(side.Faulty.Server.ClientUrl, 30) > 0)
            side.Failures.Add("leases expired");
        await side.FinishAsync();
        return side.Failures;
    }

    private static Task StartAsync(string situation, ProcessCluster cluster, PeerProxies proxies) => situation switch
    {
        "replacement-during-failure" => RepairSteps.ReplaceDuringFailureAsync(cluster),
        "repeated-join" => RepairSteps.RepeatJoinAsync(cluster, proxies),
        "late-third-member" or "four-of-five" => RepairSteps.StartLateAsync(cluster),
        "ipv6" => NetworkSteps.OverIPv6Async(cluster),
        "dead-ipv6" => NetworkSteps.WithDeadIPv6Async(cluster),
        "swapped-addresses" => NetworkSteps.WithSwappedAddressesAsync(cluster),
        "nat" => NetworkSteps.BehindNatAsync(cluster),
        "distance" => cluster.StartAllAsync("--heartbeat-interval=300", "--election-timeout=3000"),
        _ => throw new ArgumentOutOfRangeException(nameof(situation)),
    };
}
