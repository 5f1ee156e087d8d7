using EtcdNet.Client;
using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;

namespace EtcdNet.Cli.Commands;

/// <summary><c>etcdnet del</c>.</summary>
internal static class DelCommand
{
    public static Command Definition { get; } = new("del", KeyArguments.Words, """
        Deletes a key or a range of keys.
        RANGE_END is exclusive and needs --range. Prints the number of deleted keys.
        """,
    [
        KeyArguments.Prefix, KeyArguments.FromKey, KeyArguments.AllKeys, KeyArguments.PreviousValue,
        Command.Switch("range", "Allow RANGE_END, which selects all keys from KEY up to it."),
        .. ClientCommand.EtcdctlFlags(),
    ], RunAsync);

    /// <summary>Returns the request that the arguments describe.</summary>
    public static DeleteRangeRequest RequestOf(CommandCall call)
    {
        (ByteString key, ByteString end) = KeyArguments.Range(call);
        if (call.Flags.Bool(KeyArguments.Prefix.Name))
            KeyArguments.RejectEmptyPrefix(call);
        if (call.Words is [_, not ""] && !call.Flags.Bool("range"))
        {
            call.Safeguard("two arguments select all keys between them, which needs --range. "
                + "Otherwise, delete one key at a time, and quote a key that has spaces or wildcards");
        }
        return new DeleteRangeRequest { Key = key, RangeEnd = end, PrevKv = call.Flags.Bool("prev-kv") };
    }

    private static async Task<int> RunAsync(CommandCall call)
    {
        DeleteRangeRequest request = RequestOf(call);
        using ClusterClient client = await ClientCommand.CreateClientAsync(call).ConfigureAwait(false);
        var response = await client.WriteAsync(EtcdMethods.DeleteRange, request).ConfigureAwait(false);
        new KeyPrinter(call).Print(response);
        return 0;
    }
}
