using EtcdNet.Cli.Terminal;
using EtcdNet.Configuration.Flags;
using EtcdNet.Observability;
using EtcdNet.Operations.Backups;
using EtcdNet.Protocol.Etcdnetpb;
using Serilog.Events;

namespace EtcdNet.Cli.Commands;

/// <summary><c>etcdnet snapshot list</c>, which shows what a backup destination can restore.</summary>
internal static class SnapshotListCommand
{
    public static Command Definition { get; } = new("snapshot list", "[LOCATION]", """
        Lists the revisions and times that scheduled backups can restore, and any gaps.
        LOCATION is a directory or s3://BUCKET/PREFIX. Only file names are read, so damage is not detected.
        Without LOCATION, it lists the destination in --config-file.
        A + after a revision means that the archived log may reach later revisions.
        """,
    [
        MemberSettings.Flag,
        .. BackupLocation.Flags,
        Command.Flag("write-out", FlagKind.Choice, "table", "Output format: table or json.")
            with { Choices = ["table", "json"] },
    ], RunAsync);

    private static async Task<int> RunAsync(CommandCall call)
    {
        using var log = ServerLog.ToWriter(call.Terminal.Error, LogEventLevel.Information);
        using IBackupTarget location =
            BackupLocation.Open(call, BackupLocation.Argument(call, "snapshot list needs LOCATION"), log.Logger);
        IReadOnlyList<BackupRange> ranges =
            BackupRanges.In(await location.ListAsync(CancellationToken.None).ConfigureAwait(false));
        if (ranges.Count == 0)
            throw new IOException($"there are no scheduled backups in {location.Location}");
        if (ClientCommand.WantsJson(call))
            JsonOutput.Write(call.Terminal.Output, new BackupRangeList { Ranges = { ranges } });
        else
            WriteTable(call.Terminal.OutputStream, ranges);
        return 0;
    }

    private static void WriteTable(TerminalStream output, IReadOnlyList<BackupRange> ranges)
    {
        TextTable table = new TextTable("CLUSTER", "HISTORY", "MEMBER", "REVISIONS", "FROM", "TO", "BACKUPS", "LOGS")
            .AlignRight(1, 6, 7);
        foreach (BackupRange range in ranges)
        {
            string last = range.LastBackupRevision > range.FirstRevision ? $"-{range.LastBackupRevision}" : "";
            table.Add(
                range.ClusterId, $"{range.History}", range.Member,
                $"{range.FirstRevision}{last}{(range.LogFiles > 0 ? "+" : "")}", Format(range.FirstTime),
                Format(range.LastTime), $"{range.Backups.Count}", $"{range.LogFiles}");
        }
        table.Write(output);
        foreach (BackupRange range in ranges.Where(static range => range.HistoryId.Length > 0)
            .DistinctBy(static range => $"{range.ClusterId} {range.History}"))
        {
            output.WriteLine($"History {range.History} of cluster {range.ClusterId} has the ID {range.HistoryId}.");
        }
        foreach (BackupRange range in ranges.Where(static range => range.Gap.Length > 0))
        {
            output.WriteLine(
                new Cell("Gap: ", Tone.Warning),
                $"{range.Member} of cluster {range.ClusterId}, after {Format(range.LastTime)}: {range.Gap}");
        }
    }

    private static string Format(long seconds) => RestoreTarget.Format(DateTimeOffset.FromUnixTimeSeconds(seconds));
}
