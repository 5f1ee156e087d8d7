using System.Net;
using System.Text.RegularExpressions;
using EtcdNet.Cluster.Tests.Histories;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Cluster.Tests.Procedures;

/// <summary>Members without <c>--etcdnet-join</c> that have lost their volumes, but not all of their backups.</summary>
public sealed partial class LostVolumeTests
{
    private const string Waits = "this member has no data, but its cluster has backups";

    [Fact]
    public async Task Members_from_init_wait_and_start_as_each_is_restored()
    {
        await using var site = new Site();
        await site.CreateAsync(joins: false);
        await site.SaveAsync();
        await site.RunAsync("rm -r host?/lib/*");
        foreach (int host in (int[])[1, 2, 3])
            await site.TakeAsync(new("start", Step.Start, host));
        await UntilAsync(site, () => Enumerable.Range(1, 3).All(host => site.HasLogged(host, Waits)));
        string doctor = (await site.TryAsync("etcdnet doctor")).Output;
        Assert.Contains("its cluster has backups", doctor);
        Assert.DoesNotContain("by hand", doctor);

        await RestoreAsync(1);
        await RestoreAsync(2);
        await UntilAsync(site, () => site.IsReady(1) && site.IsReady(2));
        // The last member leaves its directory to the restore, even if it finds the others running.
        await site.TakeAsync(new("restart", Step.Restart, 3));
        await UntilAsync(site, () => site.HasLogged(3, Waits));
        await RestoreAsync(3);
        await UntilAsync(site, () => site.IsReady(3));
        Assert.Equal("2\n", await site.RunAsync(
            "ETCDCTL_ENDPOINTS=https://127.0.0.3:$client_port etcdnet get /late --print-value-only"));
        Assert.Contains("Status: true", await site.RunAsync("etcdnet auth status"));

        Task RestoreAsync(int host) =>
            site.RunAsync($"cd host{host}; etcdnet snapshot restore ../cluster/saved.db --config-file etc/etcdnet.yml");
    }

    [Fact]
    public async Task Members_from_init_start_over_with_the_logged_line_in_their_files()
    {
        await using var site = new Site();
        await site.CreateAsync(joins: false);
        await site.SaveAsync();
        await site.RunAsync("rm -r host?/lib/*");
        await site.TakeAsync(new("start", Step.Start, 1));
        await UntilAsync(site, () => site.HasLogged(1, Waits));
        string line = DiscardInFile().Match((await site.TryAsync("etcdnet doctor -w json")).Output).Value;
        Assert.NotEmpty(line);

        await site.RunAsync($"for file in host[123]/etc/etcdnet.yml; do echo '{line}' >> $file; done");
        await site.StartAsync([1, 2, 3]);

        Assert.Equal("", await site.RunAsync("etcdnet get /late"));
    }

    [Fact]
    public async Task One_member_with_backups_holds_back_the_others_until_they_are_discarded()
    {
        await using var cluster = await ProcessCluster.CreateAsync(new() { Target = ServerTarget.EtcdNet });
        (ClusterMember first, ClusterMember[] others) = (cluster.Members[0], [.. cluster.Members.Skip(1)]);
        string backups = cluster.At("backups");
        first.Flags.AddRange(["--backup-dir", backups, "--backup-interval=1s"]);
        await cluster.StartAllAsync();
        await first.Server.PutAsync("k", "v");
        await Deadline.UntilAsync(
            () => Task.FromResult(Directory.Exists(backups) && Directory.GetFiles(backups, "*_2.db*").Length > 0),
            ProcessCluster.Limit);
        await Task.WhenAll(cluster.Members.Select(static member => member.WipeAsync()));

        await first.LaunchAsync();
        await first.Server.LogsAsync(Waits);
        foreach (ClusterMember other in others)
            await other.LaunchAsync();
        foreach (ClusterMember other in others)
            await other.Server.LogsAsync("did not start from the same data");
        Assert.DoesNotContain(cluster, static server => server.Log.Contains("belongs to history"));
        Assert.False(Directory.Exists(first.DataDirectory));

        await first.StartAsync(Discard().Match(first.Server.Log).Value);
        Assert.Equal("", await others[0].Server.GetAsync("k"));
        await Deadline.UntilAsync(
            async () => Restored().IsMatch(await first.Server.MetricsAsync()), ProcessCluster.Limit);
    }

    [Fact]
    public async Task A_late_initial_member_joins_the_cluster_that_has_written_the_backups()
    {
        await using var cluster = await ProcessCluster.CreateAsync(new() { Target = ServerTarget.EtcdNet });
        string backups = Directory.CreateDirectory(cluster.At("backups")).FullName;
        string[] flags = ["--backup-dir", backups, "--backup-interval=1s"];
        await Task.WhenAll(cluster.Members.Take(2).Select(member => member.StartAsync(flags)));
        await cluster[0].PutAsync("k", "v");
        await Deadline.UntilAsync(
            () => Task.FromResult(Directory.GetFiles(backups, "*_2.db*").Length > 0), ProcessCluster.Limit);

        await cluster.Members[2].StartAsync(flags);

        Assert.Equal("v", await cluster[2].GetAsync("k"));
    }

    [Fact]
    public async Task A_first_start_waits_for_an_unreachable_bucket_and_passes_the_liveness_probe()
    {
        await using var cluster = await ProcessCluster.CreateAsync(new() { Target = ServerTarget.EtcdNet, Size = 1 });
        ClusterMember member = cluster.Members[0];
        Dictionary<string, string> keys = new() { ["AWS_ACCESS_KEY_ID"] = "id", ["AWS_SECRET_ACCESS_KEY"] = "secret" };
        (keys["HOME"], keys["AWS_EC2_METADATA_DISABLED"], keys["no_proxy"]) = (cluster.At(""), "true", "127.0.0.1");
        member.Place = member.Place with { Environment = keys };
        member.Flags.AddRange(
        [
            "--backup-s3-bucket=bucket", "--backup-s3-region=us-east-1",
            $"--backup-s3-endpoint=http://127.0.0.1:{FreePorts.Take(1)[0]}",
        ]);
        await member.LaunchAsync("--backup-interval=1h");
        await member.Server.LogsAsync("cannot tell whether its cluster has backups");

        using var http = new HttpClient { BaseAddress = member.Server.ClientUrl };
        using HttpResponseMessage ready = await http.GetAsync(new Uri("/readyz", UriKind.Relative));
        Assert.Equal(HttpStatusCode.ServiceUnavailable, ready.StatusCode);
        Assert.Equal("ok\n", await http.GetStringAsync(new Uri("/livez", UriKind.Relative)));
        Assert.Equal(0, await member.Server.TerminateAsync());
        await member.StartAsync("--backup-interval=0");
        Assert.True(await member.ServesAsync());
    }

    private static Task UntilAsync(Site site, Func<bool> condition) =>
        Deadline.UntilAsync(() => Task.FromResult(condition()), Site.Limit, () => site.Logs);

    [GeneratedRegex("--etcdnet-join-recovery=discard:[0-9a-f]{16}")]
    private static partial Regex Discard();

    [GeneratedRegex("etcdnet-join-recovery: discard:[0-9a-f]{16}")]
    private static partial Regex DiscardInFile();

    [GeneratedRegex(@"^etcdnet_backup_unrestored\{.*\} 0$", RegexOptions.Multiline)]
    private static partial Regex Restored();
}
