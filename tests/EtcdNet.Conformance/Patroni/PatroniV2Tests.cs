using System.Runtime.Versioning;
using EtcdNet.Conformance.V2;
using EtcdNet.Testing.Clusters;

namespace EtcdNet.Conformance.Patroni;

/// <summary>
/// Tests Patroni's <c>etcd</c> section, which uses the v2 API: TTLs, compare-and-swap on the leader key and waits.
/// </summary>
[SupportedOSPlatform("linux")]
public sealed class PatroniV2Tests
{
    [Fact]
    public async Task Patroni_fails_over_after_the_etcd_leader_is_killed()
    {
        await using var etcd = await ProcessCluster.StartAsync(new() { Flags = ["--enable-v2"] });
        string endpoints = string.Join(',', await etcd.EndpointsFromLeaderAsync());
        await using var cluster = new PatroniCluster(endpoints, null, null, v2: true);
        var (leader, standby) = await cluster.StartAsync();
        await cluster.WriteAsync(leader);

        await etcd.KillLeaderAsync();
        // Patroni applies this change only after it has read it from one of the remaining members.
        await PatroniCluster.ControlAsync(leader, "edit-config", "--force", "--quiet", "--pg", "work_mem=5MB");
        await cluster.UntilAsync(async () => await leader.SqlAsync("SHOW work_mem") is ["5MB"]);
        await cluster.UntilAsync(() => standby.IsAsync("/sync"));
        await cluster.WriteAsync(leader);

        // The standby is promoted when the leader key expires.
        await leader.KillAsync();
        await cluster.UntilAsync(() => standby.LeadsAsync());
        await cluster.WriteAsync(standby);
        await cluster.CheckAsync(standby);
    }
}
