using EtcdNet.Cluster.Tests.Histories;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;
using static EtcdNet.Cluster.Tests.Replicas.ReplicaSteps;

namespace EtcdNet.Cluster.Tests.Replicas;

/// <summary>Replicas among etcd 3.5 members, which know no replicas.</summary>
public sealed class MixedReplicaTests
{
    private const string TooMany = "etcdserver: too many learner members in cluster";

    public MixedReplicaTests() => ServerTarget.RequireEtcdNet();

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
        ServerTarget previous = ServerTarget.PreviousRelease;
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(new()
        {
            Targets = [ServerTarget.EtcdNet, ServerTarget.Oracle, previous], Flags = [AddsAtOnce], Configure = Raise,
        });
        ClusterMember replica = await cluster.CreateReplicaAsync();
        // The leader proposes the addition.
        await cluster.LeadAsync(cluster.Voters[0]);
        await cluster.AddLearnerAsync(replica);
        await replica.StartAsync();
        await cluster.AssertServesAsync(replica);
        // In its first seconds, a new cluster has no version that could limit an addition that etcd proposes.
        using var http = new HttpClient();
        await Deadline.UntilAsync(
            async () => (await http.GetStringAsync(new Uri(cluster.Voters[0].Server.ClientUrl, "/version")))
                .Contains("\"etcdcluster\":\"3.5.0\"", StringComparison.Ordinal),
            TimeSpan.FromSeconds(60));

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
}
