using EtcdNet.Host.Client;
using EtcdNet.Hosting.Common;
using EtcdNet.Hosting.Configuration.Flags;
using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;

namespace EtcdNet.Host.Commands;

/// <summary><c>etcdnet get</c>.</summary>
internal static class GetCommand
{
    public static Command Definition { get; } = new("get", KeyArguments.Words, """
        Reads a key or a range of keys.
        RANGE_END is exclusive. On a terminal, control characters and invalid UTF-8 are shown as escapes.
        """,
    [
        KeyArguments.Prefix,
        Command.Flag("keys-only", FlagKind.Bool, "false", "Read only the keys."),
        Command.Flag("print-value-only", FlagKind.Bool, "false", "Print only the values, in the simple format."),
        Command.Flag("limit", FlagKind.Int, "0", "Maximum number of keys; 0 for no limit."),
        Command.Flag("rev", FlagKind.Int, "0", "Revision to read; 0 for the current one."),
        Command.Flag("consistency", FlagKind.Choice, "l", "Linearizable (l), or serializable (s), which may be stale.")
            with { Choices = ["l", "s"] },
        .. ClientCommand.Flags("simple"),
    ], RunAsync);

    private static async Task<int> RunAsync(CommandCall call)
    {
        (ByteString key, ByteString end) = KeyArguments.Range(call);
        bool valuesOnly = call.Flags.Bool("print-value-only");
        if (valuesOnly && call.Flags.Text("write-out") != "simple")
            throw new ConfigurationException("--print-value-only is only for --write-out=simple", exitCode: 2);
        var request = new RangeRequest
        {
            Key = key,
            RangeEnd = end,
            KeysOnly = call.Flags.Bool("keys-only"),
            Limit = KeyArguments.NotNegative(call, "limit"),
            Revision = KeyArguments.NotNegative(call, "rev"),
            Serializable = call.Flags.Text("consistency") == "s",
        };
        var client =
            new KeyValueClient(await ClientCommand.ReadOptionsAsync(call, Definition.Flags).ConfigureAwait(false));
        new KeyPrinter(call).Print(await client.RangeAsync(request).ConfigureAwait(false), valuesOnly);
        return 0;
    }
}
