using EtcdNet.Cli.Undo;
using EtcdNet.Configuration.Flags;
using Google.Protobuf;

namespace EtcdNet.Cli.Commands;

/// <summary><c>etcdnet diff</c>.</summary>
internal static class DiffCommand
{
    private const string FormatHelp = "Output format: simple, or json for one event per line.";

    public static Command Definition { get; } = BulkCall.Define("diff", "PREFIX", """
        Shows the keys that were added (+), changed (~) and deleted (-) between two revisions.
        A key that has the same value and lease at both revisions is not shown.
        """, RunAsync,
        Command.Flag("from", FlagKind.UInt, "0", "The first revision; required."),
        Command.Flag("to", FlagKind.UInt, "0", "The second revision; the current one if omitted."),
        Command.Switch("keys-only", "Omit the values."),
        Command.Flag("write-out", FlagKind.Choice, "simple", FormatHelp) with { Choices = ["simple", "json"] });

    private static async Task RunAsync(BulkCall call)
    {
        long from = call.Revision("from") ?? throw CommandArguments.Wrong("diff needs --from REV");
        long to = await call.RevisionOrCurrentAsync("to").ConfigureAwait(false);
        bool isJson = ClientCommand.WantsJson(call.Call), hasValues = !call.Flags.Bool("keys-only");
        var counts = new ChangeCounts();
        call.Progress.Begin("comparing the keys");
        IAsyncEnumerable<KeyChange> changes =
            KeyChange.BetweenAsync(call.Cluster.ScanAsync(call.Prefix, from), call.Cluster.ScanAsync(call.Prefix, to));
        await foreach (KeyChange change in changes.ConfigureAwait(false))
        {
            // The output may reach the same terminal as the bar.
            if (counts.Total == 0 && call.Call.Terminal.OutputStream.IsTerminal)
                call.Progress.End();
            counts.Add(change);
            if (!hasValues)
            {
                change.Before?.Value = ByteString.Empty;
                change.After?.Value = ByteString.Empty;
            }
            if (isJson)
                call.Print(EtcdctlJson.Format(change.ToEvent()));
            else
                call.Print(change, hasValues);
        }
        call.Progress.End();
        call.Note($"From revision {from} to {to}: {counts}.");
    }
}
