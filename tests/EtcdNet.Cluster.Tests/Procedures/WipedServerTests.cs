using System.Text.RegularExpressions;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Cluster.Tests.Procedures;

/// <summary>Servers from <c>etcdnet init</c>, with TLS and authentication, that lose their volumes.</summary>
public sealed partial class WipedServerTests
{
    private const string OnThird = "export ETCDCTL_ENDPOINTS=https://127.0.0.3:$client_port;";

    [Fact]
    public async Task One_returns_as_a_voter_with_all_data_but_a_majority_waits()
    {
        await using var site = new Site();
        await site.CreateAsync();
        string formerId = (await site.RunAsync("id_of 3")).Trim();

        await WipeAsync(site, "{lib,backups}", 3);
        await Deadline.UntilAsync(
            async () => (await site.TryAsync($"{OnThird} etcdnet member list")).Lines is [_, _, _] members
                && members.All(line => line.EndsWith(", false") && !line.Contains(formerId)),
            Site.Limit, () => site.Logs);

        // The quorum now needs the new member.
        await site.TakeAsync(new("stop", Step.Stop, 1));
        await Deadline.UntilAsync(
            async () => (await site.TryAsync($"{OnThird} etcdnet put /new 3")).ExitCode == 0, Site.Limit);
        Assert.Equal("1\n2\n3\n", await site.RunAsync($"{OnThird} etcdnet get --prefix / --print-value-only"));
        Assert.Contains("permission denied", (await site.TryAsync(
            $". cluster/clients/_prometheus/client.env; {OnThird} etcdnet get /early")).Error);

        // Not even backups show these two that the stopped member has data.
        await WipeAsync(site, "{lib,backups}", 2, 3);
        await UntilLoggedAsync(site, "a new cluster needs every member to confirm that it is empty", 2, 3);
        await site.TakeAsync(new("start", Step.Start, 1));
        await UntilLoggedAsync(site, "the cluster's data is on etcd1", 2, 3);
        Assert.False(site.IsReady(2) || site.IsReady(3));
    }

    [Fact]
    public async Task All_wait_while_one_has_backups_until_those_are_discarded()
    {
        await using var site = new Site();
        await site.CreateAsync();
        await site.SaveAsync();
        await site.RunAsync("rm -r host[23]/backups/*");
        await WipeAsync(site, "lib", 1, 2, 3);
        await UntilLoggedAsync(site, "all members are empty, but the cluster has backups", 1);
        await UntilLoggedAsync(site, "etcd1 is not ready to bootstrap", 2, 3);
        string line = DiscardInFile().Match((await site.TryAsync("etcdnet doctor -w json")).Output).Value;
        Assert.NotEmpty(line);

        await site.RunAsync($"for file in host[123]/etc/etcdnet.yml; do echo '{line}' >> $file; done");
        await site.StartAsync([1, 2, 3]);

        Assert.Equal("", await site.RunAsync("etcdnet get /late"));
    }

    [Fact]
    public async Task A_member_that_a_restore_has_skipped_asks_for_the_same_restore()
    {
        await using var site = new Site();
        await site.CreateAsync();
        await site.SaveAsync();
        await site.RunAsync("rm -r host?/lib/*");
        await RestoreAsync(1);
        await RestoreAsync(2);
        foreach (int host in (int[])[1, 2, 3])
            await site.TakeAsync(new("start", Step.Start, host));
        await UntilLoggedAsync(site, "was restored and waits for this member, which is empty", 3);
        Assert.False(site.HasLogged(3, "all members are empty"));

        await RestoreAsync(3);

        await Deadline.UntilAsync(
            async () => (await site.TryAsync("etcdnet get /late --print-value-only")).Output == "2\n", Site.Limit,
            () => site.Logs);

        Task RestoreAsync(int host) =>
            site.RunAsync($"cd host{host}; etcdnet snapshot restore ../cluster/saved.db --config-file etc/etcdnet.yml");
    }

    private static async Task WipeAsync(Site site, string directories, params int[] hosts)
    {
        foreach (int host in hosts)
            await site.TakeAsync(new("stop", Step.Stop, host));
        foreach (int host in hosts)
        {
            await site.RunAsync($"rm -rf host{host}/{directories}/*");
            await site.TakeAsync(new("start", Step.Start, host));
        }
    }

    private static Task UntilLoggedAsync(Site site, string text, params int[] hosts) => Deadline.UntilAsync(
        () => Task.FromResult(hosts.All(host => site.HasLogged(host, text))), Site.Limit, () => site.Logs);

    [GeneratedRegex("etcdnet-join-recovery: discard:[0-9a-f]{16}")]
    private static partial Regex DiscardInFile();
}
