using System.Text.Json;
using System.Text.RegularExpressions;
using EtcdNet.Cluster.Tests.Histories;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Cluster.Tests.Joining;

/// <summary>Members with <c>--etcdnet-join</c> that have lost most or all volumes wait for the operator.</summary>
public sealed class DisasterTests
{
    [Fact]
    public async Task A_lost_quorum_stays_lost_until_the_survivor_is_recovered()
    {
        await using var cluster = await ProcessCluster.CreateAsync(new() { JoinListSize = 3 });
        await cluster.LaunchAsync([0, 1, 2], cluster.JoinFlags);
        await cluster.SucceedAsync(0, "put", "key", "value");
        await cluster.AllHaveAsync("value");

        await cluster.LoseVolumesAsync(0, 1);
        await cluster.LaunchAsync([0, 1], cluster.JoinFlags);
        await cluster.WaitsAsync(0, "leader", "etcdnet recover");
        await cluster.WaitsAsync(1, "leader", "etcdnet recover");
        await cluster.UntilAsync(() => cluster.RunAsync(2, "status"),
            static result => result.Output.Contains("Waiting members cannot join without a quorum."));

        await cluster[2].TerminateAsync();
        CommandResult recovery = await Command.RunAsync(
            cluster[2].Target.Binary, ["recover", "--data-dir", cluster[2].DataDirectory, "--yes"]);
        Assert.True(recovery.ExitCode == 0, recovery.ToString());
        await cluster.LaunchAsync([2], cluster.JoinFlags);
        await cluster.VotersAsync(3);
        await cluster.AllHaveAsync("value");
    }

    [Fact]
    public async Task Members_that_return_after_a_recovery_stop_serving_and_keep_their_data()
    {
        await using var cluster = await ProcessCluster.CreateAsync(new() { JoinListSize = 3 });
        await cluster.LaunchAsync([0, 1, 2], cluster.JoinFlags);
        await cluster.VotersAsync(3);
        await cluster.KillAsync(0, 1, 2);
        await Command.RunAsync(cluster[0].Target.Binary, ["recover", "--data-dir", cluster[0].DataDirectory, "--yes"]);
        await cluster.LaunchAsync([0], cluster.JoinFlags);
        await cluster.VotersAsync(1);

        await cluster.LaunchAsync([1, 2], cluster.JoinFlags);

        await cluster.WaitsAsync(1, "removed", "etcdnet recover");
        await cluster.WaitsAsync(2, "removed", "etcdnet recover");
        Assert.True(File.Exists(cluster.At("etcd-1/member/format")));
    }

    [Fact]
    public async Task Backups_are_restored_or_discarded_only_by_a_current_choice()
    {
        await using var cluster = await ProcessCluster.CreateAsync(new() { JoinListSize = 3 });
        string[] flags = [.. cluster.JoinFlags, "--backup-dir", cluster.At("backups"), "--backup-interval", "1s"];
        await cluster.LaunchAsync([0, 1, 2], flags);
        await cluster.WaitsAsync(0, "backups", "mount its volume");
        Directory.CreateDirectory(cluster.At("backups"));
        (string first, long revision) = await BackUpAndLoseAsync(cluster, "first");

        await cluster.LaunchAsync([0, 1, 2], flags);
        await cluster.WaitsAsync(0, "choice", $"--etcdnet-join-recovery=restore:{first}");
        string[] restoring = [.. flags, $"--etcdnet-join-recovery=restore:{first}"];
        await cluster.LaunchAsync([0, 1, 2], restoring);
        await cluster.AllHaveAsync("first");
        (string second, long bumped) = await BackUpAndLoseAsync(cluster, "second");
        Assert.NotEqual(first, second);
        Assert.InRange(bumped, revision + 1_000_000_000, long.MaxValue);

        await cluster.LaunchAsync([0, 1, 2], restoring);
        for (int i = 0; i < 3; i++)
            await cluster.WaitsAsync(i, "choice", $"discard:{second}");
        await cluster.LaunchAsync([0, 1, 2], [.. flags, $"--etcdnet-join-recovery=discard:{second}"]);
        await cluster.AllHaveAsync("");
    }

    [Fact]
    public async Task All_members_wait_for_a_snapshot_file_and_restore_it_only_once()
    {
        await using var cluster = await ProcessCluster.CreateAsync(new() { JoinListSize = 3 });
        string[] flags = [.. cluster.JoinFlags, $"--etcdnet-join-recovery=snapshot:{cluster.At("saved.db")}"];
        await cluster.LaunchAsync([0, 1, 2], flags);
        await cluster.WaitsAsync(0, "restore", "saved.db");

        await using var source = await ProcessCluster.CreateAsync(new() { Size = 1, JoinListSize = 1 });
        await source.LaunchAsync([0], source.StaticFlags);
        await source.SucceedAsync(0, "put", "key", "saved");
        await source.SucceedAsync(0, "snapshot", "save", cluster.At("saved.db"));
        await cluster.AllHaveAsync("saved");

        Assert.Contains("\"revision\":1000000003,", await cluster.SucceedAsync(0, "put", "key", "later", "-w", "json"));
        await cluster.LoseVolumesAsync(0);
        await cluster.LaunchAsync([0, 1, 2], flags);
        await cluster.AllHaveAsync("later");
    }

    /// <summary>Writes a value, waits until each member has backed it up, and deletes all volumes.</summary>
    private static async Task<(string History, long Revision)> BackUpAndLoseAsync(ProcessCluster cluster, string value)
    {
        long revision = JsonElement.Parse(await cluster.SucceedAsync(0, "put", "key", value, "-w", "json"))
            .GetProperty("header").GetProperty("revision").GetInt64();
        await cluster.AllHaveAsync(value);
        string history = await HistorySteps.CommonIdAsync(cluster[0], cluster[1], cluster[2]);
        for (int i = 0; i < 3; i++)
        {
            await cluster.UntilAsync(() => Task.FromResult(cluster[i].LogSinceStart), log =>
                Regex.Matches(log, "verified a backup.*\"revision\":(\\d+)")
                    .Any(match => long.Parse(match.Groups[1].Value, null) >= revision));
        }
        await cluster.LoseVolumesAsync(0, 1, 2);
        return (history, revision);
    }
}
