using System.Globalization;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Packages;

/// <summary>A smoke test for an installed server: write a value, stop cleanly, restart and read it.</summary>
/// <param name="start">Starts the server, possibly through wrapper processes.</param>
/// <param name="etcdctl">Runs etcdctl where it can reach the server.</param>
internal sealed class InstalledServer(Func<Command> start, Func<string[], Task<CommandResult>> etcdctl)
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);

    /// <summary>Returns the environment that gives a local server its own ports and data directory.</summary>
    public static Dictionary<string, string> Environment(int clientPort, int peerPort, string data) => new()
    {
        ["ETCD_DATA_DIR"] = data,
        ["ETCD_LISTEN_CLIENT_URLS"] = $"http://127.0.0.1:{clientPort}",
        ["ETCD_ADVERTISE_CLIENT_URLS"] = $"http://127.0.0.1:{clientPort}",
        ["ETCD_LISTEN_PEER_URLS"] = $"http://127.0.0.1:{peerPort}",
    };

    /// <summary>Returns a function that runs etcdctl against a local port.</summary>
    public static Func<string[], Task<CommandResult>> EtcdCtl(int port) => arguments => Command.RunAsync(
        "etcdctl", arguments, environment: new Dictionary<string, string> { ["ETCDCTL_API"] = "3", ["ETCDCTL_ENDPOINTS"] = $"127.0.0.1:{port}" });

    /// <summary>Writes a key, restarts the server and reads the key.</summary>
    /// <param name="whileRunning">Additional checks on the running server.</param>
    public async Task KeepsDataAsync(Func<Task>? whileRunning = null)
    {
        await using (Command server = start())
        {
            await UntilAnsweredAsync(server, "OK\n", "put", "greeting", "hello");
            if (whileRunning is not null)
                await whileRunning();
            await StopAsync(server);
        }
        await using (Command server = start())
        {
            await UntilAnsweredAsync(server, "greeting\nhello\n", "get", "greeting");
            await StopAsync(server);
        }
    }

    private async Task UntilAnsweredAsync(Command server, string answer, params string[] request)
    {
        CommandResult? last = null;
        try
        {
            await Deadline.UntilAsync(async () => (last = await etcdctl(request)).ExitCode == 0, s_limit);
        }
        catch (TimeoutException)
        {
            await SignalAsync(server, "KILL");
            throw new TimeoutException($"{last?.Error}; the server said: {(await server.FinishAsync(s_limit)).Error}");
        }
        Assert.Equal(answer, last!.Output);
    }

    private static async Task StopAsync(Command server)
    {
        await SignalAsync(server, "TERM");
        CommandResult end = await server.FinishAsync(s_limit);
        Assert.True(end.ExitCode == 0, end.Error);
        Assert.Contains("closed etcd server", end.Error, StringComparison.Ordinal);
    }

    private static async Task SignalAsync(Command server, string signal) => await PackageScript.SucceedAsync("kill", $"-{signal}", $"{Innermost(server.Id)}");

    /// <summary>Returns the innermost descendant of a process, which is the server inside its wrappers.</summary>
    private static int Innermost(int process)
    {
        string children = string.Concat(Directory.GetDirectories($"/proc/{process}/task").Select(ChildrenOf));
        return children.Length == 0 ? process : Innermost(int.Parse(children.Split(' ')[0], CultureInfo.InvariantCulture));
    }

    private static string ChildrenOf(string thread)
    {
        try
        {
            return File.ReadAllText(Path.Combine(thread, "children"));
        }
        catch (IOException)
        {
            // The thread has exited.
            return "";
        }
    }
}
