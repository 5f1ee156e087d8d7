using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Cluster.Tests.Growth;

/// <summary>Tests a store that is large enough for a member to start without reading all of it.</summary>
public sealed class LargeStoreTests
{
    private const int Keys = 540;
    private const int ValueBytes = 512 << 10;
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);

    [Fact]
    public async Task A_killed_leader_starts_from_summaries_and_has_the_same_data_as_the_others()
    {
        // A kill does not lose unsynced writes, and syncing this much data would stall the tests that run alongside.
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(new() { Flags = ["--unsafe-no-fsync"] });
        string value = new('v', ValueBytes);
        for (int i = 0; i < Keys; i++)
            _ = await cluster.AskAnyAsync(client => client.PutAsync($"key-{i}", value));
        // The shutdown writes a checkpoint of the entire store, and the next startup summarizes it.
        ClusterMember member = await cluster.LeaderAsync();
        await member.Server.TerminateAsync();
        await member.Server.StartAsync();
        await cluster.LeadAsync(member);

        await member.Server.KillAsync();
        long revision = (await cluster.AskAnyAsync(client => client.PutAsync("last", "v"))).Header.Revision;
        await member.Server.StartAsync();
        await Deadline.UntilAsync(
            () => Task.FromResult(member.Server.LogSinceStart.Contains("verified the store", StringComparison.Ordinal)),
            s_limit);
        await cluster.HealthyAsync();

        var hashes = new List<uint>();
        foreach (ClusterMember each in cluster.Members)
        {
            using var client = new EtcdClient(each.Server.ClientUrl);
            HashKVResponse? hash = null;
            await Deadline.UntilAsync(
                async () => (hash = (await client.HashKvAsync(revision)).Value) is not null, s_limit);
            hashes.Add(hash!.Hash);
        }
        Assert.Single(hashes.Distinct());
    }
}
