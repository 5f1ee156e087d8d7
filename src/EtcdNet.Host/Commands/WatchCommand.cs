using EtcdNet.Host.Client;
using EtcdNet.Host.Terminal;
using EtcdNet.Hosting.Configuration.Flags;
using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;

namespace EtcdNet.Host.Commands;

/// <summary><c>etcdnet watch</c>.</summary>
internal static class WatchCommand
{
    public static Command Definition { get; } = new("watch", KeyArguments.Words, """
        Prints the changes of a key or range until Ctrl+C.
        After a disconnect, it resumes on any of the endpoints without losing or repeating events.
        It exits with code 1 if events that it has not printed were compacted.
        """,
    [
        KeyArguments.Prefix,
        Command.Flag("rev", FlagKind.Int, "0", "First revision to print; 0 for new changes only."),
        .. ClientCommand.Flags("simple"),
    ], RunAsync);

    private static async Task<int> RunAsync(CommandCall call)
    {
        (ByteString key, ByteString end) = KeyArguments.Range(call);
        var range = new WatchCreateRequest
        {
            Key = key,
            RangeEnd = end,
            StartRevision = KeyArguments.NotNegative(call, "rev"),
        };
        var printer = new KeyPrinter(call);
        var watch = new ResumingWatch(
            await ClientCommand.ReadOptionsAsync(call, Definition.Flags).ConfigureAwait(false),
            range,
            response =>
            {
                printer.Print(response);
                return !printer.IsClosed;
            },
            reason => call.Terminal.ErrorStream.WriteLine(new Cell("Warning: ", Tone.Warning), reason));
        // There is nothing to clean up, so Ctrl+C keeps its default action of ending the process.
        await watch.RunAsync(CancellationToken.None).ConfigureAwait(false);
        return 0;
    }
}
