using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;
using static EtcdNet.Cluster.Tests.Histories.HistorySteps;

namespace EtcdNet.Cluster.Tests.Histories;

/// <summary>Checks that lost volumes and partial restores neither mix two histories nor overwrite data.</summary>
public sealed class MistakeTests
{
    [Fact]
    public async Task A_member_with_data_stays_out_of_the_cluster_that_two_empty_members_began()
    {
        await using ProcessCluster cluster = await StartAsync();
        (ServerProcess intact, ServerProcess[] lost) = Split(cluster);
        await intact.PutAsync("k", "old");
        string old = await CommonIdAsync([intact, .. lost]);
        await intact.TerminateAsync();
        await Task.WhenAll(lost.Select(static server => server.WipeAsync()));
        await StartAllAsync(lost);
        await lost[0].PutAsync("k", "new");
        Assert.NotEqual(old, await CommonIdAsync(lost));

        intact.Launch();
        foreach (ServerProcess server in lost.Append(intact))
            await server.LogsAsync("the two members belong to different histories");
        Assert.Contains("\netcdnet_server_history_conflicts 1\n", await lost[0].MetricsAsync());
        Assert.Equal(("old", "new"), (await intact.GetAsync("k", "s"), await lost[0].GetAsync("k")));

        // A forced recovery keeps the data, begins a third history, and stops the other members.
        await intact.TerminateAsync();
        await using var alone = ServerProcess.Create(
            intact.Target, new ServerPlace(intact.Name, intact.Endpoint, intact.PeerUrl), intact.DataDirectory,
            "--force-new-cluster");
        await alone.StartAsync();
        Assert.Equal("old", await alone.GetAsync("k"));
        Assert.NotEqual(old, await CommonIdAsync(alone));
        await Task.WhenAll(lost.Select(static server => server.WaitForExitAsync()));
    }

    [Fact]
    public async Task A_wiped_member_that_starts_first_does_not_rejoin()
    {
        await using ProcessCluster cluster = await StartAsync();
        (ServerProcess wiped, ServerProcess[] others) = Split(cluster);
        await wiped.PutAsync("k", "v");
        await Task.WhenAll(others.Select(static server => server.TerminateAsync()));
        await wiped.WipeAsync();
        wiped.Launch();
        await wiped.LogsAsync("serving clients anyway");

        others[0].Launch();
        await wiped.LogsAsync("has already been bootstrapped, but this data directory is new");
        await others[0].LogsAsync("now has an empty or restored data directory");
        CommandResult read = await EtcdCtl.TryAsync(wiped.Endpoint, "get", "k", "--consistency", "s");
        Assert.Contains("does not have the data of its peers", read.Error);
        await others[1].StartAsync();
        Assert.Equal("v", await others[0].GetAsync("k"));
        Assert.DoesNotContain("peer became active", wiped.LogSinceStart);
    }

    [Fact]
    public async Task Empty_members_do_not_begin_a_second_cluster_beside_a_member_with_data()
    {
        ServerPlace[] places =
            [.. Enumerable.Range(0, 3).Select(static number => ServerPlace.OnLoopback($"m{number}"))];
        string all = string.Join(',', places.Select(static place => place.InitialCluster));
        await using var first = ServerProcess.Create(ServerTarget.EtcdNet, places[0]);
        await using var second = ServerProcess.Create(ServerTarget.EtcdNet, places[1] with { InitialCluster = all });
        await using var third = ServerProcess.Create(ServerTarget.EtcdNet, places[2] with { InitialCluster = all });
        await first.StartAsync();
        second.Launch();
        await second.LogsAsync("it has the data of a cluster with another ID");

        // The second member remembers that while the first is down.
        await first.TerminateAsync();
        await second.KillAsync();
        second.Launch();
        third.Launch();
        await second.LogsAsync("this new member waits for a majority of the other members");
        Assert.DoesNotContain("belongs to history", second.Log + third.Log);

        await using var emptied = ServerProcess.Create(ServerTarget.EtcdNet, places[0] with { InitialCluster = all });
        await emptied.StartAsync();
        await Task.WhenAll(second.WaitUntilReadyAsync(), third.WaitUntilReadyAsync());
        await CommonIdAsync(emptied, second, third);
    }

    [Fact]
    public async Task Members_that_are_restored_one_by_one_form_a_cluster_only_from_the_same_state()
    {
        using var directory = new TempDirectory();
        string snapshot = directory.At("snapshot.db");
        await using ProcessCluster cluster = await StartAsync();
        (ServerProcess last, ServerProcess[] restored) = Split(cluster);
        await last.PutAsync("k", "saved");
        await EtcdCtl.UntilDoneAsync(last.Endpoint, "snapshot", "save", snapshot);
        await last.PutAsync("k", "later");
        string old = await CommonIdAsync(last);

        await RestoreAsync(restored[0], []);
        await restored[0].LogsAsync("this member was restored from a snapshot, but the peer was not");
        await RestoreAsync(restored[1], ["--bump-revision", "1000000000", "--mark-compacted"]);
        await Task.WhenAll(restored.Select(static server => server.WaitUntilReadyAsync()));
        Assert.Equal(("saved", "later"), (await restored[0].GetAsync("k"), await last.GetAsync("k", "s")));

        await RestoreAsync(last, ["--bump-revision=0"]);
        await last.LogsAsync("the two members did not start from the same data");
        await RestoreAsync(last, []);
        Assert.Equal("saved", await last.GetAsync("k"));
        Assert.NotEqual(old, await CommonIdAsync([last, .. restored]));

        async Task RestoreAsync(ServerProcess server, string[] options)
        {
            await server.WipeAsync();
            string all = string.Join(',', restored.Append(last).Select(static each => $"{each.Name}={each.PeerUrl}"));
            CommandResult result = await Command.RunAsync(server.Target.Binary,
            [
                "snapshot", "restore", snapshot, "--data-dir", server.DataDirectory, "--name", server.Name,
                "--initial-advertise-peer-urls", server.PeerUrl, "--initial-cluster", all, .. options,
            ]);
            Assert.True(result.ExitCode == 0, result.Error);
            server.Launch();
        }
    }

    private static Task<ProcessCluster> StartAsync() =>
        ProcessCluster.StartAsync(new() { Target = ServerTarget.EtcdNet });

    private static (ServerProcess First, ServerProcess[] Others) Split(ProcessCluster cluster) =>
        (cluster.Members[0].Server, [.. cluster.Members.Skip(1).Select(static member => member.Server)]);
}
