using System.Buffers;
using System.Globalization;
using System.Text;

namespace EtcdNet.Cli.Terminal;

/// <summary>
/// Makes untrusted text safe to print. Control characters, invisible formatting characters and invalid bytes become
/// visible escapes. Backslashes are kept, so escaping a text twice gives the same result.
/// </summary>
internal static class TerminalText
{
    /// <summary>Escapes a string.</summary>
    public static string Escape(string text)
    {
        if (!text.AsSpan().ContainsAnyExceptInRange(' ', '~'))
            return text;
        var escaped = new StringBuilder(text.Length);
        for (ReadOnlySpan<char> rest = text; !rest.IsEmpty;)
        {
            if (Rune.DecodeFromUtf16(rest, out Rune rune, out int length) == OperationStatus.Done)
                Append(escaped, rune);
            else
                escaped.Append($"\\u{(int)rest[0]:x4}");
            rest = rest[length..];
        }
        return escaped.ToString();
    }

    /// <summary>Decodes UTF-8 and escapes it.</summary>
    public static string Escape(ReadOnlySpan<byte> bytes)
    {
        var escaped = new StringBuilder(bytes.Length);
        while (!bytes.IsEmpty)
        {
            if (Rune.DecodeFromUtf8(bytes, out Rune rune, out int length) == OperationStatus.Done)
            {
                Append(escaped, rune);
            }
            else
            {
                foreach (byte invalid in bytes[..length])
                    escaped.Append($"\\x{invalid:x2}");
            }
            bytes = bytes[length..];
        }
        return escaped.ToString();
    }

    /// <summary>Whether a character can control a terminal, reorder text or hide in it.</summary>
    public static bool IsUnsafe(Rune rune) => Rune.GetUnicodeCategory(rune) is UnicodeCategory.Control
        or UnicodeCategory.Format or UnicodeCategory.LineSeparator or UnicodeCategory.ParagraphSeparator;

    private static void Append(StringBuilder text, Rune rune)
    {
        if (!IsUnsafe(rune))
        {
            Span<char> units = stackalloc char[2];
            text.Append(units[..rune.EncodeToUtf16(units)]);
            return;
        }
        text.Append(rune.Value switch
        {
            '\n' => "\\n",
            '\r' => "\\r",
            '\t' => "\\t",
            < 0x80 => $"\\x{rune.Value:x2}",
            <= 0xffff => $"\\u{rune.Value:x4}",
            _ => $"\\U{rune.Value:x8}",
        });
    }
}
