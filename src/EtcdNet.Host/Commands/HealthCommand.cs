using EtcdNet.Hosting.Client;
using EtcdNet.Hosting.Common;
using EtcdNet.Hosting.Configuration;
using EtcdNet.Hosting.Configuration.Flags;
using EtcdNet.Hosting.Configuration.Options;
using EtcdNet.Hosting.Logging;
using EtcdNet.Hosting.Observability;
using Serilog.Events;

namespace EtcdNet.Host.Commands;

/// <summary><c>etcdnet health</c>.</summary>
internal static class HealthCommand
{
    public static Command Definition { get; } = new("health", "", """
        Checks whether a running member is healthy.
        A member is healthy if it can confirm a read with the majority of its cluster and there are no alarms. Nothing is written. A user is only needed to see alarms
        while authentication is enabled. Flags except --write-out can also be set as environment variables: ETCDCTL_ENDPOINTS and so on.

        Exit codes:
          0  healthy
          1  at least one endpoint is unhealthy or did not answer in time
          2  invalid flags
        """,
    [
        .. ClientFlags.With(
            endpoints: "Comma-separated client URLs or host:port pairs; each is reported on its own line.",
            user: "NAME:PASSWORD, or NAME with --password; never prompts.",
            commandTimeout: "Timeout of the command."),
        Command.Flag("write-out", FlagKind.Choice, "simple", "Output format: simple or json.") with { Choices = ["simple", "json"] },
    ], RunAsync);

    private static async Task<int> RunAsync(CommandCall call)
    {
        using var log = ServerLog.ToWriter(call.Terminal.Error, LogEventLevel.Information);
        ClientEnvironment.Read(call.Terminal.Environment, call.Flags, Definition.Flags, log.Logger.ForContext<HealthCheck>());
        (ClientOptions options, HealthCheck check) = Prepare(call);
        MemberHealth[] members = await Task.WhenAll(options.Endpoints.Select(check.OfAsync)).ConfigureAwait(false);
        if (call.Flags.Text("write-out") == "json")
            await call.Terminal.Output.WriteLineAsync($"[{string.Join(',', members.Select(Json))}]").ConfigureAwait(false);
        else
            Print(members, call.Terminal);
        return members.Any(static member => member.Problem is not null) ? 1 : 0;
    }

    /// <summary>
    /// Reads the options. Every configuration error exits with code 2, because 1 means an unhealthy member.
    /// </summary>
    private static (ClientOptions Options, HealthCheck Check) Prepare(CommandCall call)
    {
        try
        {
            ClientOptions options = new ClientReader(call.Flags, "").Read("command-timeout");
            if (options.Endpoints.Count == 0)
                throw new ConfigurationException("--endpoints lists no members");
            if (ClientFlags.LacksPassword(options, call.Flags))
                throw new ConfigurationException($"the password of {options.User} is missing: set --user {options.User}:PASSWORD or --password");
            return (options, new HealthCheck(options, ClientTls.Load(options)));
        }
        catch (ConfigurationException error)
        {
            throw new ConfigurationException(error.Message, exitCode: 2);
        }
    }

    private static void Print(MemberHealth[] members, CommandTerminal terminal)
    {
        foreach (MemberHealth member in members)
        {
            if (member.Problem is null)
                terminal.Output.WriteLine($"{member.Endpoint} is healthy: took {GoValue.FormatDuration(member.Took)}");
            else
                terminal.Error.WriteLine($"{member.Endpoint} is unhealthy: {member.Problem}");
        }
    }

    /// <summary>Formats a result with the same fields as <c>etcdctl endpoint health</c>.</summary>
    private static string Json(MemberHealth member) =>
        $$"""{"endpoint":{{JsonText.Quote(member.Endpoint.Text)}},"health":{{(member.Problem is null ? "true" : "false")}},"took":"{{GoValue.FormatDuration(member.Took)}}"{{(member.Problem is null ? "" : $",\"error\":{JsonText.Quote(member.Problem)}")}}}""";
}
