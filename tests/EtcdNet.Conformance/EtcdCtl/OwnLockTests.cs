using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.EtcdCtl;

/// <summary>Tests what the client does about failures, which a comparison with etcdctl does not show.</summary>
public sealed class OwnLockTests
{
    private static readonly TimeSpan s_limit = ProcessCluster.Limit;

    [Fact]
    public async Task Candidates_of_both_programs_keep_their_order_when_their_member_is_killed()
    {
        ServerTarget.RequireEtcdNet();
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(
            new ClusterOptions { HasTls = true, HasAuthentication = true, MemoryMebibytes = 256 });
        string endpoints = string.Join(',', await cluster.EndpointsFromLeaderAsync());
        string[] flags = [.. cluster.ToolFlags, "--endpoints", endpoints, "--dial-timeout=1m", "--command-timeout=1m"];
        string etcdnet = ServerTarget.EtcdNet.Binary;
        await using Command observer = Command.Start(etcdnet, [.. flags, "elect", "-l", "e"]);
        await using Command first = await QueueAsync(etcdnet, 1);
        await using Command second = await QueueAsync(EtcdCtlPrograms.Newer, 2);
        await using Command third = await QueueAsync(etcdnet, 3);
        await AssertLeadsAsync(first, "1");

        await cluster.KillLeaderAsync();
        await cluster.LeaderAsync();
        Assert.Empty(second.TakeLines().Concat(third.TakeLines()));
        await ResignAsync(first);
        await AssertLeadsAsync(second, "2");
        Assert.Empty(third.TakeLines());
        await ResignAsync(second);
        await AssertLeadsAsync(third, "3");
        await ResignAsync(third);
        await ResignAsync(observer);
        Assert.Equal("0\n", await CountAsync());

        // A pipe can be read only once, but this command connects several times.
        CommandResult piped = await Command.RunAsync("bash",
            ["-c", "\"$0\" \"$@\" --cacert <(cat \"$2\") endpoint status", etcdnet, .. flags], limit: s_limit);
        Assert.Equal(2, piped.Lines.Length);

        async Task<string> CountAsync() =>
            (await Command.RunAsync(etcdnet, [.. flags, "get", "e/", "--prefix", "--count-only"])).Output;

        async Task<Command> QueueAsync(string program, int place)
        {
            var candidate = Command.Start(program, [.. flags, "elect", "e", $"{place}"]);
            await Deadline.UntilAsync(async () => await CountAsync() == $"{place}\n", s_limit);
            return candidate;
        }

        async Task AssertLeadsAsync(Command candidate, string proposal)
        {
            Assert.Equal(await candidate.ReadLineAsync(s_limit), await observer.ReadLineAsync(s_limit));
            Assert.Equal(proposal, await observer.ReadLineAsync(s_limit));
        }

        static async Task ResignAsync(Command candidate)
        {
            await Command.RunAsync("kill", [$"{candidate.Id}"]);
            Assert.Equal(0, (await candidate.FinishAsync(s_limit)).ExitCode);
        }
    }

    [Fact]
    public async Task A_lock_is_exclusive_and_its_loss_is_an_error()
    {
        ServerTarget.RequireEtcdNet();
        await using ServerProcess server = await ServerProcess.StartAsync();
        using var shell = new ToolShell(usesEtcdNet: false, server.Endpoint);
        CommandResult counted = await shell.RunAsync("""
            for program in etcd{net,ctl}{,,,}; do
              $program lock --ttl 60 l -- sh -c 'etcdctl put n $(($(etcdctl get n --print-value-only) + 1))' > log &
            done
            wait; etcdctl get n
            """);
        Assert.Equal("n\n8\n", counted.Output);

        CommandResult lost = await shell.RunAsync(
            "etcdnet lock l --keep-running -- sh -c 'etcdctl del $ETCD_LOCK_KEY'");
        Assert.Equal(new(1, "1\n", "Error: the command succeeded, but the lock was lost while it ran\n"), lost);

        CommandResult evicted = await shell.RunAsync("""
            etcdctl put l/holder '' > log; etcdnet lock l echo ran &
            until [ $(etcdnet get l/ l0 --count-only) = 2 ]; do :; done
            etcdctl del l/ --prefix; wait $!
            """);
        Assert.Equal((1, "2\n"), (evicted.ExitCode, evicted.Output));

        await using Command holder = Command.Start(shell.At("etcdnet"), ["lock", "l", "--ttl=5"], shell.Variables);
        await holder.ReadLineAsync(s_limit);
        await server.FreezeAsync();
        CommandResult expired = await holder.FinishAsync(s_limit);
        server.Thaw();
        Assert.Equal(1, expired.ExitCode);
        Assert.Contains("session expired", expired.Error, StringComparison.Ordinal);
    }
}
