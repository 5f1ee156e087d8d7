using System.Buffers;
using System.Text;
using EtcdNet.Api.Gateway;
using EtcdNet.Runtime;
using Google.Protobuf;

namespace EtcdNet.Cli.Terminal;

/// <summary>Prints messages as JSON, in the format of the JSON gateway.</summary>
internal static class JsonOutput
{
    /// <summary>Writes one line. Characters that are unsafe on a terminal become JSON escapes.</summary>
    public static void Write(TextWriter writer, IMessage message)
    {
        using var buffer = new PooledBuffer();
        new JsonMessageWriter(buffer, escapeHtml: false)
            .Write(message.ToByteArray(), JsonMessageSchema.Of(message.Descriptor));
        var line = new ArrayBufferWriter<byte>();
        Escape(buffer.Written.Span, line, TerminalText.IsUnsafe);
        writer.Write(Encoding.UTF8.GetString(line.WrittenSpan) + "\n");
    }

    /// <summary>Copies JSON text, and escapes the selected characters from U+007F upward.</summary>
    /// <remarks>The JSON encoders that can do this also escape quotes as numbers, which is hard to read.</remarks>
    public static void Escape(ReadOnlySpan<byte> json, ArrayBufferWriter<byte> buffer, Func<Rune, bool> isEscaped)
    {
        Span<char> units = stackalloc char[2];
        while (json.IndexOfAnyInRange((byte)0x7f, byte.MaxValue) is >= 0 and var at)
        {
            buffer.Write(json[..at]);
            _ = Rune.DecodeFromUtf8(json[at..], out Rune rune, out int length);
            if (isEscaped(rune))
            {
                foreach (char unit in units[..rune.EncodeToUtf16(units)])
                    Encoding.UTF8.GetBytes($"\\u{(int)unit:x4}", buffer);
            }
            else
            {
                buffer.Write(json.Slice(at, length));
            }
            json = json[(at + length)..];
        }
        buffer.Write(json);
    }
}
