using EtcdNet.Cluster.Tests.Faults;
using EtcdNet.Testing;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Load;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Cluster.Tests.Replicas;

/// <summary>
/// Verifies the histories of clients that know only two replicas, while those and the three voters are killed and cut
/// off. All connections use mutual TLS, and authentication is enabled.
/// </summary>
[DependsOnTime]
public sealed class ReplicaHistoryTests(ITestOutputHelper output)
{
    private const int SomeWrites = 40;

    [Fact]
    public Task Histories_on_replicas_are_linearizable_under_kills_and_partitions() =>
        RunAsync(Soak.Size("ETCDNET_REPLICA_ROUNDS", 1, soak: 6));

    private static async Task KillAsync(ClusterMember member, LoadProgress progress)
    {
        await member.Server.KillAsync();
        await progress.MoreWritesAsync(SomeWrites);
        await member.Server.StartAsync();
    }

    private static async Task CutOffAsync(ProcessCluster cluster, LoadProgress progress, params ClusterMember[] side)
    {
        await cluster.CutOffAsync(side);
        await cluster.ReportsAsync(side[0], isReady: false);
        await progress.MoreWritesAsync(SomeWrites);
        await cluster.Network.HealAsync();
    }

    private static async Task KillVotersAsync(ProcessCluster cluster)
    {
        await Task.WhenAll(cluster.Voters.Select(static voter => voter.Server.KillAsync()));
        await Task.WhenAll(cluster.Voters.Select(static voter => voter.Server.StartAsync()));
    }

    private async Task RunAsync(int rounds)
    {
        ServerTarget.RequireEtcdNet();
        int seed = TestSeed.Next();
        output.WriteLine($"seed {seed}");
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(new()
        {
            Replicas = 2, HasNamespaces = true, HasTls = true, HasAuthentication = true,
            // A replica that was away needs a snapshot.
            Flags = [ReplicaSteps.AddsAtOnce, "--snapshot-count=50", "--snapshot-catchup-entries=10"],
        });
        await using var session = new FaultSession(cluster, seed, cluster.Replicas);
        (string Name, Func<LoadProgress, ClusterMember, Task> Run)[] faults =
        [
            ("kill -9 of a replica", static (progress, replica) => KillAsync(replica, progress)),
            ("kill -9 of the leader", async (progress, _) => await KillAsync(await cluster.LeaderAsync(), progress)),
            ("a replica alone", (progress, replica) => CutOffAsync(cluster, progress, replica)),
            ("a replica with the old leader", async (progress, replica) =>
                await CutOffAsync(cluster, progress, replica, await cluster.LeaderAsync())),
            ("kill -9 of all voters", (_, _) => KillVotersAsync(cluster)),
        ];

        foreach (var (name, run) in Enumerable.Repeat(faults, rounds).SelectMany(static all => all))
        {
            output.WriteLine(await session.RunPhaseAsync(
                name, (progress, random) => run(progress, cluster.Replicas[random.Next(2)])));
        }

        output.WriteLine($"{session.Operations} operations judged; leases: {session.Leases}");
        Assert.True(session.Operations > 50 * faults.Length, $"only {session.Operations} operations");
        Assert.True(session.Leases.Renewals > 10, $"only {session.Leases.Renewals} renewals");
        Assert.Equal(2, (await cluster.Voters[0].LearnersAsync()).Length);
    }
}
