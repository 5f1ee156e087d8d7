using EtcdNet.Hosting.Common;
using EtcdNet.Hosting.Configuration;
using EtcdNet.Hosting.Configuration.Flags;
using EtcdNet.Hosting.Configuration.Options;
using EtcdNet.Hosting.Observability;
using Serilog.Events;

namespace EtcdNet.Host.Commands;

/// <summary>The flags and settings that all commands for a running cluster share.</summary>
internal static class ClientCommand
{
    /// <summary>Returns etcdctl's connection flags and <c>--write-out</c>.</summary>
    /// <param name="defaultFormat">The default output format. Table and JSON are always available.</param>
    public static Flag[] Flags(string defaultFormat = "table")
    {
        string[] formats = defaultFormat is "table" or "json" ? ["table", "json"] : [defaultFormat, "table", "json"];
        string help = $"Output format: {string.Join(", ", formats[..^1])} or {formats[^1]}.";
        return
        [
            .. ConnectionFlags(),
            Command.Flag("write-out", FlagKind.Choice, defaultFormat, help) with { Choices = formats },
        ];
    }

    /// <summary>Reads the flags and <c>ETCDCTL_*</c> variables, and prompts for a missing password.</summary>
    /// <exception cref="ConfigurationException">A setting is invalid.</exception>
    public static ClientOptions ReadOptions(CommandCall call, IReadOnlyList<Flag> flags) =>
        WithPassword(ReadWithoutPrompt(call, flags), call);

    /// <summary>Reads the flags and <c>ETCDCTL_*</c> variables.</summary>
    /// <exception cref="ConfigurationException">A setting is invalid.</exception>
    public static ClientOptions ReadWithoutPrompt(CommandCall call, IReadOnlyList<Flag> flags)
    {
        using var log = ServerLog.ToWriter(call.Terminal.Error, LogEventLevel.Information);
        // As in etcdctl, only connection flags have variables. A stray ETCDCTL_PREFIX must not widen a delete.
        Flag[] connection = ConnectionFlags();
        ClientEnvironment.Read(
            call.Terminal.Environment,
            call.Flags,
            flags.Where(flag => Array.Exists(connection, other => other.Name == flag.Name)),
            log.Logger.ForContext(typeof(ClientCommand)));
        ClientOptions options = new ClientReader(call.Flags, "").Read("command-timeout");
        return options.Endpoints.Count > 0
            ? options
            : throw new ConfigurationException("--endpoints lists no members", exitCode: 2);
    }

    /// <summary>Prompts for the password if a user is given without one.</summary>
    public static ClientOptions WithPassword(ClientOptions options, CommandCall call) =>
        ClientFlags.LacksPassword(options, call.Flags)
            ? options with { Password = PasswordPrompt.Ask(call.Terminal) }
            : options;

    /// <summary>Whether <c>--write-out</c> selects JSON.</summary>
    public static bool WantsJson(CommandCall call) => call.Flags.Text("write-out") == "json";

    private static Flag[] ConnectionFlags() => ClientFlags.With(
        endpoints: "Comma-separated client URLs or host:port pairs.",
        user: "NAME or NAME:PASSWORD; prompts for a missing password.",
        commandTimeout: "Timeout of each request, in addition to --dial-timeout.");
}
