using System.Text;
using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;
using Field = (string Name, object? Value);

namespace EtcdNet.Cli.Commands.Etcdctl;

/// <summary>Prints a response in etcdctl's formats for programs: json, fields and protobuf.</summary>
internal static class EtcdctlOutput
{
    /// <summary>Returns false if the caller must print a table or the simple format instead.</summary>
    /// <param name="call">The command.</param>
    /// <param name="response">A message, or a list with the named values of each endpoint.</param>
    /// <exception cref="ExitException">The command is called through a link, and etcdctl lacks the format.</exception>
    public static bool TryPrint(CommandCall call, object response)
    {
        string format = call.Flags.Text("write-out");
        if (call.IsLink && response is AuthEnableResponse or AuthDisableResponse or CompactionResponse)
            return false;
        using var output = new MemoryStream();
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
        else if (format == "protobuf" && (call.IsLink ? AsEtcdctl(response) : response) is IMessage message)
        {
            message.WriteTo(output);
        }
        else
        {
            bool isText = format == "simple" || (format == "table" && response is MemberListResponse or not IMessage);
            return isText || !call.IsLink ? false : throw Unsupported(call);
        }
        Write(call, output.GetBuffer().AsSpan(0, (int)output.Length));
        return true;
    }

    /// <summary>Returns the error for a format that a command lacks.</summary>
    public static ExitException Unsupported(CommandCall call) =>
        new(ExitException.BadFeature, $"{call.Flags.Text("write-out")} not supported as output format");

    /// <summary>Writes to standard output. A terminal gets text, because its encoding may not be UTF-8.</summary>
    public static void Write(CommandCall call, ReadOnlySpan<byte> bytes)
    {
        if (call.Terminal is { RawOutput: { } raw, OutputStream.IsTerminal: false })
            raw.Write(bytes);
        else
            call.Terminal.Output.Write(Encoding.UTF8.GetString(bytes));
    }

    // Of a lease response, etcdctl serializes only the header.
    private static object? AsEtcdctl(object response) => response switch
    {
        LeaseGrantResponse or LeaseKeepAliveResponse or LeaseTimeToLiveResponse or LeaseLeasesResponse =>
            EtcdctlFields.HeaderOf((IMessage)response),
        LeaseRevokeResponse => null,
        WatchResponse watch => new WatchResponse(watch) { WatchId = 0, CancelReason = "" },
        _ => response,
    };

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
