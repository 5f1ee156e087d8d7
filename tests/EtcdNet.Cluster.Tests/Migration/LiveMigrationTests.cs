using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing;
using EtcdNet.Testing.Histories;
using EtcdNet.Testing.Load;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Cluster.Tests.Migration;

/// <summary>
/// Moves three etcd 3.5 members to EtcdNet and back under writes, watches and leases. <c>etcdnet migrate run</c> is
/// rolled back in one direction and killed in the other. In the soak, every step fails or is killed in both.
/// </summary>
public sealed class LiveMigrationTests(ITestOutputHelper output)
{
    private const string Etcd = "etcd";
    private const string Ours = "etcdnet";
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);
    private readonly LoadProgress _progress = new();

    [Fact]
    public async Task A_secure_cluster_moves_to_EtcdNet_and_back_despite_failures()
    {
        int seed = TestSeed.Next();
        await using var cluster = new SecureCluster();
        await cluster.StartAsync();
        await using var watcher = new EventWatcher("w", 0, cluster.Endpoints);
        await using var holder = new LeaseHolder(2, seed, cluster.Endpoints);
        watcher.Start();
        holder.Start();
        var registers = new Registers(1);
        using RegisterClient first = new("c0", seed, cluster.Endpoints, registers, _progress);
        using RegisterClient second = new("c1", seed + 1, cluster.Endpoints, registers, _progress);
        using var stop = new CancellationTokenSource();
        Task load = Task.WhenAll(first.RunAsync(stop.Token), second.RunAsync(stop.Token));
        try
        {
            CommandResult plan = await cluster.Members[0].PlanAsync();
            Assert.True(plan.ExitCode == 0, plan.Output + plan.Error);
            await MoveAsync(cluster, Ours);
            await DowngradeAsync(cluster);
            await MoveAsync(cluster, Etcd);
            CommandResult repeated = await cluster.Members[2].MigrateAsync(Etcd);
            Assert.Contains("nothing to do", repeated.Output, StringComparison.Ordinal);
        }
        catch
        {
            foreach (ScriptedMember member in cluster.Members)
                output.WriteLine($"{member.Name}:\n{member.Log}");
            throw;
        }
        finally
        {
            await stop.CancelAsync();
            await load;
        }

        await VerifyAsync(cluster, watcher, [.. first.Operations, .. second.Operations]);
        await holder.CheckAsync();
        Assert.True(holder.Renewals > 0);
    }

    private static async Task DowngradeAsync(SecureCluster cluster)
    {
        ScriptedMember member = cluster.Members[0];
        for (int i = 0; i < cluster.Members.Length; i++)
            await Deadline.UntilAsync(async () => (await cluster.StatusAsync(i)).StorageVersion == "3.6.0", s_limit);
        CommandResult plan = await member.PlanAsync("--to", Etcd, "--etcd-version", "3.5");
        Assert.Equal(1, plan.ExitCode);
        Assert.Contains("etcdnet downgrade enable 3.5", plan.Output, StringComparison.Ordinal);
        Assert.DoesNotContain("the-password", plan.Output, StringComparison.Ordinal);
        AssertFailed(await member.MigrateAsync(Etcd), "downgrade enable 3.5", "was not stopped");
        var enable = new DowngradeRequest { Action = DowngradeRequest.Types.DowngradeAction.Enable, Version = "3.5" };
        await cluster.CallAsync<DowngradeResponse>(0, "Maintenance/Downgrade", enable);
        for (int i = 0; i < cluster.Members.Length; i++)
            await Deadline.UntilAsync(async () => (await cluster.StatusAsync(i)).StorageVersion == "3.5.0", s_limit);
    }

    private static async Task VerifyAsync(SecureCluster cluster, EventWatcher watcher, ClientOperation[] operations)
    {
        const string End = Registers.Prefix + "end";
        var put = new PutRequest { Key = ByteString.CopyFromUtf8(End), Value = ByteString.CopyFromUtf8("1") };
        long last = (await cluster.CallAsync<PutResponse>(0, "KV/Put", put)).Header.Revision;
        List<StoreEvent>? truth = null;
        foreach (ScriptedMember member in cluster.Members)
        {
            List<StoreEvent> events =
                await EventWatcher.ReadAsync(new Uri(member.ClientUrl), 1, last, cluster.Endpoints.Tls);
            truth ??= events;
            Assert.Equal(truth, events);
        }
        new HistoryJudge().Judge(operations, truth!.FindAll(static change => change.Key != End));
        await watcher.CatchUpAsync(last, truth);
    }

    private static void AssertFailed(CommandResult result, string cause, string state)
    {
        Assert.True(result.ExitCode == 1, result.Output + result.Error);
        Assert.Contains(cause, result.Error, StringComparison.Ordinal);
        Assert.Contains(state, result.Error, StringComparison.Ordinal);
    }

    private static async Task AssertRunsAsync(SecureCluster cluster, int number, string program)
    {
        string version = (await cluster.StatusAsync(number)).Version;
        Assert.StartsWith(program == Etcd ? "3.5." : "3.6.", version, StringComparison.Ordinal);
    }

    /// <summary>Fails the steps check, backup, stop and convert.</summary>
    private static async Task FailBeforeStartAsync(SecureCluster cluster, int number, string target)
    {
        ScriptedMember member = cluster.Members[number];
        AssertFailed(await member.MigrateAsync(target, "--backup-dir", member.At("none")), "none", "was not stopped");

        // The cluster is healthy while the stop command waits, so only the lock keeps a second host out.
        CommandResult holding = await member.FailAfterAsync(target, "before-stop", 4, async () =>
        {
            CommandResult competing = await cluster.Members[number + 1].MigrateAsync(target, "--timeout", "300ms");
            AssertFailed(competing, "another host", "was not stopped");
        });
        AssertFailed(holding, "exited with 4", "Rolled back");

        // A file at the path of the staging directory makes the conversion fail.
        string staging = target == Etcd ? "data/unfinished-export" : "data/unfinished-import";
        await File.WriteAllTextAsync(member.At(staging), "");
        AssertFailed(await member.MigrateAsync(target), staging, "Rolled back");
        File.Delete(member.At(staging));
    }

    /// <summary>Kills the leader's migration at the steps move-leader, stop, start, catch-up and compare.</summary>
    private static async Task InterruptLeaderAsync(SecureCluster cluster, int number, string target)
    {
        ScriptedMember member = cluster.Members[number];
        await cluster.LeadAsync(number);
        await member.KillAtAsync(target, "move-leader", "--stop", "false");

        // The script waits for the lock, because the next stop command fails and is excused only if the server is down.
        string locked = target == Etcd ? "data/member/lock" : "data/member/snap/db";
        await member.InjectAsync("after-stop", $"flock {locked} true; kill -KILL $caller");
        Assert.Equal(ScriptedMember.Killed, (await member.MigrateAsync(target)).ExitCode);
        await member.InjectAsync("after-start", "kill -KILL $caller");
        Assert.Equal(ScriptedMember.Killed, (await member.MigrateAsync(target)).ExitCode);

        // The next run probes the locks, which could keep a server that is still starting from taking them.
        await AssertRunsAsync(cluster, number, target);
        await member.KillAtAsync(target, "catch-up");
        await member.KillAtAsync(target, "compare");
    }

    private async Task MoveAsync(SecureCluster cluster, string target)
    {
        Func<SecureCluster, int, string, Task>[] failures =
            [FailBeforeStartAsync, RollBackAfterWritesAsync, InterruptLeaderAsync];
        for (int number = 0; number < failures.Length; number++)
        {
            if (Soak.IsOn || number == (target == Ours ? 1 : 2))
                await failures[number](cluster, number, target);
            await FinishAsync(cluster, number, target);
        }
    }

    /// <summary>
    /// Kills the conversion. The start command then fails after the new program has acknowledged writes as the leader,
    /// and the rollback must keep them.
    /// </summary>
    private async Task RollBackAfterWritesAsync(SecureCluster cluster, int number, string target)
    {
        ScriptedMember member = cluster.Members[number];
        await member.KillAtAsync(target, "convert", "--start", "false", "--rollback-stop", "false");
        CommandResult failing = await member.FailAfterAsync(target, "after-start", 5, async () =>
        {
            await AssertRunsAsync(cluster, number, target);
            await cluster.LeadAsync(number);
            await _progress.MoreWritesAsync(20);
        });
        AssertFailed(failing, "exited with 5", "Rolled back");
        await AssertRunsAsync(cluster, number, target == Etcd ? Ours : Etcd);
    }

    private async Task FinishAsync(SecureCluster cluster, int number, string target)
    {
        ScriptedMember member = cluster.Members[number];
        CommandResult result = await member.MigrateAsync(target);
        output.WriteLine($"{member.Name} to {target}:\n{result.Output}");
        Assert.True(result.ExitCode == 0, result.Output + result.Error);
        await AssertRunsAsync(cluster, number, target);
        string journal = await File.ReadAllTextAsync(member.JournalPath);
        Assert.DoesNotContain("the-password", journal, StringComparison.Ordinal);
        await _progress.MoreWritesAsync(10);
    }
}
