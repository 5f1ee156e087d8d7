using System.Globalization;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Faults;

/// <summary>
/// A client library in a script, which reads the commands <c>call</c> and <c>watch</c>. It responds to each with a line
/// that has <c>failed:</c> and the names of the failures. The command <c>abandon</c> is followed by waits in
/// microseconds, and its response is <c>abandoned:</c> and a count.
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

    /// <summary>Starts grpc-java. The options reduce the CPU time of a short run.</summary>
    public static SteadyScript Java(ClientAccess access) => new("java", Command.Start(
        "java",
        [
            "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData", "-cp", ClientLibraries.JavaClassPath(),
            Path.Combine(s_scripts, "java", "Steady.java"), .. Arguments(access),
        ]));

    public override Task<IEnumerable<string>> CallAsync() => AskAsync("call", "failed:");

    public override async Task<int> AbandonAsync(IReadOnlyList<TimeSpan> waits)
    {
        string command = $"abandon {string.Join(' ', waits.Select(static wait => (long)wait.TotalMicroseconds))}";
        return int.Parse(Assert.Single(await AskAsync(command, "abandoned:")), CultureInfo.InvariantCulture);
    }

    public override Task<IEnumerable<string>> WatchAsync() => AskAsync("watch", "failed:");

    public override ValueTask DisposeAsync() => process.DisposeAsync();

    private static string[] Arguments(ClientAccess access) =>
        [string.Join(',', access.Endpoints), access.Password ?? ""];

    private async Task<IEnumerable<string>> AskAsync(string command, string label)
    {
        await process.Input.WriteLineAsync(command);
        await process.Input.FlushAsync();
        string[] words = (await process.ReadLineAsync(RoundLimit)).Split(' ', StringSplitOptions.RemoveEmptyEntries);
        Assert.Equal(label, words[0]);
        return words.Skip(1);
    }
}
