using System.Text;
using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;
using Field = (string Name, object? Value);

namespace EtcdNet.Cli.Commands.Etcdctl;

/// <summary>Prints a response in etcdctl's formats for programs: json, fields and protobuf.</summary>
internal static class EtcdctlOutput
{
    private const int PieceBytes = 64 << 10;

    /// <summary>Returns false if the caller must print a table or the simple format instead.</summary>
    /// <param name="call">The command.</param>
    /// <param name="response">A message, or a list with the named values of each endpoint.</param>
    public static bool TryPrint(CommandCall call, object response)
    {
        string format = call.Flags.Text("write-out");
        Stream output = Begin(call, response);
        if (format == "json")
        {
            EtcdctlJson.Write(output, response is MemberListResponse list && call.Flags.Bool("hex")
                ? WithHexIds(list)
                : response);
        }
        else if (format == "fields" && EtcdctlFields.LinesOf(response) is { } lines)
        {
            foreach (string line in lines)
                output.Write(Encoding.UTF8.GetBytes(line + "\n"));
        }
        else if (format == "protobuf" && response is IMessage message)
        {
            message.WriteTo(output);
        }
        else
        {
            return false;
        }
        End(call, output);
        return true;
    }

    /// <summary>
    /// Returns the stream for a response, which <see cref="End"/> completes. Keys for a pipe or a file are passed on in
    /// pieces. Other output is written at once, so that Ctrl+C does not split an event.
    /// </summary>
    public static Stream Begin(CommandCall call, object response) =>
        response is RangeResponse && call.Terminal is { RawOutput: { } raw, OutputStream.IsTerminal: false }
            ? new BufferedStream(raw, PieceBytes)
            : new MemoryStream();

    /// <summary>Writes what is left in a stream of <see cref="Begin"/>.</summary>
    public static void End(CommandCall call, Stream output)
    {
        if (output is MemoryStream whole)
            Write(call, whole.GetBuffer().AsSpan(0, (int)whole.Length));
        else
            output.Flush();
    }

    /// <summary>Writes to standard output. A terminal gets text, because its encoding may not be UTF-8.</summary>
    public static void Write(CommandCall call, ReadOnlySpan<byte> bytes)
    {
        if (call.Terminal is { RawOutput: { } raw, OutputStream.IsTerminal: false })
            raw.Write(bytes);
        else
            call.Terminal.Output.Write(Encoding.UTF8.GetString(bytes));
    }

    private static Field[] WithHexIds(MemberListResponse list) =>
    [
        ("header", (Field[])
        [
            ("cluster_id", $"{list.Header.ClusterId:x}"), ("member_id", $"{list.Header.MemberId:x}"),
            ("raft_term", list.Header.RaftTerm),
        ]),
        ("members", list.Members.Select(static member => (Field[])
        [
            ("ID", $"{member.ID:x}"), ("name", member.Name), ("peerURLs", member.PeerURLs),
            ("clientURLS", member.ClientURLs.Count > 0 ? member.ClientURLs : null),
        ]).ToList()),
    ];
}
