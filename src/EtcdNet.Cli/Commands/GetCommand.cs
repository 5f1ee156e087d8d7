using EtcdNet.Cli.Client;
using EtcdNet.Client;
using EtcdNet.Configuration.Flags;
using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;
using static EtcdNet.Protocol.Etcdserverpb.RangeRequest.Types;

namespace EtcdNet.Cli.Commands;

/// <summary><c>etcdnet get</c>.</summary>
internal static class GetCommand
{
    private const int FirstPageKeys = 16;

    // In the order of SortTarget.
    private static readonly string[] s_targets = ["KEY", "VERSION", "CREATE", "MODIFY", "VALUE"];

    /// <summary>The command with only the flags of etcdctl.</summary>
    public static Command Basic { get; } = new("get", KeyArguments.Words, """
        Reads a key or a range of keys.
        RANGE_END is exclusive. On a terminal, control characters and invalid UTF-8 are shown as escapes.
        """,
    [
        KeyArguments.Prefix,
        KeyArguments.FromKey,
        Command.Flag("keys-only", FlagKind.Bool, "false", "Read only the keys."),
        Command.Flag("print-value-only", FlagKind.Bool, "false", "Print only the values, in the simple format."),
        Command.Flag("limit", FlagKind.Int, "0", "Maximum number of keys; 0 for no limit."),
        Command.Flag("rev", FlagKind.Int, "0", "Revision to read; 0 for the current one."),
        Command.Switch("count-only", "Print only the number of keys."),
        Command.Flag("sort-by", FlagKind.Choice, "KEY", "Sort by KEY, VERSION, CREATE, MODIFY or VALUE.")
            with { Choices = s_targets, IgnoresCase = true, EmptyIsDefault = true },
        Command.Flag("order", FlagKind.Choice, "ASCEND", "Sort order: ASCEND or DESCEND.")
            with { Choices = ["ASCEND", "DESCEND"], IgnoresCase = true, EmptyIsDefault = true },
        KeyArguments.Consistency,
        .. ClientCommand.EtcdctlFlags(),
    ], RunAsync);

    public static Command Definition { get; } = new(Basic.Name, Basic.Words, Basic.Help,
        [Command.Switch("decode", "Show Kubernetes values as text, in the simple format."), .. Basic.Flags],
        static call => call.Flags.Bool("decode") ? DecodeAsync(call) : RunAsync(call));

    /// <summary>Returns the request that the arguments describe.</summary>
    public static RangeRequest RequestOf(CommandCall call)
    {
        (ByteString key, ByteString end) = KeyArguments.Range(call);
        var request = new RangeRequest
        {
            Key = key,
            RangeEnd = end,
            KeysOnly = call.Flags.Bool("keys-only"),
            Limit = KeyArguments.NotNegative(call, "limit"),
            Revision = KeyArguments.NotNegative(call, "rev"),
            Serializable = call.Flags.Text("consistency") == "s",
            CountOnly = call.Flags.Bool("count-only"),
            SortTarget = (SortTarget)s_targets.IndexOf(call.Flags.Text("sort-by").ToUpperInvariant()),
        };
        // Without an order, the server applies the limit before it sorts. Keys ascend anyway.
        if (call.Flags.Text("order").Equals("DESCEND", StringComparison.OrdinalIgnoreCase))
            request.SortOrder = SortOrder.Descend;
        else if (request.SortTarget != SortTarget.Key && (call.Dialect.HasSafeguards || call.Flags.IsGiven("order")))
            request.SortOrder = SortOrder.Ascend;
        return request;
    }

    /// <summary>Returns the request of a command line, whose output flags must agree.</summary>
    public static RangeRequest Read(CommandCall call)
    {
        RangeRequest request = RequestOf(call);
        return !call.Flags.Bool("print-value-only") || call.Flags.Text("write-out") == "simple"
            ? request
            : throw call.Wrong("--print-value-only is only for --write-out=simple",
                "print-value-only is only for `--write-out=simple`");
    }

    private static async Task<int> RunAsync(CommandCall call)
    {
        RangeRequest request = Read(call);
        using ClusterClient client = await ClientCommand.CreateClientAsync(call).ConfigureAwait(false);
        var response = await client.ReadAsync(EtcdMethods.Range, request).ConfigureAwait(false);
        if (request.CountOnly)
            new KeyPrinter(call).PrintCount(response);
        else
            new KeyPrinter(call).Print(response, call.Flags.Bool("print-value-only"));
        return 0;
    }

    /// <summary>Reads the keys in pages at one revision, unless the server must sort them.</summary>
    private static async Task<int> DecodeAsync(CommandCall call)
    {
        if (call.Flags.Text("write-out") != "simple")
            throw CommandArguments.Wrong("--decode is only for --write-out=simple");
        RangeRequest request = Read(call);
        if (request.CountOnly || request.SortOrder != SortOrder.None)
            return await RunAsync(call).ConfigureAwait(false);
        using ClusterClient client = await ClientCommand.CreatePagingClientAsync(call).ConfigureAwait(false);
        var printer = new KeyPrinter(call);
        long left = request.Limit > 0 ? request.Limit : long.MaxValue;
        request.Limit = FirstPageKeys;
        RangeResponse page;
        do
        {
            request.Limit = Math.Min(request.Limit, left);
            page = await RangePages.NextAsync(next => client.ReadAsync(EtcdMethods.Range, next), request)
                .ConfigureAwait(false);
            request.Revision = request.Revision > 0 ? request.Revision : page.Header.Revision;
            left -= page.Kvs.Count;
            printer.Print(page, call.Flags.Bool("print-value-only"));
        }
        while (page.More && left > 0 && !call.Terminal.IsOutputClosed);
        return 0;
    }
}
