using System.Security.Cryptography;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Benchmarks;

/// <summary>A load generator written in Go. It is built on first use, unless a variable names a copy.</summary>
internal sealed class GoProgram
{
    private readonly Lazy<string?> _obstacle;

    private GoProgram(string name, string variable, params string[] sources)
    {
        string? named = Environment.GetEnvironmentVariable(variable) is { Length: > 0 } text ? text : null;
        Binary = named ?? Path.Combine(ServerTarget.Artifacts(), name);
        _obstacle = new(() => File.Exists(Binary) ? null
            : named is null ? Build(variable, sources) : $"{variable} names no file: {named}");
    }

    /// <summary>etcd's benchmark tool.</summary>
    public static GoProgram LoadTool { get; } = new("etcd-load-tool", "ETCDNET_LOAD_TOOL");

    /// <summary>The path of the executable.</summary>
    public string Binary { get; }

    /// <summary>The reason that the program is unavailable, or null. The first access can take minutes.</summary>
    public string? Obstacle => _obstacle.Value;

    /// <summary>Returns the program in a folder of this project. It is rebuilt when its sources change.</summary>
    public static GoProgram In(string folder, string variable)
    {
        string sources = InProject(folder);
        byte[] hash = SHA256.HashData([.. Directory.GetFiles(sources).Order().SelectMany(File.ReadAllBytes)]);
        string name = $"{folder.Replace('/', '-')}-{Convert.ToHexString(hash)[..8]}";
        return new(name.ToLowerInvariant(), variable, sources);
    }

    private static string InProject(string path) =>
        Path.GetFullPath(Path.Combine(ServerTarget.Artifacts(), "..", "tests", "EtcdNet.Benchmarks", path));

    private string? Build(string variable, string[] sources)
    {
        Console.Error.WriteLine($"building {Binary}, once: 300 MB to download, about three minutes");
        // No timeout is needed, because apt aborts stalled downloads.
        CommandResult built = Command
            .RunAsync(InProject("build-load-tool"), [Binary, .. sources], limit: Timeout.InfiniteTimeSpan)
            .GetAwaiter().GetResult();
        return built.ExitCode == 0
            ? null
            : $"{Binary} could not be built, and {variable} names no other: {built.Error.Trim()}";
    }
}
