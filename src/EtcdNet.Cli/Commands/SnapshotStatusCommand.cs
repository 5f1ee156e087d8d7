using System.Globalization;
using EtcdNet.Cli.Terminal;
using EtcdNet.Configuration.Flags;
using EtcdNet.Core.Calls;
using EtcdNet.Storage.Bolt;
using EtcdNet.Storage.Snapshots;

namespace EtcdNet.Cli.Commands;

/// <summary>
/// <c>etcdnet snapshot status</c>, whose output is identical to that of <c>etcdutl snapshot status</c>.
/// </summary>
internal static class SnapshotStatusCommand
{
    private static readonly string[] s_titles = ["HASH", "REVISION", "TOTAL KEYS", "TOTAL SIZE"];

    public static Command Definition { get; } = new("snapshot status", "FILE", """
        Shows the hash, the latest revision, the number of keys and the size of a snapshot file.
        FILE may be compressed with gzip or zip; - reads standard input.
        """,
    [
        Command.Flag("write-out", FlagKind.Choice, "simple", "Output format: simple, json, table or fields.")
            with { Choices = ["simple", "json", "table", "fields"] },
    ], Run);

    private static Task<int> Run(CommandCall call)
    {
        using SnapshotFile file = SnapshotInput.Open(call.Words[0], Path.GetTempPath());
        call.Terminal.Output.Write(Format(SnapshotStatus.Of(file.OpenDatabase()), call));
        return Task.FromResult(0);
    }

    private static string Format(SnapshotStatus status, CommandCall call)
    {
        string[] values =
            [$"{status.Hash:x}", $"{status.Revision}", $"{status.TotalKeys}", ByteSize.Text(status.TotalSize)];
        return call.Flags.Text("write-out") switch
        {
            "json" => $$"""{"hash":{{status.Hash}},"revision":{{status.Revision}},"totalKey":{{status.TotalKeys}},"""
                + $"\"totalSize\":{status.TotalSize}}}\n",
            "fields" => $"\"Hash\" : {status.Hash}\n\"Revision\" : {status.Revision}\n\"Keys\" : {status.TotalKeys}\n"
                + $"\"Size\" : {status.TotalSize}\n",
            "table" => string.Join('\n', BoxTable.Lines(call.Dialect.HasPlainOutput, s_titles, values)) + "\n",
            _ => string.Join(", ", values) + "\n",
        };
    }
}
