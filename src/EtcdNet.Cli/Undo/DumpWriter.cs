using System.Buffers;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Unicode;
using EtcdNet.Protocol.Mvccpb;
using Google.Protobuf;

namespace EtcdNet.Cli.Undo;

/// <summary>Writes keys as one JSON document in ASCII, with a line per key. A truncated file is invalid.</summary>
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
        var line = new ArrayBufferWriter<byte>();
        long count = 0;
        bool hasUnicode = false;
        await foreach (KeyValue pair in pairs.ConfigureAwait(false))
        {
            buffer.Write(count++ == 0 ? "\n"u8 : ",\n"u8);
            line.ResetWrittenCount();
            hasUnicode |= WritePair(line, pair);
            Escape(line.WrittenSpan, buffer);
            if (buffer.WrittenCount < ChunkBytes)
                continue;
            write(buffer.WrittenMemory);
            buffer.ResetWrittenCount();
        }
        string check = hasUnicode ? $",\"header\":{{\"{EncodingCheck.Field}\":\"{EncodingCheck.Text}\"}}" : "";
        Escape(Encoding.UTF8.GetBytes($"\n]{check}}}\n"), buffer);
        write(buffer.WrittenMemory);
        return count;
    }

    // The JSON encoders that do this also escape quotes and HTML characters as numbers, which is hard to read.
    private static void Escape(ReadOnlySpan<byte> json, ArrayBufferWriter<byte> buffer)
    {
        Span<char> units = stackalloc char[2];
        while (json.IndexOfAnyInRange((byte)0x80, byte.MaxValue) is >= 0 and var at)
        {
            buffer.Write(json[..at]);
            _ = Rune.DecodeFromUtf8(json[at..], out Rune rune, out int length);
            foreach (char unit in units[..rune.EncodeToUtf16(units)])
                Encoding.UTF8.GetBytes($"\\u{(int)unit:x4}", buffer);
            json = json[(at + length)..];
        }
        buffer.Write(json);
    }

    /// <summary>Returns whether the entry has text other than ASCII.</summary>
    private static bool WritePair(ArrayBufferWriter<byte> buffer, KeyValue pair)
    {
        using var json = new Utf8JsonWriter(buffer, new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping });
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
