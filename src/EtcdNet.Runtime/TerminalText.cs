using System.Buffers;
using System.Globalization;
using System.Text;

namespace EtcdNet.Runtime;

/// <summary>
/// Makes untrusted text safe to print or log. Control characters, invisible formatting characters and invalid bytes
/// become visible escapes. <c>Escape</c> keeps backslashes, so escaping a text twice gives the same result.
/// </summary>
public static class TerminalText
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
                Append(escaped, rune, isQuoted: false);
            else
                escaped.Append($"\\u{(int)rest[0]:x4}");
            rest = rest[length..];
        }
        return escaped.ToString();
    }

    /// <summary>Decodes UTF-8 and escapes it.</summary>
    public static string Escape(ReadOnlySpan<byte> bytes) => Decode(bytes, isQuoted: false);

    /// <summary>Quotes as Go's <c>%q</c> does, which also escapes quotes, backslashes and unusual spaces.</summary>
    public static string Quote(ReadOnlySpan<byte> bytes) => $"\"{Decode(bytes, isQuoted: true)}\"";

    /// <inheritdoc cref="Quote(ReadOnlySpan{byte})"/>
    public static string Quote(string text) => Quote(Encoding.UTF8.GetBytes(text));

    /// <summary>Whether a character can control a terminal, reorder text or hide in it.</summary>
    public static bool IsUnsafe(Rune rune) => Rune.GetUnicodeCategory(rune) is UnicodeCategory.Control
        or UnicodeCategory.Format or UnicodeCategory.LineSeparator or UnicodeCategory.ParagraphSeparator;

    private static bool IsUnclear(Rune rune) => rune.Value is '"' or '\\' || (!rune.IsAscii
        && Rune.GetUnicodeCategory(rune)
            is UnicodeCategory.SpaceSeparator or UnicodeCategory.PrivateUse or UnicodeCategory.OtherNotAssigned);

    private static string Decode(ReadOnlySpan<byte> bytes, bool isQuoted)
    {
        var escaped = new StringBuilder(bytes.Length);
        while (!bytes.IsEmpty)
        {
            if (Rune.DecodeFromUtf8(bytes, out Rune rune, out int length) == OperationStatus.Done)
            {
                Append(escaped, rune, isQuoted);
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

    private static void Append(StringBuilder text, Rune rune, bool isQuoted)
    {
        if (!IsUnsafe(rune) && !(isQuoted && IsUnclear(rune)))
        {
            Span<char> units = stackalloc char[2];
            text.Append(units[..rune.EncodeToUtf16(units)]);
            return;
        }
        text.Append(rune.Value switch
        {
            '"' or '\\' => $"\\{rune}",
            '\n' => "\\n",
            '\r' => "\\r",
            '\t' => "\\t",
            >= '\a' and <= '\f' when isQuoted => $"\\{"abtnvf"[rune.Value - '\a']}",
            < 0x80 => $"\\x{rune.Value:x2}",
            <= 0xffff => $"\\u{rune.Value:x4}",
            _ => $"\\U{rune.Value:x8}",
        });
    }
}
