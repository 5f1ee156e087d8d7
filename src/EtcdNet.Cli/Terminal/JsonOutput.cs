using System.Text;
using EtcdNet.Api.Gateway;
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
        var line = new StringBuilder();
        Span<char> units = stackalloc char[2];
        foreach (Rune rune in Encoding.UTF8.GetString(buffer.Written.Span).EnumerateRunes())
        {
            foreach (char unit in units[..rune.EncodeToUtf16(units)])
            {
                if (TerminalText.IsUnsafe(rune))
                    line.Append($"\\u{(int)unit:x4}");
                else
                    line.Append(unit);
            }
        }
        writer.Write(line.Append('\n').ToString());
    }
}
