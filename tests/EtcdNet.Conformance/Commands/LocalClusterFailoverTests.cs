using System.Globalization;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Commands;

/// <summary>Tests the commands that can be typed while <c>etcdnet local-cluster</c> runs.</summary>
public sealed class LocalClusterFailoverTests : IDisposable
{
    private const string Ready = "Ctrl+C";
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);

    private readonly TempDirectory _directory = new();
    private readonly int _port = FreePorts.TakeRow(6);

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task A_killed_leader_is_replaced_and_rejoins()
    {
        ServerTarget.RequireEtcdNet();
        await using Command cluster = Command.Start(
            ServerTarget.EtcdNet.Binary, Arguments("--", "--quota-backend-bytes", "123456789"));
        await PseudoTerminal.ReadUntilAsync(cluster, Ready);
        Assert.Contains("123456789", File.ReadAllText(_directory.At("cluster/m3.log")), StringComparison.Ordinal);

        string killed = (await TypeAsync(cluster, "kill leader", "Killed"))["Killed ".Length..][..2];
        int[] others = [.. Enumerable.Range(1, 3).Where(number => $"m{number}" != killed)];
        await Deadline.UntilAsync(() => IsHealthyAsync(others[0]), s_limit);
        await EtcdNetCommand.RetryAsync("put", "greeting", "hello", "--endpoints", Endpoint(others[0]));
        Assert.Contains("stopped", await TypeAsync(cluster, "status", killed), StringComparison.Ordinal);

        await TypeAsync(cluster, $"stop {killed}", "is not running");
        await TypeAsync(cluster, "stop 7", "the members are m1, m2, m3");
        await TypeAsync(cluster, "statsu", "Did you mean status?");
        await TypeAsync(cluster, $"stop {others[0]}", "not a quorum");
        await TypeAsync(cluster, $"start {killed}", "Running: 2 of 3.");
        await TypeAsync(cluster, $"restart {others[1]}", $"Started m{others[1]}");
        int rejoined = killed[1] - '0';
        await Deadline.UntilAsync(() => IsHealthyAsync(rejoined), s_limit);
        string value = await EtcdNetCommand.RetryAsync("get", "greeting", "--endpoints", Endpoint(rejoined));
        Assert.Contains("hello", value, StringComparison.Ordinal);

        await cluster.Input.WriteLineAsync("quit");
        CommandResult end = await cluster.FinishAsync(s_limit);
        Assert.Equal((0, ""), (end.ExitCode, end.Error));
    }

    [Fact]
    public async Task Replicas_serve_clients_but_do_not_count_toward_the_quorum()
    {
        ServerTarget.RequireEtcdNet();
        string[] arguments = Arguments("--members=1", "--replicas=2");
        await using (Command cluster = Command.Start(ServerTarget.EtcdNet.Binary, arguments))
        {
            List<string> screen = await PseudoTerminal.ReadUntilAsync(cluster, Ready);
            Assert.Equal(2, screen.Count(static line => line.EndsWith("  replica", StringComparison.Ordinal)));
            await EtcdNetCommand.RetryAsync("put", "greeting", "hello", "--endpoints", Endpoint(2));
            Assert.Contains("replica", await TypeAsync(cluster, "status", "r2"), StringComparison.Ordinal);
            await TypeAsync(cluster, "stop 1", "replicas do not vote");
            await TypeAsync(cluster, "start 1", "Running: 3 of 3.");
            await TypeAsync(cluster, "kill r1", "Running: 2 of 3.");
            await TypeAsync(cluster, "stop r2", "Running: 1 of 3.");
            await cluster.Input.WriteLineAsync("quit");
            Assert.Equal(0, (await cluster.FinishAsync(s_limit)).ExitCode);
        }
        Assert.Contains("has 2 replicas, not 1", (await EtcdNetCommand.RunAsync(Arguments("--replicas=1"))).Error);
        Assert.Contains("must exceed", (await EtcdNetCommand.RunAsync(Arguments("--", "--max-learners=2"))).Error);
        await using Command again = Command.Start(ServerTarget.EtcdNet.Binary, Arguments());
        await PseudoTerminal.ReadUntilAsync(again, Ready);
        Assert.Contains("hello", await EtcdNetCommand.RetryAsync("get", "greeting", "--endpoints", Endpoint(3)));
        await again.Input.WriteLineAsync("quit");
        Assert.Equal(0, (await again.FinishAsync(s_limit)).ExitCode);
    }

    [Theory]
    [InlineData("</dev/null")]
    [InlineData("<&-")]
    public async Task The_cluster_runs_without_input(string redirection)
    {
        ServerTarget.RequireEtcdNet();
        string line = PseudoTerminal.EtcdNetLine(Arguments("--members=1"));
        await using Command cluster = Command.Start("sh", ["-c", $"exec {line} {redirection}"]);
        await PseudoTerminal.ReadUntilAsync(cluster, Ready);
        Assert.True(await IsHealthyAsync(1));
        await Command.RunAsync("kill", [$"{cluster.Id}"]);
        Assert.Equal(0, (await cluster.FinishAsync(s_limit)).ExitCode);
    }

    [Fact]
    public async Task A_background_job_keeps_running_and_takes_commands_in_the_foreground()
    {
        ServerTarget.RequireEtcdNet();
        string job = $"{PseudoTerminal.EtcdNetLine(Arguments("--members=1"))} & echo job $!; read line; fg";
        await using Command shell = PseudoTerminal.Start($"exec bash -mc {PseudoTerminal.Quote(job)}");
        List<string> screen = await PseudoTerminal.ReadUntilAsync(shell, Ready, "job ");
        string announced = screen.First(static line => line.Contains("job ", StringComparison.Ordinal));
        int id = int.Parse(announced.Split(' ')[^1], CultureInfo.InvariantCulture);
        Assert.True(await IsHealthyAsync(1));
        Assert.DoesNotContain("(stopped)", File.ReadAllText($"/proc/{id}/status"), StringComparison.Ordinal);
        await TypeAsync(shell, "\nstatus", "leader");
        await shell.Input.WriteLineAsync("quit");
        Assert.Equal(0, (await shell.FinishAsync(s_limit)).ExitCode);
    }

    private string[] Arguments(params string[] more) =>
        ["local-cluster", "--data-dir", _directory.At("cluster"), "--port", $"{_port}", .. more];

    private string Endpoint(int member) => $"127.0.0.1:{_port + (2 * (member - 1))}";

    private async Task<bool> IsHealthyAsync(int member) =>
        (await EtcdNetCommand.RunAsync("health", "--endpoints", Endpoint(member))).ExitCode == 0;

    /// <summary>Types a command and returns the first line of output that contains the expected text.</summary>
    private static async Task<string> TypeAsync(Command cluster, string command, string expected)
    {
        await cluster.Input.WriteLineAsync(command);
        return (await PseudoTerminal.ReadUntilAsync(cluster, expected))[^1];
    }
}
