using EtcdNet.Cluster.Tests.Histories;
using EtcdNet.Cluster.Tests.Joining;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;
using static EtcdNet.Cluster.Tests.Replicas.ReplicaSteps;

namespace EtcdNet.Cluster.Tests.Replicas;

/// <summary>Replicas among members that know no replicas: etcd 3.5 and EtcdNet 0.3.0.</summary>
public sealed class MixedReplicaTests
{
    private const string TooMany = "etcdserver: too many learner members in cluster";
    private static readonly string[] s_promotes = ["--etcdnet-auto-promote", "--etcdnet-auto-promote-after=1s"];

    public MixedReplicaTests() => ServerTarget.RequireEtcdNet();

    /// <summary>Release 0.3.0, the last one without replicas.</summary>
    private static ServerTarget Old => ServerTarget.ReleasedAt("0351769a");

    [Fact]
    public async Task A_replica_serves_in_a_cluster_of_etcd_and_through_its_leader_failure()
    {
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(
            new() { Target = ServerTarget.Oracle, Replicas = 1, Flags = [AddsAtOnce] });
        ClusterMember replica = cluster.Replicas[0];
        await cluster.AssertServesAsync(replica);

        await cluster.KillLeaderAsync();

        await replica.PutAsync("key", "value");
        await cluster.AssertServesAsync(replica);
    }

    [Fact]
    public async Task Older_members_apply_a_new_learner_and_a_second_is_refused_beside_etcd()
    {
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(new()
        {
            Targets = [ServerTarget.EtcdNet, ServerTarget.Oracle, Old], Flags = [AddsAtOnce], Configure = Raise,
        });
        ClusterMember replica = await cluster.CreateReplicaAsync();
        // The leader proposes the addition.
        await cluster.LeadAsync(cluster.Voters[0]);
        await cluster.AddLearnerAsync(replica);
        await replica.StartAsync();
        await cluster.AssertServesAsync(replica);

        var second = new MemberAddRequest { IsLearner = true, PeerURLs = { ServerPlace.OnLoopback("none").PeerUrl } };
        foreach (ClusterMember asked in cluster.Members)
        {
            Assert.Equal(TooMany, (await asked.TryCallAsync<MemberAddResponse>("Cluster/MemberAdd", second)).Message);
            foreach (ClusterMember member in cluster.Members)
            {
                string[] learners = await member.LearnersAsync();
                Assert.True(
                    learners.SequenceEqual([replica.Place.PeerUrl]),
                    $"after the request to {asked}, {member} has the learners {string.Join(' ', learners)}");
            }
        }

        static void Raise(ClusterMember member)
        {
            if (member.Target == ServerTarget.EtcdNet)
                member.Flags.Add("--max-learners=4");
        }
    }

    [Fact]
    public async Task Release_0_3_0_does_not_promote_a_replica()
    {
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(
            new() { Size = 2, Target = Old, Replicas = 1, Flags = [AddsAtOnce, .. s_promotes] });
        ClusterMember replica = cluster.Replicas[0];
        await cluster.AssertServesAsync(replica);

        // A learner that comes later is promoted, so the replica has had the time too.
        ClusterMember control = await cluster.AddReplicaAsync("--etcdnet-role=member");
        await cluster.UntilAsync(cluster.Voters[0].LearnersAsync, all => !all.Contains(control.Place.PeerUrl));

        Assert.Equal([replica.Place.PeerUrl], await cluster.Voters[0].LearnersAsync());
        await cluster.AssertServesAsync(replica);
    }

    [Fact]
    public async Task A_replica_joins_release_0_3_0_automatically_only_if_its_own_limit_allows_it()
    {
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(
            new() { Size = 1, JoinListSize = 1, Target = Old, Configure = Raise });
        ClusterMember first = await cluster.CreateReplicaAsync(cluster.JoinFlags);
        ClusterMember second = await cluster.CreateReplicaAsync(cluster.JoinFlags);
        await first.StartAsync("--max-learners=3");

        // The entries of 0.3.0 contain no limit, so this replica would reject its own addition.
        await second.LaunchAsync();
        await second.Server.LogsAsync("give this replica the same --max-learners");
        Assert.Equal([first.Place.PeerUrl], await first.LearnersAsync());

        await second.StartAsync("--max-learners=3");
        await cluster.AssertServesAsync(second);
        Assert.Equal(2, (await second.LearnersAsync()).Length);

        static void Raise(ClusterMember member)
        {
            if (!member.IsReplica)
                member.Flags.Add("--max-learners=3");
        }
    }

    [Fact]
    public async Task A_replica_that_is_rolled_back_keeps_its_data_but_is_promoted()
    {
        ServerTarget old = Old;
        await using ProcessCluster cluster =
            await ProcessCluster.StartAsync(new() { Size = 1, Replicas = 1, Flags = s_promotes });
        ClusterMember replica = cluster.Replicas[0];
        await replica.PutAsync("key", "value");
        await replica.Server.TerminateAsync();

        replica.Target = old;
        await replica.LaunchAsync();
        Assert.NotEqual(0, await replica.Server.WaitForExitAsync());
        Assert.Contains("etcdnet-role", replica.Server.Log);

        replica.Flags.Remove(ProcessCluster.ReplicaFlag);
        replica.Place = replica.Place with
        {
            Environment = new Dictionary<string, string> { ["ETCD_ETCDNET_ROLE"] = "replica" },
        };
        await replica.StartAsync();
        await replica.Server.LogsAsync("ETCD_ETCDNET_ROLE");
        await cluster.UntilAsync(cluster.Voters[0].LearnersAsync, static learners => learners.Length == 0);
        Assert.Equal("value", await replica.GetAsync("key"));
    }
}
