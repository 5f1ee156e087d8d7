using EtcdNet.Testing.Processes;

namespace EtcdNet.Benchmarks.Rows;

/// <summary>etcd's own load tool: the one that ETCDNET_LOAD_TOOL names, or one that is built when it is first needed.</summary>
internal static class LoadTool
{
    private const string Variable = "ETCDNET_LOAD_TOOL";
    private static readonly string? _named = Environment.GetEnvironmentVariable(Variable) is { Length: > 0 } named ? named : null;
    private static readonly Lazy<string?> _obstacle = new(Obtain);

    /// <summary>Where it is.</summary>
    public static string Program { get; } = _named ?? Path.Combine(ServerTarget.Artifacts(), "etcd-load-tool");

    /// <summary>Why it cannot be had; null when it is there. The first question may take minutes.</summary>
    public static string? Obstacle => _obstacle.Value;

    private static string? Obtain()
    {
        if (File.Exists(Program))
            return null;
        if (_named is not null)
            return $"{Variable} names no file: {_named}";
        Console.Error.WriteLine("building etcd's load tool, once: 300 MB to download, about three minutes");
        string script = Path.Combine(ServerTarget.Artifacts(), "..", "tests", "EtcdNet.Benchmarks", "build-load-tool");
        // apt gives up a download that stalls.
        CommandResult built = Command.RunAsync(script, [Program], limit: Timeout.InfiniteTimeSpan).GetAwaiter().GetResult();
        return built.ExitCode == 0 ? null : $"etcd's load tool could not be built, and {Variable} names no other: {built.Error.Trim()}";
    }
}
