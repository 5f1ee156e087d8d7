using System.Buffers;
using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics;
using System.Text;
using System.Text.Unicode;
using EtcdNet.Configuration;

namespace EtcdNet.Api.V2;

/// <summary>Formats JSON values byte for byte as Go does, because scripts match v2 responses as text.</summary>
internal static class GoJson
{
    private const long NanosecondsPerSecond = 1_000_000_000;
    private const int TimeBytesMax = 32;

    // The characters that are examined at once. Values are often JSON, whose quotes are too close for a search each.
    private const int Block = 16;

    private static readonly byte[][] s_ascii =
    [
        .. Enumerable.Range(0, 128).Select(static code =>
            Encoding.ASCII.GetBytes(JsonText.GoEscape((char)code, escapeHtml: true) ?? $"{(char)code}")),
    ];

    private static readonly SearchValues<char> s_escaped = SearchValues.Create(
        string.Concat(Enumerable.Range(0, ' ').Select(static code => (char)code)) + "\"\\<>&\u2028\u2029");

    public static StringBuilder AppendQuoted(this StringBuilder json, ReadOnlySpan<char> text) =>
        json.Append('"').AppendEscaped(text).Append('"');

    /// <summary>Appends the contents of a string, without the quotes.</summary>
    public static StringBuilder AppendEscaped(this StringBuilder json, ReadOnlySpan<char> text)
    {
        for (int at = text.IndexOfAny(s_escaped); at >= 0; at = text.IndexOfAny(s_escaped))
        {
            json.Append(text[..at]).Append(JsonText.GoEscape(text[at], escapeHtml: true));
            text = text[(at + 1)..];
        }
        return json.Append(text);
    }

    public static StringBuilder AppendArray(this StringBuilder json, IEnumerable<string> items)
    {
        json.Append('[');
        string separator = "";
        foreach (string item in items)
        {
            json.Append(separator).AppendQuoted(item);
            separator = ",";
        }
        return json.Append(']');
    }

    /// <summary>Appends the result of <see cref="FormatTime"/>.</summary>
    public static StringBuilder AppendTime(this StringBuilder json, long unixNanoseconds)
    {
        Span<byte> text = stackalloc byte[TimeBytesMax];
        return json.Append(Encoding.ASCII.GetString(text[..FormatTime(unixNanoseconds, text)]));
    }

    /// <summary>Writes a quoted RFC 3339 time in UTC, without trailing zeros, and returns its length.</summary>
    public static int FormatTime(long unixNanoseconds, Span<byte> target)
    {
        (long seconds, long fraction) = Math.DivRem(unixNanoseconds, NanosecondsPerSecond);
        if (fraction < 0)
            (seconds, fraction) = (seconds - 1, fraction + NanosecondsPerSecond);
        Utf8.TryWrite(target, $"\"{DateTimeOffset.FromUnixTimeSeconds(seconds):s}.{fraction:D9}", out int length);
        length = target[..length].TrimEnd((byte)'0').TrimEnd((byte)'.').Length;
        "Z\""u8.CopyTo(target[length..]);
        return length + 2;
    }

    /// <summary>Returns the number of bytes that <see cref="Escape"/> writes for a whole string.</summary>
    public static long EscapedLength(ReadOnlySpan<char> text)
    {
        long length = 0;
        while (!text.IsEmpty)
        {
            int read = Block;
            if (text.Length >= Block && Narrow(text) is var block && Rare(block) == 0)
                length += Block + BitOperations.PopCount(Quoted(block));
            else
            {
                // Finish the block here, so that text with many rare characters is not examined repeatedly.
                for (read = 0; read < Math.Min(text.Length, Block);)
                {
                    if (text[read] < s_ascii.Length)
                        length += s_ascii[text[read++]].Length;
                    else
                    {
                        Rune.DecodeFromUtf16(text[read..], out Rune rune, out int units);
                        (length, read) = (length + (IsSeparator(rune) ? 6 : rune.Utf8SequenceLength), read + units);
                    }
                }
            }
            text = text[read..];
        }
        return length;
    }

    /// <summary>Writes as much of a string's contents as fits, in UTF-8, and returns the number of bytes.</summary>
    /// <remarks>It may overwrite the rest of the target.</remarks>
    public static int Escape(ReadOnlySpan<char> text, Span<byte> target, out int read)
    {
        int at = 0, length = 0;
        while (at < text.Length && target.Length - length >= Block)
        {
            if (text.Length - at >= Block && text[at] < s_ascii.Length)
            {
                Vector128<byte> block = Narrow(text[at..]);
                block.CopyTo(target[length..]);
                int plain = BitOperations.TrailingZeroCount(Rare(block) | Quoted(block) | (1u << Block));
                (at, length) = (at + plain, length + plain);
                if (plain == Block || target.Length - length < Block)
                    continue;
            }
            if (text[at] < s_ascii.Length)
            {
                foreach (byte part in s_ascii[text[at++]])
                    target[length++] = part;
                continue;
            }
            Rune.DecodeFromUtf16(text[at..], out Rune rune, out int units);
            length += IsSeparator(rune)
                ? Encoding.ASCII.GetBytes(JsonText.GoEscape(text[at], escapeHtml: true), target[length..])
                : rune.EncodeToUtf8(target[length..]);
            at += units;
        }
        read = at;
        return length;
    }

    private static bool IsSeparator(Rune rune) => rune.Value is 0x2028 or 0x2029;

    // A character that is not ASCII becomes a byte that is not.
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static Vector128<byte> Narrow(ReadOnlySpan<char> text)
    {
        ReadOnlySpan<ushort> units = MemoryMarshal.Cast<char, ushort>(text);
        return Vector128.NarrowWithSaturation(Vector128.Create(units), Vector128.Create(units[(Block / 2)..]));
    }

    /// <summary>Returns a bit for each character that only needs a backslash before it.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static uint Quoted(Vector128<byte> block) =>
        (Is(block, '"') | Is(block, '\\')).ExtractMostSignificantBits();

    /// <summary>Returns a bit for each other character that is not copied as one byte.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static uint Rare(Vector128<byte> block) =>
        (Vector128.LessThan(block.AsSByte(), Vector128.Create((sbyte)' ')).AsByte()
            | Is(block, '<') | Is(block, '>') | Is(block, '&')).ExtractMostSignificantBits();

    private static Vector128<byte> Is(Vector128<byte> block, char c) =>
        Vector128.Equals(block, Vector128.Create((byte)c));
}
