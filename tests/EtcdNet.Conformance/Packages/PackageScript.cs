using System.Collections.Concurrent;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Packages;

/// <summary>Runs <c>src/packaging/package</c> to package the native executable under test.</summary>
internal static class PackageScript
{
    private static readonly ConcurrentDictionary<string, Lazy<Task<string>>> s_packages = new();

    /// <summary>The root of the checkout that the tests were built from.</summary>
    public static string Repository { get; } = Directory.GetParent(ServerTarget.Artifacts())!.FullName;

    /// <summary>Returns the path of a package, and builds it on first use.</summary>
    public static Task<string> MakeAsync(string word) => s_packages.GetOrAdd(word, static word => new Lazy<Task<string>>(() => RunAsync(word))).Value;

    /// <summary>Runs a program that must succeed and returns its output.</summary>
    public static async Task<string> SucceedAsync(string program, params string[] arguments)
    {
        CommandResult result = await Command.RunAsync(program, arguments, limit: Deadline.BuildLimit);
        Assert.True(result.ExitCode == 0, $"{program} {string.Join(' ', arguments)} exited with {result.ExitCode}: {result.Error}{result.Output}");
        return result.Output;
    }

    private static async Task<string> RunAsync(string word)
    {
        var environment = new Dictionary<string, string> { ["ETCDNET_BINARY"] = ServerTarget.EtcdNet.Binary };
        CommandResult made = await Command.RunAsync(
            Path.Combine(Repository, "src", "packaging", "package"), [word], environment: environment,
            limit: Deadline.BuildLimit);
        Assert.True(made.ExitCode == 0, made.Error + made.Output);
        return made.Lines[^1];
    }
}
