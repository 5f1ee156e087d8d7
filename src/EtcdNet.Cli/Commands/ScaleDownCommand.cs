using System.Globalization;
using EtcdNet.Cli.Client;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;

namespace EtcdNet.Cli.Commands;

/// <summary><c>etcdnet scale-down</c>.</summary>
internal static class ScaleDownCommand
{
    public static Command Definition { get; } = new("scale-down", "N", """
        Shrinks a running cluster to its first N members.
        The names must end in an ordinal, as in etcd-0. Members with an ordinal of N or more, and those that never
        started, are removed one at a time, and only while the members 0 to N-1 are healthy voters. Stop the removed
        members after the command has succeeded. It can be repeated.

        Exit codes:
          0  besides replicas, exactly the members 0 to N-1 remain, and they are healthy
          1  the cluster is not in that state; do not stop any member
          2  invalid flags
        """,
    [
        .. ClientCommand.ConnectionFlags(),
        Command.Flag("wait-timeout", FlagKind.Duration, "2m", "How long to keep trying while a removal is not safe."),
    ], RunAsync);

    private static async Task<int> RunAsync(CommandCall call)
    {
        if (!int.TryParse(call.Words[0], NumberStyles.None, CultureInfo.InvariantCulture, out int size) || size < 1)
            throw new ConfigurationException($"N must be a positive number, not \"{call.Words[0]}\"", exitCode: 2);
        TimeSpan timeout = call.Flags.Duration("wait-timeout");
        if (timeout <= TimeSpan.Zero)
            throw new ConfigurationException("--wait-timeout must be positive", exitCode: 2);
        var scaleDown = new ScaleDown(
            await ClientCommand.ReadOptionsAsync(call, Definition.Flags).ConfigureAwait(false), size,
            line => call.Terminal.ErrorStream.WriteLine(line));
        string names = await scaleDown.RunAsync(timeout).ConfigureAwait(false);
        call.Terminal.OutputStream.WriteLine($"The cluster consists of {names}. All other members can be stopped.");
        return 0;
    }
}
