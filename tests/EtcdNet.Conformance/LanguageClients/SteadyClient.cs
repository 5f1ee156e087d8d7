using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.LanguageClients;

/// <summary>
/// A real client that watches the key <c>idle</c> through one endpoint. Its script reads commands: <c>call</c> makes a
/// put, a get and a lease renewal, and <c>watch</c> waits for an event. It responds with the names of the failures.
/// </summary>
internal sealed class SteadyClient(string name, Command process, string? etcdctlEndpoint = null) : IAsyncDisposable
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(120);

    /// <summary>Starts one client of each kind.</summary>
    public static SteadyClient[] StartAll(string endpoint)
    {
        string scripts = Path.Combine(AppContext.BaseDirectory, "clients");
        string script = Path.Combine(scripts, "python", "steady.py");
        (string grpc, string gateway) = (ClientLibraries.Python("etcd3"), ClientLibraries.Python("etcd3gw"));
        var node = new Dictionary<string, string> { ["NODE_PATH"] = ClientLibraries.NodeModules() };
        return
        [
            new("etcdctl", Command.Start(EtcdCtlPath, [.. Flags(endpoint), "watch", "idle"]), endpoint),
            new("python-etcd3", Command.Start(grpc, [script, "etcd3", endpoint])),
            new("etcd3gw", Command.Start(gateway, [script, "etcd3gw", endpoint])),
            new("node", Command.Start("node", [Path.Combine(scripts, "node", "steady.cjs"), endpoint], node)),
        ];
    }

    private static string EtcdCtlPath => ServerTarget.Oracle.Tool("etcdctl");

    /// <summary>Makes the calls at the same time, and returns those that failed.</summary>
    public async Task<IEnumerable<string>> CallAsync()
    {
        if (etcdctlEndpoint is null)
            return await AskAsync("call");
        string[][] calls = [["put", "etcdctl", "v"], ["get", "etcdctl"]];
        CommandResult[] results = await Task.WhenAll(calls.Select(call =>
            Command.RunAsync(EtcdCtlPath, [.. Flags(etcdctlEndpoint), .. call], limit: s_limit)));
        return calls.Where((_, i) => results[i].ExitCode != 0).Select(call => $"{name} {call[0]}");
    }

    /// <summary>Waits for an event, and returns a failure if the watch is lost instead.</summary>
    public async Task<IEnumerable<string>> WatchAsync()
    {
        if (etcdctlEndpoint is null)
            return await AskAsync("watch");
        try
        {
            while (await process.ReadLineAsync(TimeSpan.FromSeconds(30)) != "PUT")
                continue;
            return [];
        }
        catch (Exception error) when (error is TimeoutException or InvalidOperationException)
        {
            return [$"{name} watch"];
        }
    }

    public ValueTask DisposeAsync() => process.DisposeAsync();

    private static string[] Flags(string endpoint) =>
        ["--endpoints", endpoint, "--dial-timeout=60s", "--command-timeout=60s"];

    private async Task<IEnumerable<string>> AskAsync(string command)
    {
        await process.Input.WriteLineAsync(command);
        await process.Input.FlushAsync();
        string[] words = (await process.ReadLineAsync(s_limit)).Split(' ', StringSplitOptions.RemoveEmptyEntries);
        Assert.Equal("failed:", words[0]);
        return words.Skip(1).Select(call => $"{name} {call}");
    }
}
