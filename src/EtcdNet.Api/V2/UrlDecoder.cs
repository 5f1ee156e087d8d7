using System.Buffers;
using System.Numerics;
using System.Runtime.Intrinsics;
using System.Text;
using System.Text.Unicode;
using EtcdNet.Api.Http;
using EtcdNet.Runtime;
using EtcdNet.StateMachine.V2;

namespace EtcdNet.Api.V2;

/// <summary>Decodes percent-encoding as strictly as Go does.</summary>
internal static class UrlDecoder
{
    // The value of each byte as a hexadecimal digit, or -1.
    private static readonly int[] s_digits =
    [
        .. Enumerable.Range(0, 256).Select(static code =>
            !char.IsAsciiHexDigit((char)code) ? -1 : code <= '9' ? code - '0' : (code | 0x20) - 'a' + 10),
    ];

    /// <summary>Decodes a path or a form field. Each byte that is not valid UTF-8 becomes U+FFFD.</summary>
    /// <exception cref="V2FormException">An escape is malformed.</exception>
    public static string Decode(ReadOnlySpan<byte> text, bool plusIsSpace)
    {
        if (!text.ContainsAny((byte)'%', (byte)'+'))
            return ToText(text);
        byte[] buffer = HttpMemory.Rent(text.Length);
        try
        {
            return ToText(buffer.AsSpan(0, Unescape(text, buffer, plusIsSpace ? (byte)' ' : (byte)'+')));
        }
        finally
        {
            HttpMemory.Return(buffer);
        }
    }

    private static int Unescape(ReadOnlySpan<byte> text, Span<byte> target, byte plus)
    {
        int block = Vector128<byte>.Count, length = 0;
        for (int at = 0; at < text.Length;)
        {
            if (text[at] == '%')
            {
                int value = text.Length - at < 3 ? -1 : (s_digits[text[at + 1]] << 4) | s_digits[text[at + 2]];
                target[length++] = value >= 0 ? (byte)value : throw Malformed(text[at..Math.Min(at + 3, text.Length)]);
                at += 3;
            }
            else if (text.Length - at >= block)
            {
                // Copy a whole block, and keep it up to the next escape.
                var bytes = Vector128.Create(text[at..]);
                Vector128<byte> pluses = Vector128.Equals(bytes, Vector128.Create((byte)'+'));
                Vector128.ConditionalSelect(pluses, Vector128.Create(plus), bytes).CopyTo(target[length..]);
                uint escapes = Vector128.Equals(bytes, Vector128.Create((byte)'%')).ExtractMostSignificantBits();
                int plain = BitOperations.TrailingZeroCount(escapes | (1u << block));
                (at, length) = (at + plain, length + plain);
            }
            else
            {
                target[length++] = text[at] == '+' ? plus : text[at];
                at++;
            }
        }
        return length;
    }

    private static V2FormException Malformed(ReadOnlySpan<byte> escape) =>
        new(V2ErrorCodes.InvalidForm, $"invalid URL escape {TerminalText.Quote(escape)}");

    private static string ToText(ReadOnlySpan<byte> bytes)
    {
        if (Utf8.IsValid(bytes))
            return Encoding.UTF8.GetString(bytes);
        char[] text = new char[bytes.Length];
        int length = 0;
        while (!bytes.IsEmpty)
        {
            bool isValid = Rune.DecodeFromUtf8(bytes, out Rune rune, out int consumed) == OperationStatus.Done;
            length += rune.EncodeToUtf16(text.AsSpan(length));
            bytes = bytes[(isValid ? consumed : 1)..];
        }
        return new string(text, 0, length);
    }
}
