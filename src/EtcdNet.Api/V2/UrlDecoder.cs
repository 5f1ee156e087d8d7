using System.Buffers;
using System.Text;
using System.Text.Unicode;
using EtcdNet.Runtime;
using EtcdNet.StateMachine.V2;

namespace EtcdNet.Api.V2;

/// <summary>Decodes percent-encoding as strictly as Go does.</summary>
internal static class UrlDecoder
{
    /// <summary>Decodes a path or a form field. Each byte that is not valid UTF-8 becomes U+FFFD.</summary>
    /// <exception cref="V2FormException">An escape is malformed.</exception>
    public static string Decode(ReadOnlySpan<byte> text, bool plusIsSpace)
    {
        if (!text.ContainsAny((byte)'%', (byte)'+'))
            return ToText(text);
        Span<byte> decoded = text.Length <= 512 ? stackalloc byte[512] : new byte[text.Length];
        int length = 0;
        for (int at = 0; at < text.Length; at++)
        {
            if (text[at] == '%')
            {
                decoded[length++] = Unescape(text.Slice(at, Math.Min(3, text.Length - at)));
                at += 2;
            }
            else
                decoded[length++] = plusIsSpace && text[at] == '+' ? (byte)' ' : text[at];
        }
        return ToText(decoded[..length]);
    }

    private static byte Unescape(ReadOnlySpan<byte> escape) =>
        escape.Length == 3 && char.IsAsciiHexDigit((char)escape[1]) && char.IsAsciiHexDigit((char)escape[2])
            ? (byte)((Digit(escape[1]) << 4) | Digit(escape[2]))
            : throw new V2FormException(V2ErrorCodes.InvalidForm, $"invalid URL escape {TerminalText.Quote(escape)}");

    private static int Digit(byte hex) => hex <= '9' ? hex - '0' : (hex | 0x20) - 'a' + 10;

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
