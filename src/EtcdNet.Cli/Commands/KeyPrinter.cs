using System.Text;
using EtcdNet.Cli.Commands.Etcdctl;
using EtcdNet.Cli.Terminal;
using EtcdNet.Operations.Diagnostics;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Runtime;
using Google.Protobuf;

namespace EtcdNet.Cli.Commands;

/// <summary>
/// Prints the responses of the key commands. The simple format is etcdctl's: exact bytes in a pipe, but escaped on a
/// terminal.
/// </summary>
internal sealed class KeyPrinter(CommandCall call)
{
    private readonly string _format = call.Flags.Text("write-out");
    private readonly bool _isHex = call.Flags.Bool("hex");
    private readonly bool _decodes = call.Flags.IsGiven("decode") && call.Flags.Bool("decode");

    /// <summary>Returns the type of an event.</summary>
    public static string NameOf(Event change) => change.Type == Event.Types.EventType.Put ? "PUT" : "DELETE";

    /// <summary>Prints the response of a put, get, del, txn or watch.</summary>
    public void Print(IMessage response, bool valuesOnly = false) =>
        Print(response, output => WriteSimple(output, response, valuesOnly), () => TableOf(response));

    public void PrintCount(RangeResponse response) => Print(response,
        output => WriteLine(output, $"{response.Count}"), () => new TextTable("COUNT").Add($"{response.Count}"));

    private static TextTable? TableOf(IMessage response) => response switch
    {
        RangeResponse range => TableOf(range.Kvs),
        PutResponse { PrevKv: { } previous } => TableOf([previous]),
        PutResponse put => new TextTable("REVISION").Add($"{put.Header.Revision}"),
        DeleteRangeResponse { PrevKvs.Count: > 0 } del => TableOf(del.PrevKvs),
        DeleteRangeResponse del => new TextTable("DELETED", "REVISION").Add($"{del.Deleted}", $"{del.Header.Revision}"),
        WatchResponse { Events.Count: > 0 } watch => TableOf(watch),
        _ => null,
    };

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
            if (change.PrevKv is { } previous)
                Add("previous", previous);
            Add(NameOf(change), change.Kv);
        }
        return table;

        void Add(string type, KeyValue pair) => table.Add(
            $"{pair.ModRevision}", type, TerminalText.Escape(pair.Key.Span), TerminalText.Escape(pair.Value.Span));
    }

    private static void WriteLine(Stream output, string text) => output.Write(Encoding.UTF8.GetBytes(text + "\n"));

    private void WriteSimple(Stream output, IMessage? response, bool valuesOnly = false)
    {
        switch (response)
        {
            case RangeResponse range:
                WritePairs(output, range.Kvs, valuesOnly);
                break;
            case PutResponse put:
                WriteLine(output, "OK");
                WritePairs(output, [put.PrevKv]);
                break;
            case DeleteRangeResponse del:
                WriteLine(output, $"{del.Deleted}");
                WritePairs(output, del.PrevKvs);
                break;
            case TxnResponse txn:
                WriteLine(output, txn.Succeeded ? "SUCCESS" : "FAILURE");
                foreach (ResponseOp result in txn.Responses)
                {
                    WriteLine(output, "");
                    WriteSimple(output, EtcdctlFields.ResultOf(result));
                }
                break;
            case WatchResponse watch:
                foreach (Event change in watch.Events)
                {
                    WriteLine(output, NameOf(change));
                    WritePairs(output, [change.PrevKv, change.Kv]);
                }
                break;
        }
    }

    private void WritePairs(Stream output, IEnumerable<KeyValue?> pairs, bool valuesOnly = false)
    {
        foreach (KeyValue pair in pairs.OfType<KeyValue>())
        {
            if (!valuesOnly)
                WriteLine(output, pair.Key);
            if (_decodes && KubernetesValue.Describe(pair.Value.Span) is { } text)
                output.Write(Encoding.UTF8.GetBytes(text));
            else
                WriteLine(output, pair.Value);
        }
    }

    private void WriteLine(Stream output, ByteString bytes)
    {
        if (_isHex)
            output.Write(Encoding.ASCII.GetBytes(string.Concat(bytes.Select(static each => $"\\x{each:x2}"))));
        else if (call.Terminal.OutputStream.IsTerminal)
            output.Write(Encoding.UTF8.GetBytes(TerminalText.Escape(bytes.Span)));
        else
            output.Write(bytes.Span);
        output.WriteByte((byte)'\n');
    }

    private void Print(IMessage response, Action<Stream> simple, Func<TextTable?> table)
    {
        if (call.Dialect.TryPrint(call, response))
            return;
        Stream output = EtcdctlOutput.Begin(call, response);
        if (_format == "table" && table() is { } rows)
        {
            using var writer = new StreamWriter(output, leaveOpen: true);
            rows.Write(call.Terminal.OutputStream with { Writer = writer });
        }
        else
        {
            simple(output);
        }
        EtcdctlOutput.End(call, output);
    }
}
