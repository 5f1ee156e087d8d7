using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Cluster.Tests.Joining;

/// <summary><c>etcdnet scale-down</c> on real members.</summary>
public sealed class ScaleDownTests
{
    [Fact]
    public async Task A_secure_cluster_shrinks_through_a_leader_that_is_removed()
    {
        await using var cluster = await ProcessCluster.CreateAsync(new() { JoinListSize = 3, HasTls = true });
        await cluster.LaunchAsync([0, 1, 2], cluster.StaticFlags);
        ulong[] ids = await cluster.VotersAsync(3);
        await cluster.EnableAuthenticationAsync();
        await cluster.EtcdctlAsync([0, 1, 2], "move-leader", $"{ids[2]:x}");

        AssertExit(1, "authentication failed", await cluster.RunAsync(2, "scale-down", "1", "--user", "root:wrong"));
        AssertExit(1, "ordinal 3", await cluster.RunAsync(2, "scale-down", "4"));
        AssertExit(2, "positive", await cluster.RunAsync(2, "scale-down", "0"));
        AssertExit(0, "consists of etcd-0.", await cluster.RunAsync(2, "scale-down", "1"));

        await cluster.KillAsync(1, 2);
        await cluster.SucceedAsync(0, "put", "key", "value");
        AssertExit(0, "consists of etcd-0.", await cluster.RunAsync(0, "scale-down", "1"));
    }

    [Fact]
    public async Task The_quorum_survives_a_dead_member_without_the_checks_of_the_server()
    {
        await using var cluster = await ProcessCluster.CreateAsync(new() { Size = 4, JoinListSize = 3 });
        await cluster.LaunchAsync([0, 1, 2], [.. cluster.StaticFlags, "--strict-reconfig-check=false"]);
        await cluster.VotersAsync(3);
        await cluster.EtcdctlAsync([0], "member", "add", "x", "--learner", "--peer-urls", cluster.Places[3].PeerUrl);
        await cluster.KillAsync(1);

        AssertExit(1, "do not stop any member", await cluster.UntilAsync(
            () => cluster.RunAsync(0, "scale-down", "2", "--wait-timeout", "1ms"),
            static result => result.Error.Contains("etcd-1 must stay", StringComparison.Ordinal)));
        Assert.Contains("etcd-2", await cluster.SucceedAsync(0, "status"));

        AssertExit(0, "consists of etcd-0.", await cluster.RunAsync(0, "scale-down", "1"));
        await cluster.KillAsync(2);
        await cluster.SucceedAsync(0, "put", "key", "value");
        await cluster.VotersAsync(1);
    }

    private static void AssertExit(int code, string text, CommandResult result) => Assert.True(
        result.ExitCode == code && (result.Output + result.Error).Contains(text, StringComparison.Ordinal),
        result.ToString());
}
