using EtcdNet.Host.Client;
using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;

namespace EtcdNet.Host.Commands;

/// <summary><c>etcdnet del</c>.</summary>
internal static class DelCommand
{
    public static Command Definition { get; } = new("del", KeyArguments.Words, """
        Deletes a key or a range of keys.
        RANGE_END is exclusive. Prints the number of deleted keys.
        """, [KeyArguments.Prefix, .. ClientCommand.Flags("simple")], RunAsync);

    private static async Task<int> RunAsync(CommandCall call)
    {
        (ByteString key, ByteString end) = KeyArguments.Range(call);
        var request = new DeleteRangeRequest { Key = key, RangeEnd = end };
        var client =
            new KeyValueClient(await ClientCommand.ReadOptionsAsync(call, Definition.Flags).ConfigureAwait(false));
        new KeyPrinter(call).Print(await client.DeleteAsync(request).ConfigureAwait(false));
        return 0;
    }
}
