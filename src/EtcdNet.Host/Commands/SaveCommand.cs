using EtcdNet.Hosting.Client;
using EtcdNet.Hosting.Common;
using EtcdNet.Hosting.Configuration;
using EtcdNet.Hosting.Configuration.Options;
using EtcdNet.Hosting.Logging;
using EtcdNet.Hosting.Observability;
using Serilog;
using Serilog.Events;

namespace EtcdNet.Host.Commands;

/// <summary><c>etcdnet snapshot save</c>, with the flags, variables and output of <c>etcdctl snapshot save</c>.</summary>
internal static class SaveCommand
{
    public static Command Definition { get; } = new("snapshot save", "FILE", """
        Saves a snapshot of a running member to a file.
        Flags can also be set as environment variables: ETCDCTL_ENDPOINTS and so on. With authentication enabled, the user needs the root role.
        """,
        ClientFlags.With(
            endpoints: "Client URL or host:port of the member.",
            user: "NAME or NAME:PASSWORD; prompts for a missing password.",
            commandTimeout: "Timeout of the command; applies to the transfer itself only if given."), RunAsync);

    private static async Task<int> RunAsync(CommandCall call)
    {
        using var serverLog = ServerLog.ToWriter(call.Terminal.Error, LogEventLevel.Information);
        ILogger log = serverLog.Logger.ForContext<SnapshotDownload>();
        ClientEnvironment.Read(call.Terminal.Environment, call.Flags, Definition.Flags, log);
        ClientOptions options = new ClientReader(call.Flags, "").Read("command-timeout");
        if (options.Endpoints is not [var endpoint])
            throw new ConfigurationException($"snapshot must be requested to one selected node, not multiple [{string.Join(' ', options.Endpoints)}]", exitCode: 2);
        if (ClientFlags.LacksPassword(options, call.Flags))
            options = options with { Password = PasswordPrompt.Ask(call.Terminal) };
        DateTime? deadline = call.Flags.IsGiven("command-timeout") ? DateTime.UtcNow + options.RequestTimeout : null;
        await new SnapshotDownload(endpoint, options, log).SaveAsync(call.Words[0], deadline).ConfigureAwait(false);
        await call.Terminal.Output.WriteLineAsync($"Snapshot saved at {call.Words[0]}").ConfigureAwait(false);
        return 0;
    }
}
