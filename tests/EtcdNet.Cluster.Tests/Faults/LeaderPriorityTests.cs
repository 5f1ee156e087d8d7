using EtcdNet.Testing;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Cluster.Tests.Faults;

/// <summary>Checks the priority flag, and what etcd's own client sees once the other members are gone.</summary>
[DependsOnTime]
public sealed class LeaderPriorityTests
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(120);

    [Fact]
    public async Task The_preferred_member_leads_and_its_clients_behave_as_in_etcd_when_it_is_alone()
    {
        ServerTarget.RequireEtcdNet();
        int[] priorities = [-5, 0, 7];
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(new()
        {
            Configure = member => member.Flags.Add($"--etcdnet-leader-priority={priorities[member.Number]}"),
        });
        ClusterMember preferred = cluster.Members[2];
        await cluster.LeadAsync(cluster.Members[0]);

        await Deadline.UntilAsync(async () => await cluster.FindLeaderAsync() == preferred, s_limit);

        await cluster.Members[0].Server.KillAsync();
        await cluster.Members[1].Server.KillAsync();
        using var http = new HttpClient { BaseAddress = preferred.Server.ClientUrl };
        await Deadline.UntilAsync(
            async () => (await http.GetStringAsync("/metrics")).Split('\n')
                .Contains("etcdnet_server_redirecting_clients 1"),
            s_limit);
        Assert.Equal("ok\n", await http.GetStringAsync("/livez"));
        string endpoint = preferred.Server.Endpoint;
        Assert.Equal(0, (await EtcdCtl.TryAsync(endpoint, "get", "key", "--consistency", "s")).ExitCode);
        // The watch has no other endpoint, so it is not sent away forever.
        Assert.Contains(
            "no leader", (await EtcdCtl.TryAsync(endpoint, "watch", "key")).Error, StringComparison.Ordinal);
    }
}
