using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Cluster.Tests.Faults;

/// <summary>Checks two servers and an arbiter.</summary>
[DependsOnTime]
public sealed class ArbiterTests
{
    [Fact]
    public async Task An_arbiter_with_the_only_copy_of_a_write_passes_it_on_and_hands_over()
    {
        ServerTarget.RequireEtcdNet();
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(new()
        {
            Configure = static member =>
                member.Flags.Add(member.Number == 2 ? "--etcdnet-role=arbiter" : "--etcdnet-leader-priority=-100"),
        });
        (ClusterMember first, ClusterMember second) = (cluster.Members[0], cluster.Members[1]);
        ByteString key = ByteString.CopyFromUtf8("key");
        await cluster.LeadAsync(first);
        await second.StopAsync();
        await first.CallAsync<PutResponse>("KV/Put", new PutRequest { Key = key });

        await first.StopAsync();
        await second.StartAsync();

        await Deadline.UntilAsync(async () => await cluster.FindLeaderAsync() == second, ProcessCluster.Limit);
        Assert.Single((await second.CallAsync<RangeResponse>("KV/Range", new RangeRequest { Key = key })).Kvs);
        using var http = new HttpClient { BaseAddress = cluster[2].ClientUrl };
        Assert.Contains("etcdnet_server_leader_priority -128", (await http.GetStringAsync("/metrics")).Split('\n'));
        Assert.Contains("another member has a higher priority", cluster[2].Log, StringComparison.Ordinal);
    }
}
