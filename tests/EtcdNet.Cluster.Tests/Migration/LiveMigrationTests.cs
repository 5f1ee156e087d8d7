using EtcdNet.Cluster.Tests.Load;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing;
using EtcdNet.Testing.Histories;
using EtcdNet.Testing.Processes;
using Google.Protobuf;
using Xunit.Abstractions;

namespace EtcdNet.Cluster.Tests.Migration;

/// <summary>
/// Moves three etcd 3.5 members to EtcdNet and back under writes, watches and leases. Every step of
/// <c>etcdnet migrate run</c> fails or is killed in at least one of the six conversions.
/// </summary>
[Trait("needs", "tools")]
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
            await MoveToEtcdNetAsync(cluster);
            await DowngradeAsync(cluster);
            await MoveToEtcdAsync(cluster);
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
        Assert.Contains("etcdctl downgrade enable 3.5", plan.Output, StringComparison.Ordinal);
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

    private async Task MoveToEtcdNetAsync(SecureCluster cluster)
    {
        ScriptedMember member = cluster.Members[0];
        CommandResult plan = await member.PlanAsync();
        Assert.True(plan.ExitCode == 0, plan.Output + plan.Error);
        AssertFailed(await member.MigrateAsync(Ours, "--backup-dir", member.At("none")), "none", "was not stopped");

        // The cluster is healthy while the stop command waits, so only the lock keeps a second host out.
        CommandResult holding = await member.FailAfterAsync(Ours, "before-stop", 4, async () =>
        {
            CommandResult competing = await cluster.Members[1].MigrateAsync(Ours, "--timeout", "300ms");
            AssertFailed(competing, "another host", "was not stopped");
        });
        AssertFailed(holding, "exited with 4", "Rolled back");
        await FinishAsync(cluster, 0, Ours);

        // The start command fails only after EtcdNet has acknowledged writes, which the rollback must keep.
        member = cluster.Members[1];
        await member.KillAtAsync(Ours, "convert", "--start", "false", "--rollback-stop", "false");
        CommandResult failing = await member.FailAfterAsync(Ours, "after-start", 5, async () =>
        {
            await cluster.LeadAsync(1);
            await _progress.MoreWritesAsync(20);
        });
        AssertFailed(failing, "exited with 5", "Rolled back");
        await FinishAsync(cluster, 1, Ours);

        member = cluster.Members[2];
        await cluster.LeadAsync(2);
        await member.KillAtAsync(Ours, "move-leader", "--stop", "false");
        // The script waits for etcd's lock, because the next stop command fails and is excused only if etcd is down.
        await member.InjectAsync("after-stop", "flock data/member/snap/db true; kill -KILL $caller");
        Assert.Equal(137, (await member.MigrateAsync(Ours)).ExitCode);
        await FinishAsync(cluster, 2, Ours);
    }

    private async Task MoveToEtcdAsync(SecureCluster cluster)
    {
        // A file in place of the staging directory makes the export fail.
        ScriptedMember member = cluster.Members[0];
        await File.WriteAllTextAsync(member.At("data/unfinished-export"), "");
        AssertFailed(await member.MigrateAsync(Etcd), "unfinished-export", "Rolled back");
        File.Delete(member.At("data/unfinished-export"));
        await member.KillAtAsync(Etcd, "catch-up");
        await FinishAsync(cluster, 0, Etcd);

        member = cluster.Members[1];
        await member.InjectAsync("after-start", "kill -KILL $caller");
        Assert.Equal(137, (await member.MigrateAsync(Etcd)).ExitCode);
        await FinishAsync(cluster, 1, Etcd);

        member = cluster.Members[2];
        await member.KillAtAsync(Etcd, "compare");
        await FinishAsync(cluster, 2, Etcd);
        Assert.Contains("nothing to do", (await member.MigrateAsync(Etcd)).Output, StringComparison.Ordinal);
    }

    private async Task FinishAsync(SecureCluster cluster, int number, string target)
    {
        ScriptedMember member = cluster.Members[number];
        CommandResult result = await member.MigrateAsync(target);
        output.WriteLine($"{member.Name} to {target}:\n{result.Output}");
        Assert.True(result.ExitCode == 0, result.Output + result.Error);
        string version = (await cluster.StatusAsync(number)).Version;
        Assert.StartsWith(target == Etcd ? "3.5." : "3.6.", version, StringComparison.Ordinal);
        string journal = await File.ReadAllTextAsync(member.At("data/fixtures/etcdnet/migration.json"));
        Assert.DoesNotContain("the-password", journal, StringComparison.Ordinal);
        await _progress.MoreWritesAsync(10);
    }
}
