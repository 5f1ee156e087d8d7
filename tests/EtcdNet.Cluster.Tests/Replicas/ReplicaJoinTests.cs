using EtcdNet.Cluster.Tests.Histories;
using EtcdNet.Cluster.Tests.Joining;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Cluster.Tests.Replicas;

/// <summary>Replicas in clusters that use <c>--etcdnet-join</c>, which promotes every other learner.</summary>
public sealed class ReplicaJoinTests
{
    private const string PromotesSoon = "--etcdnet-auto-promote-after=1s";

    public ReplicaJoinTests() => ServerTarget.RequireEtcdNet();

    [Fact]
    public async Task A_replica_joins_stays_a_learner_and_leaves_a_slot_for_a_wiped_voter()
    {
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(
            new() { JoinListSize = 3, Flags = ["--max-learners=2", PromotesSoon] });
        ClusterMember replica = await cluster.CreateReplicaAsync(cluster.JoinFlags);
        ClusterMember surplus = await cluster.CreateReplicaAsync(cluster.JoinFlags);
        await replica.StartAsync();
        await surplus.LaunchAsync();
        await cluster.WaitsAsync(surplus.Number, "turn", "--max-learners=3");

        // The new voter is promoted although it has been a learner for less time than the replica.
        await ReplaceAsync(cluster, await cluster.LeaderAsync());
        Assert.Equal([replica.Place.PeerUrl], await cluster.Voters[0].LearnersAsync());
        await cluster.AssertServesAsync(replica);

        await replica.Server.FreezeAsync();
        await ReplaceAsync(cluster, await cluster.LeaderAsync());
        replica.Server.Thaw();
        Assert.Equal([replica.Place.PeerUrl], await replica.LearnersAsync());

        await surplus.StopAsync();
        await replica.WipeAsync();
        await replica.StartAsync();
        await cluster.AssertServesAsync(replica);
    }

    [Fact]
    public async Task A_replica_that_holds_the_only_slot_gives_way_to_a_wiped_voter()
    {
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(
            new() { JoinListSize = 3, Flags = [ReplicaSteps.AddsAtOnce, PromotesSoon] });
        ClusterMember replica = await cluster.AddReplicaAsync();

        await ReplaceAsync(cluster, await cluster.LeaderAsync());

        Assert.Empty(await cluster.Voters[0].LearnersAsync());
        Assert.Contains(cluster.Voters, static voter => voter.Log.Contains("removed replica"));
        await Deadline.UntilAsync(() => Task.FromResult(!replica.IsRunning), ProcessCluster.Limit);
    }

    [Fact]
    public async Task A_replica_never_bootstraps_a_cluster()
    {
        await using ProcessCluster cluster = await ProcessCluster.CreateAsync(new() { Size = 2, JoinListSize = 2 });
        await cluster.LaunchAsync([0], cluster.JoinFlags);
        await cluster.LaunchAsync([1], [.. cluster.JoinFlags, ProcessCluster.ReplicaFlag]);
        await cluster.WaitsAsync(0, "configuration", "etcd-1 is a replica");
        await cluster.WaitsAsync(1, "configuration", "etcd-1 is a replica");

        await cluster.KillAsync(0);
        await cluster.LaunchAsync([1], [.. cluster.StaticFlags, ProcessCluster.ReplicaFlag]);
        await cluster[1].LogsAsync("a replica cannot bootstrap a cluster");
        Assert.NotEqual(0, await cluster[1].WaitForExitAsync());
        Assert.All(["etcd-0/member/wal", "etcd-1/member/wal"], wal => Assert.False(Directory.Exists(cluster.At(wal))));
    }

    /// <summary>Wipes a voter, and waits until it votes again under a new ID.</summary>
    private static async Task ReplaceAsync(ProcessCluster cluster, ClusterMember voter)
    {
        ClusterMember other = cluster.Voters.First(one => one != voter);
        ulong old = (await other.ListAsync()).Single(one => one.Name == voter.Place.Name).ID;
        await voter.WipeAsync();
        await voter.LaunchAsync(cluster.JoinFlags);
        await cluster.UntilAsync(other.ListAsync, all => Array.Exists(all, IsSuccessor));
        await voter.GetAsync("key");

        bool IsSuccessor(Member one) => one.Name == voter.Place.Name && one.ID != old && !one.IsLearner;
    }
}
