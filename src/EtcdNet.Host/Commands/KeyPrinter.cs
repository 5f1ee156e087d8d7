using System.Text;
using EtcdNet.Host.Terminal;
using EtcdNet.Hosting.Platform;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using Google.Protobuf;
using Google.Protobuf.Collections;

namespace EtcdNet.Host.Commands;

/// <summary>
/// Prints the responses of the key commands. The simple format is etcdctl's: exact bytes in a pipe, but escaped on a
/// terminal.
/// </summary>
internal sealed class KeyPrinter(CommandCall call)
{
    private readonly string _format = call.Flags.Text("write-out");

    /// <summary>Whether the output is a pipe that its reader has closed.</summary>
    public bool IsClosed => call.Terminal.RawOutput is StandardStream { IsBroken: true };

    public void Print(PutResponse response) => PrintWrite(response, "OK", response.PrevKv is { } pair ? [pair] : [],
        () => new TextTable("REVISION").Add($"{response.Header.Revision}"));

    public void Print(DeleteRangeResponse response) => PrintWrite(response, $"{response.Deleted}", response.PrevKvs,
        () => new TextTable("DELETED", "REVISION").Add($"{response.Deleted}", $"{response.Header.Revision}"));

    public void Print(RangeResponse response, bool valuesOnly) => Print(
        output => WritePairs(output, response.Kvs, valuesOnly),
        output => EtcdctlJson.Write(output, response),
        () => TableOf(response.Kvs));

    public void PrintCount(RangeResponse response) => Print(
        output => output.Write(Encoding.UTF8.GetBytes(_format != "fields" ? $"{response.Count}\n" : $"""
            "ClusterID" : {response.Header.ClusterId}
            "MemberID" : {response.Header.MemberId}
            "Revision" : {response.Header.Revision}
            "RaftTerm" : {response.Header.RaftTerm}
            "More" : {(response.More ? "true" : "false")}
            "Count" : {response.Count}

            """)),
        output => EtcdctlJson.Write(output, response),
        () => new TextTable("COUNT").Add($"{response.Count}"));

    public void Print(WatchResponse response) => Print(
        output =>
        {
            foreach (Event change in response.Events)
            {
                WriteLine(output, ByteString.CopyFromUtf8(NameOf(change)));
                WriteLine(output, change.Kv.Key);
                WriteLine(output, change.Kv.Value);
            }
        },
        output => EtcdctlJson.Write(output, response),
        () => TableOf(response));

    private static string NameOf(Event change) => change.Type == Event.Types.EventType.Put ? "PUT" : "DELETE";

    private static TextTable TableOf(IEnumerable<KeyValue> pairs)
    {
        TextTable table = new TextTable("KEY", "REVISION", "VERSION", "LEASE", "VALUE").AlignRight(1, 2);
        foreach (KeyValue pair in pairs)
        {
            table.Add(
                TerminalText.Escape(pair.Key.Span),
                $"{pair.ModRevision}",
                $"{pair.Version}",
                pair.Lease == 0 ? "-" : $"{pair.Lease:x16}",
                TerminalText.Escape(pair.Value.Span));
        }
        return table;
    }

    private static TextTable TableOf(WatchResponse response)
    {
        var table = new TextTable("REVISION", "EVENT", "KEY", "VALUE");
        foreach (Event change in response.Events)
        {
            table.Add(
                $"{change.Kv.ModRevision}",
                NameOf(change),
                TerminalText.Escape(change.Kv.Key.Span),
                TerminalText.Escape(change.Kv.Value.Span));
        }
        return table;
    }

    private void PrintWrite(
        IMessage response, string result, RepeatedField<KeyValue> previous, Func<TextTable> summary) =>
        Print(
            output =>
            {
                WriteLine(output, ByteString.CopyFromUtf8(result));
                WritePairs(output, previous, valuesOnly: false);
            },
            output => EtcdctlJson.Write(output, response),
            () => previous.Count > 0 ? TableOf(previous) : summary());

    private void WritePairs(Stream output, IEnumerable<KeyValue> pairs, bool valuesOnly)
    {
        foreach (KeyValue pair in pairs)
        {
            if (!valuesOnly)
                WriteLine(output, pair.Key);
            WriteLine(output, pair.Value);
        }
    }

    private void WriteLine(Stream output, ByteString bytes)
    {
        if (call.Terminal.OutputStream.IsTerminal)
            output.Write(Encoding.UTF8.GetBytes(TerminalText.Escape(bytes.Span)));
        else
            output.Write(bytes.Span);
        output.WriteByte((byte)'\n');
    }

    /// <summary>Formats a response in memory and writes it at once, so that Ctrl+C does not split an event.</summary>
    private void Print(Action<Stream> simple, Action<Stream> json, Func<TextTable> table)
    {
        using var output = new MemoryStream();
        if (_format == "table")
        {
            using var writer = new StreamWriter(output, leaveOpen: true);
            table().Write(call.Terminal.OutputStream with { Writer = writer });
        }
        else
        {
            (_format == "json" ? json : simple)(output);
        }
        ReadOnlySpan<byte> bytes = output.GetBuffer().AsSpan(0, (int)output.Length);
        // A terminal gets text, because its encoding may not be UTF-8.
        if (call.Terminal is { RawOutput: { } raw, OutputStream.IsTerminal: false })
            raw.Write(bytes);
        else
            call.Terminal.Output.Write(Encoding.UTF8.GetString(bytes));
    }
}
