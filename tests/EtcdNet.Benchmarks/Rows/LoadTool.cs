using EtcdNet.Testing.Processes;

namespace EtcdNet.Benchmarks.Rows;

/// <summary>
/// Locates etcd's benchmark tool. Uses ETCDNET_LOAD_TOOL if set, and otherwise builds the tool on first use.
/// </summary>
internal static class LoadTool
{
    private const string Variable = "ETCDNET_LOAD_TOOL";
    private static readonly string? _named = Environment.GetEnvironmentVariable(Variable) is { Length: > 0 } named ? named : null;
    private static readonly Lazy<string?> _obstacle = new(Obtain);

    /// <summary>The path of the executable.</summary>
    public static string Program { get; } = _named ?? Path.Combine(ServerTarget.Artifacts(), "etcd-load-tool");

    /// <summary>The reason that the tool is unavailable, or null. The first access can take minutes.</summary>
    public static string? Obstacle => _obstacle.Value;

    private static string? Obtain()
    {
        if (File.Exists(Program))
            return null;
        if (_named is not null)
            return $"{Variable} names no file: {_named}";
        Console.Error.WriteLine("building etcd's load tool, once: 300 MB to download, about three minutes");
        string script = Path.Combine(ServerTarget.Artifacts(), "..", "tests", "EtcdNet.Benchmarks", "build-load-tool");
        // No timeout is needed, because apt aborts stalled downloads.
        CommandResult built = Command.RunAsync(script, [Program], limit: Timeout.InfiniteTimeSpan).GetAwaiter().GetResult();
        return built.ExitCode == 0 ? null : $"etcd's load tool could not be built, and {Variable} names no other: {built.Error.Trim()}";
    }
}
