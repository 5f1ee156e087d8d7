using EtcdNet.Cli.Client;
using EtcdNet.Cli.Terminal;
using EtcdNet.Client;
using EtcdNet.CommandClient;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Configuration.Options;
using EtcdNet.Observability;
using EtcdNet.Storage.Progress;
using Serilog;
using Serilog.Events;

namespace EtcdNet.Cli.Commands;

/// <summary><c>etcdnet snapshot save</c>, with the flags, variables and output of <c>etcdctl snapshot save</c>.</summary>
internal static class SaveCommand
{
    public static Command Definition { get; } = new("snapshot save", "FILE", """
        Saves a snapshot of a running member to a file.
        It first confirms with a quorum that the member has all acknowledged writes. An existing FILE is replaced, but
        one with a higher revision is kept as FILE.revision-N.
        With - as FILE, it writes only the snapshot to standard output, for example for age or gpg.
        Flags except --compress and --consistency can also be set as variables: ETCDCTL_ENDPOINTS and so on.
        With authentication enabled, the user needs the root role.
        """,
    [
        .. ClientFlags.With(
            endpoints: "Client URL or host:port of the member.",
            user: "NAME or NAME:PASSWORD; prompts for a missing password.",
            commandTimeout: "Timeout of the command; applies to the transfer itself only if given."),
        Command.Flag("compress", FlagKind.Bool, "false", "Compress the snapshot with gzip; a .gz name does not."),
        KeyArguments.Consistency with { Help = "l needs a quorum; s saves what the member has, which may be stale." },
        Command.Flag("write-out", FlagKind.Choice, "simple", "Output format: simple or json; table is like simple.")
            with { Choices = ["simple", "table", "json"] },
    ], RunAsync);

    private static async Task<int> RunAsync(CommandCall call)
    {
        bool isPiped = call.Words[0] == "-";
        if (isPiped && call.Terminal.OutputStream.IsTerminal)
            throw new IOException("standard output is a terminal; redirect it, or name a file");
        var progress = new ProgressMeter();
        using var display = new ProgressDisplay(call.Terminal.ErrorStream, progress, TimeProvider.System);
        using var serverLog = ServerLog.ToWriter(display.CreateLineWriter(), LogEventLevel.Information);
        ILogger log = serverLog.Logger.ForContext<SnapshotDownload>();
        ClientOptions options =
            await ClientCommand.ReadWithoutPromptAsync(call, Definition.Flags).ConfigureAwait(false);
        if (options.Endpoints is not [var endpoint])
        {
            string message = "snapshot must be requested to one selected node, not multiple "
                + $"[{string.Join(' ', options.Endpoints)}]";
            throw call.Wrong(message, message, ExitException.Interrupted);
        }
        using ClusterClient client = ClientCommand.CreateClient(call, ClientCommand.WithPassword(options, call));
        // The transfer itself cannot be repeated, so wait before it.
        if (call.Dialect.WaitsForMembers)
            await client.RunAsync(Task.FromResult).ConfigureAwait(false);
        TimeSpan? timeout = call.Flags.IsGiven("command-timeout") ? options.RequestTimeout : null;
        var download = new SnapshotDownload(endpoint, CommandSettings.OptionsOf(client), log)
        {
            Tls = client.LoadTls(),
            Progress = progress,
            Compress = call.Flags.Bool("compress"),
            NeedsQuorum = call.Dialect.HasSafeguards && call.Flags.Text("consistency") == "l",
            KeepsNewerFile = call.Dialect.HasSafeguards,
        };
        if (!download.Compress && call.Words[0].EndsWith(".gz", StringComparison.OrdinalIgnoreCase))
            log.Warning("the file name ends in .gz, but the snapshot is not compressed without --compress");
        if (isPiped)
        {
            await download.StreamAsync(call.Terminal.WriteRaw, timeout).ConfigureAwait(false);
            progress.End();
            return 0;
        }
        await download.SaveAsync(call.Words[0], timeout).ConfigureAwait(false);
        call.Terminal.OutputStream.WriteDataLine(ClientCommand.WantsJson(call)
            ? $"{{\"path\":{JsonText.Quote(call.Words[0])},\"size\":{new FileInfo(call.Words[0]).Length}}}"
            : $"Snapshot saved at {call.Words[0]}");
        NextStep.Write(
            call.Terminal.ErrorStream,
            $"copy it to another machine, and check it there: etcdnet snapshot verify {NextStep.Quote(call.Words[0])}");
        return 0;
    }
}
