using EtcdNet.Host.Client;
using EtcdNet.Hosting.Common;
using EtcdNet.Hosting.Configuration;
using EtcdNet.Hosting.Configuration.Flags;
using EtcdNet.Hosting.Configuration.Options;
using EtcdNet.Hosting.Observability;
using EtcdNet.Hosting.Platform;
using Serilog;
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
    /// <exception cref="IOException">DNS discovery found no endpoint.</exception>
    public static async Task<ClientOptions> ReadOptionsAsync(CommandCall call, IReadOnlyList<Flag> flags) =>
        WithPassword(await ReadWithoutPromptAsync(call, flags).ConfigureAwait(false), call);

    /// <summary>Reads the flags and <c>ETCDCTL_*</c> variables.</summary>
    /// <exception cref="ConfigurationException">A setting is invalid.</exception>
    /// <exception cref="IOException">DNS discovery found no endpoint.</exception>
    public static async Task<ClientOptions> ReadWithoutPromptAsync(CommandCall call, IReadOnlyList<Flag> flags)
    {
        using var log = ServerLog.ToWriter(call.Terminal.Error, LogEventLevel.Information);
        // A variable must not redirect a command whose command line names the endpoints.
        bool namesEndpoints = call.Flags.IsGiven("endpoints") && !call.Flags.IsGiven("discovery-srv");
        // As in etcdctl, only connection flags have variables. A stray ETCDCTL_PREFIX must not widen a delete.
        Flag[] connection = ConnectionFlags();
        ClientEnvironment.Read(
            call.Terminal.Environment,
            call.Flags,
            flags.Where(flag => Array.Exists(connection, other => other.Name == flag.Name)),
            log.Logger.ForContext(typeof(ClientCommand)));
        ClientOptions options = new ClientReader(call.Flags, "").Read("command-timeout");
        if (!namesEndpoints && call.Flags.Text("discovery-srv").Length > 0)
            return await DiscoverAsync(options, call, log.Logger.ForContext<EndpointDiscovery>()).ConfigureAwait(false);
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

    private static async Task<ClientOptions> DiscoverAsync(ClientOptions options, CommandCall call, ILogger log)
    {
        string domain = call.Flags.Text("discovery-srv");
        bool isInsecure = call.Flags.Bool("insecure-discovery");
        var dns = new DnsLookup(call.Terminal.Resolver ?? ResolverConfiguration.Read());
        var discovery = new EndpointDiscovery(dns, log);
        return options with
        {
            Endpoints = await discovery.FindAsync(domain, call.Flags.Text("discovery-srv-name"), isInsecure)
                .ConfigureAwait(false),
            // DNS is not authenticated, so a certificate for a record's target does not identify the cluster.
            ServerName = isInsecure ? null : domain.TrimEnd('.'),
        };
    }

    /// <summary>Returns etcdctl's connection flags.</summary>
    public static Flag[] ConnectionFlags() => ClientFlags.With(
        endpoints: "Comma-separated client URLs or host:port pairs.",
        user: "NAME or NAME:PASSWORD; prompts for a missing password.",
        commandTimeout: "Timeout of each request, in addition to --dial-timeout.");
}
