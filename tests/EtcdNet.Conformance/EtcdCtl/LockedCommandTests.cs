using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.EtcdCtl;

/// <summary>Tests that the command of <c>lock</c> runs exactly as long as it has the lock.</summary>
public sealed class LockedCommandTests
{
    // All of these processes keep the output open: an orphan, a child without the variables, and their parent.
    // The first two ignore SIGTERM.
    private const string Stubborn = """
        trap '' TERM; (sleep 600 &); env -i sleep 600 &
        trap 'echo terminated; exit' TERM; echo $ETCD_LOCK_KEY; wait
        """;

    private const string Patient = "echo $ETCD_LOCK_KEY; sleep 600";

    private static readonly TimeSpan s_limit = ProcessCluster.Limit;

    [Theory]
    [InlineData(false, "etcdctl del $key", "the lock was lost")]
    [InlineData(true, "etcdctl del $key", "the lock was lost")]
    [InlineData(false, "etcdctl lease revoke ${key#l/}", "the lock was lost")]
    [InlineData(false, "kill -9 $pid", "")]
    public async Task All_processes_end_with_the_lock(bool isEtcd, string loss, string error)
    {
        ServerTarget.RequireEtcdNet();
        await using var server = await ServerProcess.StartAsync(isEtcd ? ServerTarget.Oracle : ServerTarget.EtcdNet);
        using var shell = new ToolShell(usesEtcdNet: false, server.Endpoint);
        shell.Variables["JOB"] = Stubborn;
        CommandResult result = await shell.RunAsync($"""
            start etcdnet lock l --ttl 60 -- sh -c "$JOB"; read key <&3; {loss} > log; cat <&3; wait $pid
            """);
        Assert.Equal((error.Length > 0 ? 1 : 137, "terminated\n"), (result.ExitCode, result.Output));
        Assert.Contains(error, result.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_command_that_is_cut_off_ends_before_the_next_one_starts()
    {
        ServerTarget.RequireEtcdNet();
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(new ClusterOptions());
        ServerProcess leader = (await cluster.LeaderAsync()).Server, follower = cluster.First(one => one != leader);
        using var shell = new ToolShell(usesEtcdNet: false, leader.Endpoint);
        // flock succeeds only if none of the first command's processes is left.
        await using Command first = Hold(["--endpoints", follower.Endpoint], "flock", shell.At("file"), "sh", "-c",
            Stubborn);
        await first.ReadLineAsync(s_limit);
        await follower.FreezeAsync();
        CommandResult second = await shell.RunAsync("etcdctl lock l -- flock -n file echo alone");
        CommandResult stopped = await first.FinishAsync(s_limit);
        follower.Thaw();
        Assert.Equal("alone\n", second.Output);
        Assert.Equal(1, stopped.ExitCode);
        Assert.Contains("stopped, because the lease was not renewed", stopped.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_command_outlasts_the_failure_of_one_member()
    {
        ServerTarget.RequireEtcdNet();
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(
            new ClusterOptions { HasTls = true, HasAuthentication = true, MemoryMebibytes = 256 });
        string[] order = await cluster.EndpointsFromLeaderAsync();
        // The first endpoint forwards to the frozen leader, which is also the next endpoint.
        string[] flags =
            [.. cluster.ToolFlags, "--endpoints", $"{order[1]},{order[0]},{order[2]}", "--dial-timeout=1m"];
        await using Command holder = Hold(flags, "sh", "-c", Patient);
        string key = await holder.ReadLineAsync(s_limit);

        ServerProcess frozen = (await cluster.LeaderAsync()).Server;
        await frozen.FreezeAsync();
        await OutlastTtlAsync(cluster.First(one => one != frozen), cluster.ToolFlags);
        frozen.Thaw();
        foreach (ClusterMember member in cluster.Members)
        {
            await cluster.HealthyAsync();
            await member.Server.KillAsync();
            await member.StartAsync();
        }
        await OutlastTtlAsync(frozen, cluster.ToolFlags);
        await AssertRunsAsync(holder, key, flags);
    }

    [Fact]
    public async Task A_command_outlasts_a_pause_of_its_only_endpoint()
    {
        ServerTarget.RequireEtcdNet();
        await using ServerProcess server = await ServerProcess.StartAsync();
        string[] flags = ["--endpoints", server.Endpoint];
        await using Command holder = Hold(flags, "sh", "-c", Patient);
        string key = await holder.ReadLineAsync(s_limit);
        await server.FreezeAsync();
        // The pause lasts until this request times out.
        await Command.RunAsync(
            ServerTarget.EtcdNet.Binary, ["get", "k", "--dial-timeout=2s", "--command-timeout=1s", .. flags]);
        server.Thaw();
        await OutlastTtlAsync(server, []);
        await AssertRunsAsync(holder, key, flags);
    }

    [Theory]
    [InlineData("etcdnet lock --keep-running")]
    [InlineData("etcdctl lock")]
    public async Task A_job_that_must_finish_continues_without_the_lock(string command)
    {
        ServerTarget.RequireEtcdNet();
        await using ServerProcess server = await ServerProcess.StartAsync();
        using var shell = new ToolShell(usesEtcdNet: true, server.Endpoint);
        CommandResult result = await shell.RunAsync($$"""
            mkfifo go errors
            {{command}} l -- sh -c 'etcdctl lease revoke ${ETCD_LOCK_KEY#l/} > log; cat go' 2> errors &
            exec 4< errors; grep -q 'another client may get the lock' <&4; echo finished > go; wait
            """);
        Assert.Equal("finished\n", result.Output);
    }

    [Fact]
    public async Task A_command_reads_the_terminal_and_receives_its_interrupt()
    {
        ServerTarget.RequireEtcdNet();
        await using ServerProcess server = await ServerProcess.StartAsync();
        using var shell = new ToolShell(usesEtcdNet: false, server.Endpoint);
        shell.Variables["JOB"] = "trap 'exit 7' INT; echo > ready; read name < /dev/tty; echo $name > name; "
            + "while :; do sleep 1; done";
        CommandResult result = await shell.RunAsync("""
            mkfifo ready name
            { read < ready; echo typed; cat name >&5; printf '\3'; } 5>&2 |
              SHELL=/bin/sh script -qec 'exec etcdnet lock l -- sh -c "$JOB"' /dev/null > log
            echo $?; etcdctl get l/ l0
            """);
        Assert.Equal(new(0, "7\n", "typed\n"), result);
    }

    private static Command Hold(string[] flags, params string[] program) =>
        Command.Start(ServerTarget.EtcdNet.Binary, ["lock", "l", .. flags, "--", .. program]);

    /// <summary>Waits until a new lease with the default TTL of a lock has expired.</summary>
    private static async Task OutlastTtlAsync(ServerProcess server, IReadOnlyList<string> flags)
    {
        CommandResult granted = null!;
        await Deadline.UntilAsync(async () => (granted = await LeaseAsync("grant", "10")).ExitCode == 0, s_limit);
        await Deadline.UntilAsync(
            async () => (await LeaseAsync("timetolive", granted.Output.Split(' ')[1])).Output
                .Contains("expired", StringComparison.Ordinal),
            s_limit);

        Task<CommandResult> LeaseAsync(params string[] words) =>
            Command.RunAsync(EtcdCtlPrograms.Newer, ["lease", .. words, .. flags, "--endpoints", server.Endpoint]);
    }

    /// <summary>Checks that only the deletion of its key ends a command.</summary>
    private static async Task AssertRunsAsync(Command holder, string key, string[] flags)
    {
        CommandResult deleted = await Command.RunAsync(EtcdCtlPrograms.Newer, ["del", key, .. flags]);
        CommandResult stopped = await holder.FinishAsync(s_limit);
        Assert.True(deleted.Output == "1\n", $"{deleted}\n{stopped}");
        Assert.Contains("stopped, because the lock was lost", stopped.Error, StringComparison.Ordinal);
    }
}
