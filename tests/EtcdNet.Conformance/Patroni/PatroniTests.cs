using System.Runtime.Versioning;
using EtcdNet.Conformance.EtcdCtl;
using EtcdNet.Conformance.Tls;
using EtcdNet.Testing;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Patroni;

/// <summary>
/// Tests PostgreSQL failover with Patroni, which uses the JSON gateway for lease keep-alives, leader key transactions
/// and a long-lived watch. Replication is synchronous, so no acknowledged row may be lost.
/// </summary>
[SupportedOSPlatform("linux")]
public static class PatroniTests
{
    /// <summary>Each case has its own class so that both run concurrently.</summary>
    public sealed class SoleMember
    {
        public static TheoryData<bool> Rows => [.. Soak.Rows([true], false)];

        /// <summary>With a password, both nodes lose their tokens when etcd is killed, and must log in again.</summary>
        [Theory]
        [MemberData(nameof(Rows))]
        public async Task It_elects_fails_over_switches_over_and_outlives_the_death_of_etcd(bool isSecure)
        {
            if (isSecure)
            {
                using var authority = new TestCertificates();
                await using var etcd = await SecureServer.StartAsync(
                    ServerTarget.UnderTest, authority, "--trusted-ca-file", authority.Authority, "--client-cert-auth");
                await EnableAuthAsync(new EtcdCtlTool(etcd.Process, EtcdCtlPrograms.Debian), "secret");
                await RunAsync(etcd.Process, new PatroniCluster(new Uri(etcd.Url).Authority, "secret", authority));
            }
            else
            {
                await using var etcd = await ServerProcess.StartAsync();
                await RunAsync(etcd, new PatroniCluster(etcd.Endpoint, null, null));
            }
        }
    }

    /// <summary>With a password, Patroni has <c>use_proxies</c>, and so does not discover the voters.</summary>
    public sealed class Replica
    {
        [Fact]
        public async Task It_needs_only_a_replica_and_outlives_the_leader_of_etcd()
        {
            ServerTarget.RequireEtcdNet();
            await using ProcessCluster etcd =
                await ProcessCluster.StartAsync(new() { Replicas = 1, Flags = ["--bcrypt-cost=4"] });
            ServerProcess replica = etcd.Replicas[0].Server;
            await EnableAuthAsync(new EtcdCtlTool(replica, EtcdCtlPrograms.Debian), "secret");
            etcd.RootPassword = "root";
            await using var cluster = new PatroniCluster(replica.Endpoint, "secret", null);
            var (leader, standby) = await cluster.StartAsync();
            await cluster.WriteAsync(leader);

            await etcd.KillLeaderAsync();
            long failed = DateTimeOffset.UtcNow.ToUnixTimeSeconds();
            await cluster.UntilAsync(
                async () => (await leader.StatusAsync()).GetProperty("dcs_last_seen").GetInt64() > failed + 1);
            Assert.Equal(Roles(leader, standby), await PatroniCluster.ListAsync(standby));
            await cluster.WriteAsync(leader);

            // The standby takes over when the new leader of etcd expires the lease.
            await leader.KillAsync();
            await cluster.UntilAsync(() => standby.LeadsAsync());
            await cluster.CheckAsync(standby);
        }
    }

    private static async Task RunAsync(ServerProcess etcd, PatroniCluster made)
    {
        await using var cluster = made;
        var (leader, standby) = await cluster.StartAsync();
        Assert.Equal(Roles(leader, standby), await PatroniCluster.ListAsync(leader));
        await cluster.WriteAsync(leader);

        await leader.KillAsync();
        (leader, standby) = (standby, leader);
        await cluster.UntilAsync(() => leader.LeadsAsync());
        await cluster.CheckAsync(leader);
        await cluster.WriteAsync(leader);

        await standby.StartAsync();
        await cluster.UntilAsync(() => standby.IsAsync("/sync"));
        Assert.Equal(Roles(leader, standby), await PatroniCluster.ListAsync(standby));
        await cluster.WriteAsync(leader);
        await cluster.CheckAsync(standby);

        await PatroniCluster.ControlAsync(leader, "switchover", "--master", leader.Name, "--candidate", standby.Name, "--force");
        (leader, standby) = (standby, leader);
        await cluster.UntilAsync(() => leader.LeadsAsync());
        await cluster.UntilAsync(() => standby.IsAsync("/sync"));
        Assert.Equal(Roles(leader, standby), await PatroniCluster.ListAsync(leader));
        await cluster.CheckAsync(leader);
        await cluster.WriteAsync(leader);

        await EtcdDiesAndComesBackAsync(etcd, cluster, leader, standby);
    }

    /// <summary>
    /// Enables authentication and creates a user with only the permissions that Patroni's manual requires.
    /// </summary>
    private static async Task EnableAuthAsync(EtcdCtlTool etcdctl, string password)
    {
        await etcdctl.RunAsync("user", "add", "root:root");
        await etcdctl.RunAsync("user", "grant-role", "root", "root");
        await etcdctl.RunAsync("user", "add", $"{PatroniMember.EtcdUser}:{password}");
        await etcdctl.RunAsync("role", "add", "databases");
        await etcdctl.RunAsync("role", "grant-permission", "databases", "readwrite", "/service/", "--prefix");
        await etcdctl.RunAsync("user", "grant-role", PatroniMember.EtcdUser, "databases");
        await etcdctl.RunAsync("auth", "enable");
    }

    private static async Task EtcdDiesAndComesBackAsync(ServerProcess etcd, PatroniCluster cluster, PatroniMember leader, PatroniMember standby)
    {
        var timeline = (await leader.StatusAsync()).GetProperty("timeline").GetInt32();
        await etcd.KillAsync();
        await cluster.UntilAsync(async () => (await leader.StatusAsync()).TryGetProperty("failsafe_mode_is_active", out _));
        await cluster.WriteAsync(leader);
        await etcd.StartAsync();
        await cluster.UntilAsync(async () => !(await leader.StatusAsync()).TryGetProperty("failsafe_mode_is_active", out _));
        await cluster.UntilAsync(() => standby.IsAsync("/sync"));
        Assert.Equal(Roles(leader, standby), await PatroniCluster.ListAsync(standby));
        Assert.Equal(timeline, (await leader.StatusAsync()).GetProperty("timeline").GetInt32());
        await cluster.WriteAsync(leader);
        await cluster.CheckAsync(leader);
        await cluster.CheckAsync(standby);
    }

    private static string Roles(PatroniMember leader, PatroniMember standby) =>
        string.Join(", ", new[] { $"{leader.Name} Leader running", $"{standby.Name} Sync Standby running" }.Order());
}
