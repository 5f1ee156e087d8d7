using System.Buffers;
using System.Buffers.Text;

namespace EtcdNet.Protocol.Wire;

/// <summary>
/// Decodes padded base64 as etcd does. The runtime differs in two ways: it skips spaces and tabs, and it requires the
/// unused bits of the last digit to be zero.
/// </summary>
public static class GoBase64
{
    private static ReadOnlySpan<byte> Digits => "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"u8;

    /// <summary>Returns false if the text is invalid. Line breaks are ignored.</summary>
    public static bool TryDecode(ReadOnlySpan<byte> text, out ReadOnlyMemory<byte> bytes)
    {
        int last = text.LastIndexOfAnyExcept("=\r\n"u8);
        int unusedBits = text[(last + 1)..].Count((byte)'=') switch { 1 => 0b11, 2 => 0b1111, _ => 0 };
        if (last >= 0 && Digits.IndexOf(text[last]) is >= 0 and int digit && (digit & unusedBits) != 0)
            text = (byte[])[.. text[..last], Digits[digit & ~unusedBits], .. text[(last + 1)..]];
        var buffer = new byte[text.Length / 4 * 3];
        OperationStatus status = Base64.DecodeFromUtf8(text, buffer, out _, out int length);
        bytes = buffer.AsMemory(0, length);
        return status == OperationStatus.Done && !text.ContainsAny(" \t"u8);
    }
}
