using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Diagnostics;

/// <summary>The commands in clusters with replicas and arbiters.</summary>
public sealed class DoctorRoleTests
{
    [Fact]
    public async Task A_replica_is_examined_but_never_promoted_counted_or_scaled_down()
    {
        await using var cluster = await ProcessCluster.CreateAsync(new() { Target = ServerTarget.EtcdNet });
        (ClusterMember voter, ClusterMember replica) = (cluster.Members[0], cluster.Members[1]);
        DoctorClient doctor = cluster.Doctor;
        await cluster.StartWithReplicaAsync();

        CommandResult add =
            await doctor.RunAsync("member", "add", "m2", "--learner", "--peer-urls", cluster.Places[2].PeerUrl);
        Assert.Contains("replicas count toward --max-learners", add.Error, StringComparison.Ordinal);
        await doctor.CureAsync("no-learner-slot", async fix =>
        {
            await fix.RunAsync();
            await voter.StartAsync($"--max-learners={fix.Exported["ETCD_MAX_LEARNERS"]}");
        });
        var throughReplica = DoctorClient.Of(replica.Server);
        await throughReplica.UntilLineAsync("status", @"^m1 +\w+ +replica +EtcdNet \S+ +0 ");
        await throughReplica.UntilAsync("hash", "ok", "The hashes of 2 members agree");
        Assert.DoesNotContain("member promote", $"{await throughReplica.UntilHealthyAsync()}");
        Assert.Contains("m0, the replica m1.", (await doctor.RunAsync("scale-down", "1")).Output);

        await replica.StopAsync();
        await doctor.CureAsync("replica-unavailable", async fix =>
        {
            OverviewResponse overview = await doctor.UntilHealthyAsync();
            Assert.Equal("voter-to-add", overview.Of("fault-tolerance").Problem);
            await doctor.UntilLineAsync("status", @"^m1 +\w+ +unreachable \(replica\) ");
            Assert.Contains("m0, the replica m1.", (await doctor.RunAsync("scale-down", "1")).Output);
            await fix.RunAsync();
            await replica.StartAsync();
        });
    }

    [Fact]
    public async Task Misplaced_roles_and_a_leading_arbiter_are_reported()
    {
        await using var cluster = await ProcessCluster.CreateAsync(new() { Target = ServerTarget.EtcdNet });
        // The long timeout keeps this arbiter from handing over by itself.
        await Task.WhenAll(
            cluster.Members[0].StartAsync(),
            cluster.Members[1].StartAsync("--etcdnet-role=arbiter"),
            cluster.Members[2].StartAsync("--etcdnet-role=arbiter", "--election-timeout=50000"));
        await cluster.Members[0].StartAsync("--etcdnet-role=replica");
        DoctorClient doctor = cluster.Doctor;
        await doctor.CureAsync("role-ignored too-many-arbiters", async fix =>
        {
            await fix.RunAsync();
            await cluster.Members[0].StartAsync();
            await cluster.Members[1].StartAsync();
        });
        await cluster.LeadAsync(cluster.Members[2]);
        await doctor.UntilLineAsync("status", @"^m2 +\w+ +leader \(arbiter\) ");
        await doctor.CureAsync("arbiter-leads");
        await doctor.UntilLineAsync("status", @"^m2 +\w+ +arbiter ");
    }
}
