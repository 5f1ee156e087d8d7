using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Faults;

/// <summary>
/// A client library in a script, which reads the commands <c>call</c> and <c>watch</c>. It responds to each with a line
/// that has <c>failed:</c> and the names of the failures.
/// </summary>
internal sealed class SteadyScript(string name, Command process) : SteadyClient(name)
{
    private static readonly string s_scripts = Path.Combine(AppContext.BaseDirectory, "clients");

    /// <summary>Starts the client of a Python module: etcd3, etcd3gw or patroni.</summary>
    public static SteadyScript Python(string module, ClientAccess access) => new(module, Command.Start(
        ClientLibraries.Python(module),
        [Path.Combine(s_scripts, "python", "steady.py"), module, .. Arguments(access)]));

    public static SteadyScript Node(ClientAccess access) => new("node", Command.Start(
        "node",
        [Path.Combine(s_scripts, "node", "steady.cjs"), .. Arguments(access)],
        new Dictionary<string, string> { ["NODE_PATH"] = ClientLibraries.NodeModules() }));

    public override Task<IEnumerable<string>> CallAsync() => AskAsync("call");

    public override Task<IEnumerable<string>> WatchAsync() => AskAsync("watch");

    public override ValueTask DisposeAsync() => process.DisposeAsync();

    private static string[] Arguments(ClientAccess access) =>
        [string.Join(',', access.Endpoints), access.Password ?? ""];

    private async Task<IEnumerable<string>> AskAsync(string command)
    {
        await process.Input.WriteLineAsync(command);
        await process.Input.FlushAsync();
        string[] words = (await process.ReadLineAsync(RoundLimit)).Split(' ', StringSplitOptions.RemoveEmptyEntries);
        Assert.Equal("failed:", words[0]);
        return words.Skip(1);
    }
}
