using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Commands;

/// <summary>Runs <c>etcdnet</c> commands and locates the etcd tools that they are compared with.</summary>
internal static class EtcdNetCommand
{
    private const int AttemptsMax = 5;
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(120);

    /// <summary>The path of etcdutl, etcd's offline tool.</summary>
    public static string EtcdUtl => ServerTarget.Oracle.Tool("etcdutl");

    /// <summary>Runs a command to completion without checking its exit code.</summary>
    public static Task<CommandResult> RunAsync(params string[] arguments) => Command.RunAsync(ServerTarget.EtcdNet.Binary, arguments, limit: s_limit);

    /// <summary>Runs a command that must succeed and returns its output.</summary>
    public static async Task<string> SucceedAsync(params string[] arguments)
    {
        CommandResult result = await RunAsync(arguments);
        Assert.True(result.ExitCode == 0, $"etcdnet {string.Join(' ', arguments)} exited with {result.ExitCode}: {result.Error}{result.Output}");
        return result.Output;
    }

    /// <summary>Repeats a command that an election can fail until it succeeds, and returns its output.</summary>
    public static async Task<string> RetryAsync(params string[] arguments)
    {
        for (int attempt = 1; attempt < AttemptsMax; attempt++)
        {
            if (await RunAsync(arguments) is { ExitCode: 0 } result)
                return result.Output;
        }
        return await SucceedAsync(arguments);
    }

    /// <summary>Asserts that a command exits with code 1 and prints the reason without a stack trace.</summary>
    public static async Task AssertRefusedAsync(string reason, params string[] arguments)
    {
        CommandResult result = await RunAsync(arguments);
        Assert.True(result.ExitCode == 1, $"etcdnet {string.Join(' ', arguments)} exited with {result.ExitCode}: {result.Error}{result.Output}");
        Assert.True(result.Error.Contains(reason, StringComparison.Ordinal), $"no \"{reason}\" in: {result.Error}");
        Assert.DoesNotContain("   at ", result.Error, StringComparison.Ordinal);
    }

    /// <summary>Returns the flags that identify the member of a restored directory.</summary>
    public static string[] FlagsOf(ServerPlace place) =>
        ["--name", place.Name, "--initial-cluster", place.InitialCluster, "--initial-advertise-peer-urls", place.PeerUrl];
}
