using EtcdNet.Testing.Processes;

namespace EtcdNet.Cluster.Tests;

/// <summary>Runs Debian's etcdctl.</summary>
internal static class EtcdCtl
{
    private static readonly Dictionary<string, string> _environment = new() { ["ETCDCTL_API"] = "3" };

    /// <summary>Runs a command and returns its result, even if it fails.</summary>
    public static Task<CommandResult> TryAsync(string endpoints, params string[] arguments)
    {
        // The dial timeout of 2 s also limits the login, whose password hash is slow on a busy machine.
        string[] login = arguments.Contains("--user") ? ["--dial-timeout", "15s"] : [];
        return Command.RunAsync(
            "/usr/bin/etcdctl", ["--endpoints", endpoints, "--command-timeout", "15s", .. login, .. arguments], null,
            _environment, TimeSpan.FromSeconds(60));
    }

    public static async Task<string> UntilDoneAsync(string endpoints, params string[] arguments)
    {
        CommandResult? result = null;
        try
        {
            await Deadline.UntilAsync(async () => (result = await TryAsync(endpoints, arguments)).ExitCode == 0, TimeSpan.FromSeconds(90));
        }
        catch (TimeoutException)
        {
            throw new TimeoutException($"etcdctl {string.Join(' ', arguments)} at {endpoints}: {result?.Error}{result?.Output}");
        }

        return result!.Output;
    }
}
