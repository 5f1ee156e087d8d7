using EtcdNet.Cli.Client;
using EtcdNet.Cli.Terminal;
using EtcdNet.CommandClient;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Configuration.Options;

namespace EtcdNet.Cli.Commands;

/// <summary><c>etcdnet health</c>.</summary>
internal static class HealthCommand
{
    public static Command Definition { get; } = new("health", "", """
        Checks whether a running member is healthy.
        A member is healthy if it can confirm a read with the majority of its cluster and there are no alarms. Nothing is written. A user is only needed to see alarms
        while authentication is enabled. Flags can also be set as environment variables:
        ETCDCTL_ENDPOINTS and so on.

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
        Command.Flag("write-out", FlagKind.Choice, "simple", "Output format: simple, table or json.")
            with { Choices = ["simple", "table", "json"] },
    ], RunAsync);

    private static async Task<int> RunAsync(CommandCall call)
    {
        (ClientOptions options, HealthCheck check) = await PrepareAsync(call).ConfigureAwait(false);
        MemberHealth[] members = await Task.WhenAll(options.Endpoints.Select(check.OfAsync)).ConfigureAwait(false);
        if (ClientCommand.WantsJson(call))
            await call.Terminal.Output.WriteLineAsync($"[{string.Join(',', members.Select(Json))}]").ConfigureAwait(false);
        else if (call.Flags.Text("write-out") == "table")
            TableOf(members).Write(call.Terminal.OutputStream);
        else
            Print(members, call.Terminal);
        return members.Any(static member => member.Problem is not null) ? 1 : 0;
    }

    /// <summary>
    /// Reads the options. Every configuration error exits with code 2, because 1 means an unhealthy member.
    /// </summary>
    private static async Task<(ClientOptions Options, HealthCheck Check)> PrepareAsync(CommandCall call)
    {
        try
        {
            ClientOptions options =
                await ClientCommand.ReadWithoutPromptAsync(call, Definition.Flags).ConfigureAwait(false);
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
                terminal.ErrorStream.WriteLine($"{member.Endpoint} is unhealthy: {member.Problem}");
        }
    }

    private static TextTable TableOf(MemberHealth[] members)
    {
        TextTable table = new TextTable("ENDPOINT", "HEALTH", "TOOK", "ERROR").AlignRight(2);
        foreach (MemberHealth member in members)
        {
            table.Add(
                member.Endpoint.Text,
                member.Problem is null ? new Cell("healthy", Tone.Good) : new Cell("unhealthy", Tone.Error),
                GoValue.FormatDuration(member.Took),
                member.Problem ?? "");
        }
        return table;
    }

    /// <summary>Formats a result with the same fields as <c>etcdctl endpoint health</c>.</summary>
    private static string Json(MemberHealth member) =>
        $$"""{"endpoint":{{JsonText.Quote(member.Endpoint.Text)}},"health":{{(member.Problem is null ? "true" : "false")}},"took":"{{GoValue.FormatDuration(member.Took)}}"{{(member.Problem is null ? "" : $",\"error\":{JsonText.Quote(member.Problem)}")}}}""";
}
