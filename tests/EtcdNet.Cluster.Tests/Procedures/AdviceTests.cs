using EtcdNet.Cluster.Tests.Deployment;
using EtcdNet.Cluster.Tests.Observing;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Cluster.Tests.Procedures;

/// <summary>Follows what the commands print or write, on a cluster from <c>etcdnet init</c>.</summary>
public sealed class AdviceTests
{
    [Fact]
    public async Task Member_add_names_the_lost_member_and_the_command_that_removes_it()
    {
        const string Add = """
            endpoints=$ETCDCTL_ENDPOINTS; unset ETCDCTL_ENDPOINTS
            etcdnet member add etcd5 --learner --peer-urls https://127.0.0.5:$peer_port --endpoints $endpoints
            """;
        await using var site = new Site();
        await site.CreateAsync();
        await site.TakeAsync(new("stop", Step.Stop, 3));
        string removal = await UntilAdvisedAsync("unhealthy cluster", "Member etcd3 is not connected");
        await site.RunAsync($"unset ETCDCTL_ENDPOINTS; {removal}");
        await Deadline.UntilAsync(async () => (await site.TryAsync(Add)).ExitCode == 0, Site.Limit);

        // The learner never starts, and keeps its address.
        await site.RunAsync(
            $"unset ETCDCTL_ENDPOINTS; {await UntilAdvisedAsync("Peer URLs already exists", "is not connected")}");
        Assert.Equal("etcd1\netcd2\n", await site.RunAsync("etcdnet member list | cut -d' ' -f3 | tr -d , | sort"));

        async Task<string> UntilAdvisedAsync(string cause, string advice)
        {
            string error = "";
            await Deadline.UntilAsync(
                async () => (error = (await site.TryAsync(Add)).Error).Contains(advice), Site.Limit, () => error);
            Assert.Contains($"etcdserver: {cause}", error);
            return Assert.Single(error.Split('\n'), static line => line.Contains("member remove"));
        }
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_replica_joins_by_the_printed_steps_and_the_commands_work_through_it(bool joins)
    {
        const string OnReplica = "export ETCDCTL_ENDPOINTS=https://127.0.0.5:$client_port;";
        await using var site = new Site();
        await site.CreateAsync(joins);
        string[] commands = [.. (await site.RunAsync("etcdnet cert member reader=127.0.0.5 --role replica")).Split('\n')
            .Where(static line => line.StartsWith("    etcdnet ", StringComparison.Ordinal))];
        Assert.Equal(joins ? 1 : 2, commands.Length);
        if (!joins)
            await Deadline.UntilAsync(async () => (await site.TryAsync(commands[0])).ExitCode == 0, Site.Limit);
        await site.RunAsync("cp cluster/reader/* host5/etc");
        await site.TakeAsync(new("start", Step.Start, 5));
        await Deadline.UntilAsync(() => Task.FromResult(site.IsReady(5)), Site.Limit, () => site.Logs);
        await site.RunAsync(commands[^1]);

        Assert.Equal("2\n", await site.RunAsync($"{OnReplica} etcdnet get /late --print-value-only"));
        await site.RunAsync($"{OnReplica} etcdnet health; etcdnet endpoint health; etcdnet user add ops:secret");
        await site.RunAsync($"{OnReplica} etcdnet user grant-role ops root");
        string doctor = await site.RunAsync($"{OnReplica} etcdnet doctor --verbose --user ops:secret || true");
        Assert.Contains("The hashes of 4 members agree.", doctor);
        Assert.Contains("has 1 replica and 0 arbiters", doctor);
        Assert.DoesNotMatch("promote|initial-cluster", doctor);
    }

    [Fact]
    public async Task The_audit_names_the_user_and_omits_the_leases_and_events_of_Kubernetes()
    {
        await using var site = new Site();
        await site.CreateAsync();
        await site.RunAsync("""
            export ETCDCTL_ENDPOINTS=${ETCDCTL_ENDPOINTS%%,*}
            for key in leases/node masterleases/10.0.0.1 events/pod pods/web; do etcdnet put /registry/$key 1; done
            """);
        string lines = "";
        await Deadline.UntilAsync(
            async () => (lines = (await site.TryAsync("grep /registry/ host1/log/audit.log")).Output).Contains("pods"),
            Site.Limit);
        Assert.Contains("\"user\":\"root\"", Assert.Single(lines.Trim().Split('\n')));
    }

    [Fact]
    public async Task A_revert_to_the_revision_of_a_deletion_names_the_one_before()
    {
        const string Advice =
            "Revision 4 is the one that deleted keys with this prefix. For the state before it, use --to-revision 3.";
        await using var site = new Site();
        await site.CreateAsync();
        await site.RunAsync("""
            etcdnet del /late; etcdnet put /other 1
            ETCDCTL_ENDPOINTS=${ETCDCTL_ENDPOINTS%%,*} etcdnet snapshot save after.db
            """);
        await site.TakeAsync(new("stop", Step.Stop, 3));
        foreach (string source in (string[])["", "--source after.db", "--source host3/backups"])
        {
            Assert.Contains(Advice, await site.RunAsync($"etcdnet revert /late --to-revision 4 {source}"));
            Assert.DoesNotContain("deleted keys", await site.RunAsync($"""
                etcdnet revert /late --to-revision 1 --dry-run {source}
                etcdnet revert /early --to-revision 4 {source}
                """));
            Assert.Contains("1 added", await site.RunAsync($"etcdnet revert /late --to-revision 3 --dry-run {source}"));
        }
        await site.RunAsync("etcdnet compaction 4");
        Assert.EndsWith("Nothing was changed.\n", await site.RunAsync("etcdnet revert /late --to-revision 4"));
    }

    [Fact]
    public async Task Prometheus_scrapes_all_members_with_a_certificate_that_cannot_read_keys()
    {
        await using var site = new Site();
        await site.CreateAsync();
        string folder = site.At("cluster/clients/_prometheus");
        File.Copy(DockerFolder.PathOf("alerts.yml"), $"{folder}/alerts.yml");
        await site.RunAsync($"{Require.Program("promtool")} check config '{folder}/prometheus.yml'");
        await using var prometheus = new PrometheusServer($"{folder}/prometheus.yml");
        await Deadline.UntilAsync(
            async () => await prometheus.QueryAsync("etcd_server_has_leader{job='etcd'}") is [1, 1, 1], Site.Limit);
        CommandResult read = await site.TryAsync($". '{folder}/client.env'; etcdnet get /early");
        Assert.Contains("permission denied", read.Error);
    }
}
