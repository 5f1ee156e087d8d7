using System.Buffers;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Unicode;
using EtcdNet.Protocol.Mvccpb;
using Google.Protobuf;

namespace EtcdNet.Host.Undo;

/// <summary>Writes keys as one JSON document with a line per key, so that a truncated file is invalid.</summary>
internal static class DumpWriter
{
    /// <summary>The value of the document's "format" field.</summary>
    public const string Format = "etcdnet-dump-1";

    private const int ChunkBytes = 1 << 16;

    /// <summary>Passes the document to <c>write</c> in chunks, and returns the number of keys.</summary>
    public static async Task<long> WriteAsync(
        IAsyncEnumerable<KeyValue> pairs, long revision, Action<ReadOnlyMemory<byte>> write)
    {
        var buffer = new ArrayBufferWriter<byte>();
        Encoding.UTF8.GetBytes($"{{\"format\":\"{Format}\",\"revision\":{revision},\"keys\":[", buffer);
        long count = 0;
        await foreach (KeyValue pair in pairs.ConfigureAwait(false))
        {
            buffer.Write(count++ == 0 ? "\n"u8 : ",\n"u8);
            WritePair(buffer, pair);
            if (buffer.WrittenCount < ChunkBytes)
                continue;
            write(buffer.WrittenMemory);
            buffer.ResetWrittenCount();
        }
        buffer.Write("\n]}\n"u8);
        write(buffer.WrittenMemory);
        return count;
    }

    private static void WritePair(ArrayBufferWriter<byte> buffer, KeyValue pair)
    {
        using var json = new Utf8JsonWriter(buffer, new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping });
        json.WriteStartObject();
        WriteBytes(json, "key", pair.Key);
        WriteBytes(json, "value", pair.Value);
        // Many JSON tools round 64-bit numbers.
        if (pair.Lease != 0)
            json.WriteString("lease", $"{pair.Lease:x}");
        json.WriteEndObject();
    }

    private static void WriteBytes(Utf8JsonWriter json, string name, ByteString bytes)
    {
        if (Utf8.IsValid(bytes.Span) && !bytes.Span.Contains((byte)0))
            json.WriteString(name, bytes.Span);
        else
            json.WriteBase64String(name + "_base64", bytes.Span);
    }
}
