using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Cluster.Tests.Faults;

[DependsOnTime]
public sealed class ClockStepTests
{
    private const int Members = 2;

    [Fact]
    public async Task Members_can_be_added_after_the_clocks_are_set_back_or_forward()
    {
        using WallClocks clocks = await WallClocks.CreateAsync(Members);
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(new()
        {
            Target = ServerTarget.EtcdNet, Size = Members,
            Configure = one => one.Place = one.Place with { Environment = clocks.EnvironmentOf(one.Number) },
        });
        ClusterMember first = cluster.Members[0];
        foreach (int hours in (int[])[0, -1, 1])
        {
            for (int member = 0; member < Members; member++)
                clocks.Set(member, TimeSpan.FromHours(hours));
            string url = $"http://127.0.0.1:{FreePorts.Take(1)[0]}";
            var added = await first.CallAsync<MemberAddResponse>(
                "Cluster/MemberAdd", new MemberAddRequest { IsLearner = true, PeerURLs = { url } });
            Assert.Equal(Members + 1, added.Members.Count);
            await first.CallAsync<MemberRemoveResponse>(
                "Cluster/MemberRemove", new MemberRemoveRequest { ID = added.Member.ID });
        }
    }
}
