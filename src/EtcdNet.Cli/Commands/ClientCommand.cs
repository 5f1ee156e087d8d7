using EtcdNet.Cli.Client;
using EtcdNet.Cli.Terminal;
using EtcdNet.Client;
using EtcdNet.CommandClient;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Configuration.Options;
using EtcdNet.Observability;
using EtcdNet.Platform;
using Serilog;
using Serilog.Events;

namespace EtcdNet.Cli.Commands;

/// <summary>The flags and settings that all commands for a running cluster share.</summary>
internal static class ClientCommand
{
    /// <summary>Returns the connection flags, and <c>--write-out</c> for a table or JSON.</summary>
    public static Flag[] Flags() => [.. ConnectionFlags(), FormatFlag("table", "json")];

    /// <summary>Returns the flags that all commands of etcdctl take.</summary>
    public static Flag[] EtcdctlFlags() =>
    [
        .. ConnectionFlags(),
        FormatFlag("simple", "table", "json", "fields", "protobuf"),
        Command.Switch("hex", "Print keys and values in hexadecimal, in the simple format."),
        Command.Switch("debug", "Print the connection settings, without the password, to standard error."),
    ];

    /// <summary>Returns the words of a command with the same connection settings, but without a password.</summary>
    public static List<string> Suggest(CommandCall call, params string[] command)
    {
        List<string> words = ["etcdnet", .. command];
        foreach (Flag flag in ConnectionFlags())
        {
            if (!call.Flags.IsGiven(flag.Name) || flag.Name == "password")
                continue;
            string value = call.Flags.Text(flag.Name), variable = ClientEnvironment.VariableOf(flag);
            bool hasPassword = flag.Name == "user" && call.Flags.Text("password").Length == 0;
            value = NextStep.Quote(hasPassword ? value.Split(':')[0] : value);
            if (call.Terminal.Environment.GetValueOrDefault(variable) is not { Length: > 0 } inherited
                || (flag.Name == "endpoints" && inherited != call.Flags.Text(flag.Name)))
                words.Add($"--{flag.Name}={value}");
            else if (!OperatingSystem.IsWindows())
                words.Insert(0, $"{variable}={value}");
        }
        return words;
    }

    /// <summary>Reads the settings, prompts for a missing password, and returns a client.</summary>
    public static async Task<ClusterClient> CreateClientAsync(CommandCall call) =>
        CreateClient(call, await ReadOptionsAsync(call, ConnectionFlags()).ConfigureAwait(false));

    /// <summary>Returns a client for many requests, which limits their responses and waits for rate limits.</summary>
    public static async Task<ClusterClient> CreatePagingClientAsync(CommandCall call)
    {
        ClientOptions options = await ReadOptionsAsync(call, ConnectionFlags()).ConfigureAwait(false);
        return new(new CommandSettings(options with { ResponseBytesMax = RangePages.ResponseBytesMax }))
        {
            WaitForLimits = ClusterClient.BulkWait,
        };
    }

    /// <summary>Returns a client, which connects at its first call.</summary>
    public static ClusterClient CreateClient(CommandCall call, ClientOptions options) =>
        new(new CommandSettings(options)) { WaitForMembers = call.Dialect.WaitOf(call, options) };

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
        // As in etcdctl, a command's own flags have no variables. A stray ETCDCTL_PREFIX must not widen a delete.
        Flag[] connection = ConnectionFlags();
        ClientEnvironment.Read(
            call,
            flags.Where(flag => Array.Exists(connection, other => other.Name == flag.Name)),
            log.Logger.ForContext(typeof(ClientCommand)));
        call.Dialect.AdjustConnection(call);
        ClientOptions options = new ClientReader(call.Flags, "").Read("command-timeout");
        ArgumentEncoding.Credential(options.User, call.Terminal);
        ArgumentEncoding.Credential(options.Password, call.Terminal);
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

    private static Flag FormatFlag(params string[] formats)
    {
        string help = $"Output format: {string.Join(", ", formats[..^1])} or {formats[^1]}.";
        return Command.Flag("write-out", FlagKind.Choice, formats[0], help) with { Choices = formats };
    }

    private static async Task<ClientOptions> DiscoverAsync(ClientOptions options, CommandCall call, ILogger log)
    {
        string domain = call.Flags.Text("discovery-srv");
        bool isInsecure = call.Flags.Bool("insecure-discovery");
        var discovery = new EndpointDiscovery(call.Terminal.Resolver ?? new DnsLookup(), log);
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
