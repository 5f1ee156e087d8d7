using System.Globalization;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Clusters;

namespace EtcdNet.Cluster.Tests.Faults;

/// <summary>Kills the leader repeatedly. The <c>failover</c> benchmark measures how long writes pause.</summary>
public sealed class FailoverTests
{
    private const int Rounds = 4;

    [Fact]
    public async Task After_the_death_of_the_leader_another_takes_writes()
    {
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(new());
        try
        {
            for (int round = 0; round < Rounds; round++)
            {
                ClusterMember leader = await cluster.LeaderAsync();
                await Failover.KillAndPutAsync(
                    cluster.Members.Select(static member => member.Server), leader.Server, Key(round), "acknowledged");
                await leader.Server.WaitForExitAsync();
                await leader.Server.StartAsync();
                await cluster.HealthyAsync();
            }

            for (int round = 0; round < Rounds; round++)
            {
                string key = Key(round);
                Assert.Equal("acknowledged", (await cluster.AskAnyAsync(client => client.RangeAsync(key))).Kvs.Single().Value.ToStringUtf8());
            }
        }
        catch (Exception error)
        {
            throw new InvalidOperationException($"{error.Message}\nlogs: {cluster.Logs}", error);
        }
    }

    private static string Key(int round) => string.Create(CultureInfo.InvariantCulture, $"failover/{round}");
}
