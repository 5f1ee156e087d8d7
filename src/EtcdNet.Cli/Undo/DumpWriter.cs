using System.Buffers;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Unicode;
using EtcdNet.Cli.Terminal;
using EtcdNet.Protocol.Mvccpb;
using Google.Protobuf;

namespace EtcdNet.Cli.Undo;

/// <summary>Writes keys as one JSON document in ASCII, with a line per key. A truncated file is invalid.</summary>
internal static class DumpWriter
{
    /// <summary>The value of the document's "format" field.</summary>
    public const string Format = "etcdnet-dump-1";

    /// <summary>The field of the header that holds <see cref="CheckText"/>.</summary>
    public const string CheckField = "encoding_check";

    /// <summary>
    /// A known text in each dump that has escaped text. Tools such as jq replace the escapes by UTF-8, and a wrong code
    /// page then damages this text along with the keys. A checksum would reject deliberate edits too.
    /// </summary>
    public const string CheckText = "\u00e9\u20ac\u4e2d\U0001f600";

    private const int ChunkBytes = 1 << 16;

    /// <summary>Passes the document to <c>write</c> in chunks, and returns the number of keys.</summary>
    /// <param name="pairs">All keys with the prefix.</param>
    /// <param name="prefix">The prefix. It is in the header, whose fields every release accepts.</param>
    /// <param name="revision">The revision of the keys; 0 to omit it.</param>
    /// <param name="write">Receives the chunks.</param>
    public static async Task<long> WriteAsync(
        IAsyncEnumerable<KeyValue> pairs, ByteString prefix, long revision, Action<ReadOnlyMemory<byte>> write)
    {
        var buffer = new ArrayBufferWriter<byte>();
        string at = revision > 0 ? $"\"revision\":{revision}," : "";
        Encoding.UTF8.GetBytes($"{{\"format\":\"{Format}\",{at}\"keys\":[", buffer);
        var line = new ArrayBufferWriter<byte>();
        long count = 0;
        bool hasUnicode = false;
        await foreach (KeyValue pair in pairs.ConfigureAwait(false))
        {
            buffer.Write(count++ == 0 ? "\n"u8 : ",\n"u8);
            line.ResetWrittenCount();
            hasUnicode |= WritePair(line, pair);
            JsonOutput.Escape(line.WrittenSpan, buffer, static _ => true);
            if (buffer.WrittenCount < ChunkBytes)
                continue;
            write(buffer.WrittenMemory);
            buffer.ResetWrittenCount();
        }
        buffer.Write("\n],\"header\":"u8);
        line.ResetWrittenCount();
        WriteHeader(line, prefix, hasUnicode);
        JsonOutput.Escape(line.WrittenSpan, buffer, static _ => true);
        buffer.Write("}\n"u8);
        write(buffer.WrittenMemory);
        return count;
    }

    private static Utf8JsonWriter JsonTo(ArrayBufferWriter<byte> buffer) =>
        new(buffer, new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping });

    private static void WriteHeader(ArrayBufferWriter<byte> buffer, ByteString prefix, bool hasUnicode)
    {
        using Utf8JsonWriter json = JsonTo(buffer);
        json.WriteStartObject();
        if (WriteBytes(json, "prefix", prefix) || hasUnicode)
            json.WriteString(CheckField, CheckText);
        json.WriteEndObject();
    }

    /// <summary>Returns whether the entry has text other than ASCII.</summary>
    private static bool WritePair(ArrayBufferWriter<byte> buffer, KeyValue pair)
    {
        using Utf8JsonWriter json = JsonTo(buffer);
        json.WriteStartObject();
        bool hasUnicode = WriteBytes(json, "key", pair.Key);
        hasUnicode |= WriteBytes(json, "value", pair.Value);
        // Many JSON tools round 64-bit numbers.
        if (pair.Lease != 0)
            json.WriteString("lease", $"{pair.Lease:x}");
        json.WriteEndObject();
        return hasUnicode;
    }

    private static bool WriteBytes(Utf8JsonWriter json, string name, ByteString bytes)
    {
        bool isText = Utf8.IsValid(bytes.Span) && !bytes.Span.Contains((byte)0);
        if (isText)
            json.WriteString(name, bytes.Span);
        else
            json.WriteBase64String(name + "_base64", bytes.Span);
        return isText && !Ascii.IsValid(bytes.Span);
    }
}
