using EtcdNet.Cli.Client;
using EtcdNet.Cli.Terminal;
using EtcdNet.Client;
using EtcdNet.CommandClient;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Configuration.Options;
using EtcdNet.Operations.Diagnostics;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Runtime;
using EtcdNet.StateMachine.Usage;
using EtcdNet.Storage.Bolt;
using EtcdNet.Storage.Snapshots;
using Google.Protobuf;
using Google.Protobuf.Collections;

namespace EtcdNet.Cli.Commands;

/// <summary><c>etcdnet usage</c>.</summary>
internal static class UsageCommand
{
    public static Command Definition { get; } = new("usage", "[PREFIX]", """
        Shows keys, live bytes and history bytes by prefix, and the largest and most written keys.
        Without --depth, the table descends to the first level that has several folders.
        EtcdNet computes the figures itself. From etcd, this command reads all keys under PREFIX and their history.
        """,
    [
        Command.Flag("depth", FlagKind.UInt32, "1", "Number of path segments after PREFIX to group by, up to 16."),
        Command.Flag("top", FlagKind.UInt32, "10", "Number of largest and most written keys to list, up to 100."),
        Command.Flag("snapshot", FlagKind.Text, "", "Read this snapshot file instead; - reads standard input."),
        Command.Flag("skip-history", FlagKind.Bool, "false", "Do not read etcd's history, which can delay its writes."),
        .. ClientCommand.Flags(),
    ], RunAsync);

    private static async Task<int> RunAsync(CommandCall call)
    {
        var request = new UsageRequest
        {
            Prefix = ArgumentEncoding.BytesOf(call, 0),
            Depth = ReadNumber(call, "depth", UsageAccumulator.DepthMax),
            Top = ReadNumber(call, "top", UsageAccumulator.TopMax),
            // Scripts rely on a fixed depth.
            Descend = !call.Flags.IsGiven("depth") && !ClientCommand.WantsJson(call),
        };
        UsageResponse usage = call.Flags.IsGiven("snapshot")
            ? ReadSnapshot(call.Flags.Text("snapshot"), request)
            : await QueryAsync(call, request).ConfigureAwait(false);
        if (ClientCommand.WantsJson(call))
            JsonOutput.Write(call.Terminal.Output, usage);
        else
            Print(usage, request, call.Terminal.OutputStream);
        return 0;
    }

    private static int ReadNumber(CommandCall call, string flag, int max)
    {
        long value = call.Flags.Integer(flag);
        return value >= 1 && value <= max
            ? (int)value
            : throw new ConfigurationException($"--{flag} must be between 1 and {max}", exitCode: 2);
    }

    private static UsageResponse ReadSnapshot(string path, UsageRequest request)
    {
        try
        {
            using SnapshotFile file = SnapshotInput.Open(path, Path.GetTempPath());
            return SnapshotUsage.Of(file, request);
        }
        catch (InvalidDataException error)
        {
            // CommandRunner would attribute the error to the first argument, which is the prefix.
            throw new IOException($"{path}: {error.Message}", error);
        }
    }

    private static async Task<UsageResponse> QueryAsync(CommandCall call, UsageRequest request)
    {
        ClientOptions options = await ClientCommand.ReadOptionsAsync(call, Definition.Flags).ConfigureAwait(false);
        using var cluster = new ClusterClient(new CommandSettings(options)) { WaitForLimits = ClusterClient.BulkWait };
        var client = new UsageClient(cluster, request);
        // A scan of many large values can take longer than the default timeout.
        TimeSpan? timeout = call.Flags.IsGiven("command-timeout") ? options.RequestTimeout : null;
        if (await client.RequestAsync(timeout, CancellationToken.None).ConfigureAwait(false) is { } usage)
            return usage;
        bool withHistory = !call.Flags.Bool("skip-history");
        if (!withHistory)
            call.Terminal.ErrorStream.WriteLine("The history is not read, so its size is shown as zero.");
        else if (call.Terminal.ErrorStream.IsTerminal)
            call.Terminal.ErrorStream.WriteLine(new Cell("Reading all keys and their history...", Tone.Muted));
        return await client.ScanAsync(withHistory, CancellationToken.None).ConfigureAwait(false);
    }

    private static void Print(UsageResponse usage, UsageRequest request, TerminalStream output)
    {
        long total = usage.Total.LiveBytes + usage.Total.HistoryBytes;
        if (total == 0)
        {
            output.WriteLine($"No readable keys at revision {usage.Revision}.");
            return;
        }
        TextTable groups = new TextTable("PREFIX", "KEYS", "LIVE", "HISTORY", "SHARE").AlignRight(1, 2, 3, 4);
        foreach (UsageGroup group in usage.Groups)
        {
            // A group whose folders are groups too has only the keys outside them.
            bool isPart = group is { Prefix.IsEmpty: false, IsTruncated: false }
                && usage.Groups.Count(each => each.Prefix.Span.StartsWith(group.Prefix.Span)) > 1;
            string note = isPart ? " (keys at this level)" : "";
            AddGroup(groups, Name(group.Prefix, group.IsTruncated) + note, group, total);
        }
        if (usage.Other is { } other)
            AddGroup(groups, "(other prefixes)", other, total);
        AddGroup(groups, $"(total at revision {usage.Revision})", usage.Total, total);
        groups.Write(output);
        PrintKeys("LARGEST KEYS", usage.Largest, output);
        PrintKeys("MOST WRITTEN KEYS", usage.MostWritten, output);
        // A group at another depth has no folders.
        if (usage.Groups is [var only]
            && only.Prefix.Skip(request.Prefix.Length).Count(b => b == '/') == request.Depth)
        {
            output.WriteLine();
            output.WriteLine(new Cell("All keys are in one group. Increase --depth to divide it.", Tone.Muted));
        }
    }

    private static void AddGroup(TextTable table, string name, UsageGroup group, long total) => table.Add(
        name, $"{group.Keys:N0}", Wording.Size(group.LiveBytes), Wording.Size(group.HistoryBytes),
        $"{100.0 * (group.LiveBytes + group.HistoryBytes) / total:F1}%");

    private static void PrintKeys(string title, RepeatedField<KeyUsage> keys, TerminalStream output)
    {
        if (keys.Count == 0)
            return;
        TextTable table = new TextTable(title, "SIZE", "WRITES").AlignRight(1, 2);
        foreach (KeyUsage key in keys)
            table.Add(Name(key.Key, key.IsTruncated), Wording.Size(key.Bytes), $"{key.Writes:N0}");
        output.WriteLine();
        table.Write(output);
    }

    private static string Name(ByteString name, bool isTruncated) =>
        name.IsEmpty ? "(top level)" : TerminalText.Escape(name.Span) + (isTruncated ? "..." : "");
}
