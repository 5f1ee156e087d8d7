using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Commands;

/// <summary>Tests <c>etcdnet local-cluster</c> and <c>etcdnet health</c>.</summary>
public sealed class LocalClusterTests : IDisposable
{
    private const string Export = "export ETCDCTL_ENDPOINTS=";
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);

    private readonly TempDirectory _directory = new();
    private readonly int _port = FreePorts.TakeRow(6);

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task It_says_how_to_connect_reports_a_dead_member_and_goes_on_with_its_data()
    {
        ServerTarget.RequireEtcdNet();
        await using (Command cluster = Start())
        {
            (string[] endpoints, int[] processes) = await ReadScreenAsync(cluster);
            Assert.Equal(3, endpoints.Length);
            Assert.Equal(0, (await EtcdCtlAsync(endpoints, "put", "greeting", "hello")).ExitCode);
            Assert.Equal(3, (await EtcdNetCommand.SucceedAsync("health", "--endpoints", string.Join(',', endpoints))).Split(" is healthy").Length - 1);
            await Command.RunAsync("kill", ["-9", $"{processes[2]}"]);
            await Deadline.UntilAsync(async () => (await EtcdNetCommand.RunAsync("health", "--endpoints", endpoints[2])).ExitCode == 1, s_limit);
            await EtcdNetCommand.SucceedAsync("health", "--endpoints", endpoints[0]);
            CommandResult end = await StopAsync(cluster);
            Assert.Equal(0, end.ExitCode);
            Assert.Contains("m3 exited with code 137", end.Error, StringComparison.Ordinal);
        }
        // Ignore SIGINT, as a shell does for a background command in a script.
        await using (Command cluster = Start("sh", "-c", "trap '' INT; exec \"$@\"", "sh"))
        {
            (string[] endpoints, _) = await ReadScreenAsync(cluster);
            Assert.Equal("greeting\nhello\n", (await EtcdCtlAsync(endpoints[2..], "get", "greeting")).Output);
            CommandResult end = await StopAsync(cluster, "INT");
            Assert.Equal((0, ""), (end.ExitCode, end.Error));
        }
    }

    /// <summary><c>timeout</c> signals its child, and then the whole process group.</summary>
    [Fact]
    public async Task Repeated_signals_do_not_abort_the_shutdown()
    {
        ServerTarget.RequireEtcdNet();
        await using Command cluster = Start();
        string[] members = [.. (await ReadScreenAsync(cluster)).Processes.Select(static id => $"{id}")];
        // The frozen member keeps the parent waiting after the others have stopped.
        await Command.RunAsync("kill", ["-STOP", members[0]]);
        await Command.RunAsync("kill", [$"{cluster.Id}"]);
        await Deadline.UntilAsync(() => Task.FromResult(!Directory.Exists($"/proc/{members[1]}")), s_limit);
        await Command.RunAsync("kill", [$"{cluster.Id}", members[0]]);
        await Command.RunAsync("kill", ["-CONT", members[0]]);
        CommandResult end = await cluster.FinishAsync(s_limit);
        Assert.Equal((0, ""), (end.ExitCode, end.Error));
    }

    [Fact]
    public async Task A_member_that_asks_for_a_user_is_healthy_without_one()
    {
        ServerTarget.RequireEtcdNet();
        await using ServerProcess server = await ServerProcess.StartAsync();
        using var client = new EtcdClient(server.ClientUrl);
        await Maintenance.ServerContents.AddUsersAsync(client);
        await Maintenance.ServerContents.AskAsync<AuthEnableResponse>(client, "AuthEnable", new AuthEnableRequest());
        await EtcdNetCommand.SucceedAsync("health", "--endpoints", server.Endpoint);
        await EtcdNetCommand.SucceedAsync("health", "--endpoints", server.Endpoint, "--user", "root:secret");
        await EtcdNetCommand.AssertRefusedAsync("authentication failed", "health", "--endpoints", server.Endpoint, "--user", "root:wrong");
    }

    private Command Start(params string[] launcher)
    {
        string[] line = [.. launcher, ServerTarget.EtcdNet.Binary, "local-cluster", "--data-dir", _directory.At("cluster"), "--port", $"{_port}"];
        return Command.Start(line[0], line[1..]);
    }

    private static Task<CommandResult> EtcdCtlAsync(string[] endpoints, params string[] arguments) =>
        Command.RunAsync("etcdctl", arguments, environment: new Dictionary<string, string> { ["ETCDCTL_API"] = "3", ["ETCDCTL_ENDPOINTS"] = string.Join(',', endpoints) });

    private static async Task<(string[] Endpoints, int[] Processes)> ReadScreenAsync(Command cluster)
    {
        var processes = new List<int>();
        string[] endpoints = [];
        for (string line = ""; !line.StartsWith("Ctrl+C", StringComparison.Ordinal);)
        {
            line = (await cluster.ReadLineAsync()).Trim();
            if (line.Contains("  process ", StringComparison.Ordinal))
                processes.Add(int.Parse(line.Split(' ')[^1], System.Globalization.CultureInfo.InvariantCulture));
            if (line.StartsWith(Export, StringComparison.Ordinal))
                endpoints = line[Export.Length..].Split(',');
        }
        return (endpoints, [.. processes]);
    }

    private static async Task<CommandResult> StopAsync(Command cluster, string signal = "TERM")
    {
        await Command.RunAsync("kill", ["-s", signal, $"{cluster.Id}"]);
        return await cluster.FinishAsync(s_limit);
    }
}
