using System.Buffers;

namespace EtcdNet.Grpc.Transport.Kestrel;

/// <summary>
/// Turns an <c>:authority</c> that Kestrel would reject into one that it accepts. Old gRPC clients send a URL or the
/// path of a socket there. Each invalid character is replaced in place by one with a Huffman code of the same length,
/// so no length changes, and the HPACK tables of both sides evict the same entries.
/// </summary>
internal static class AuthorityRewriter
{
    private const int AuthorityIndex = 1;

    /// <summary>The longest encoded value that is rewritten.</summary>
    private const int ValueBytesMax = 512;

    private static readonly SearchValues<byte> s_hostBytes =
        SearchValues.Create("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789!$&'()-._~"u8);

    private static readonly SearchValues<byte> s_ipv6Bytes = SearchValues.Create("0123456789abcdefABCDEF:."u8);

    /// <summary>The Huffman code of <c>:authority</c>. gRPC's C core sends the name instead of its index.</summary>
    private static ReadOnlySpan<byte> HuffmanName => [0xb8, 0x3b, 0x53, 0x39, 0xec, 0x32, 0x7d, 0x7f];

    /// <summary>Rewrites the first literal <c>:authority</c> at the start of an HPACK block (RFC 7541).</summary>
    /// <returns>Whether the block was changed.</returns>
    public static bool Rewrite(Span<byte> block)
    {
        while (!block.IsEmpty)
        {
            byte kind = block[0];
            bool isLiteral = (kind & 0x80) == 0 && (kind & 0xe0) != 0x20;
            int prefixBits = kind switch { >= 0x80 => 7, >= 0x40 => 6, >= 0x20 => 5, _ => 4 };
            if (!TryReadInteger(ref block, prefixBits, out int index))
                return false;
            if (!isLiteral)
                continue;
            bool isAuthority = index == AuthorityIndex;
            if (index == 0)
            {
                if (!TryReadString(ref block, out bool isHuffmanName, out Span<byte> name))
                    return false;
                isAuthority = name.SequenceEqual(isHuffmanName ? HuffmanName : ":authority"u8);
            }
            if (!TryReadString(ref block, out bool isHuffman, out Span<byte> value))
                return false;
            if (isAuthority)
                return value.Length <= ValueBytesMax && (isHuffman ? RewriteHuffman(value) : RewritePlain(value));
        }
        return false;
    }

    private static bool RewritePlain(Span<byte> value)
    {
        if (IsAccepted(value))
            return false;
        foreach (ref byte character in value)
        {
            if (!s_hostBytes.Contains(character))
                character = (byte)'-';
        }
        return true;
    }

    private static bool RewriteHuffman(Span<byte> value)
    {
        Span<byte> text = stackalloc byte[value.Length * 8 / ShortHuffmanCodes.LengthMin];
        text = text[..ShortHuffmanCodes.Decode(value, text)];
        if (IsAccepted(text))
            return false;
        int bit = 0;
        foreach (byte character in text)
        {
            int length = ShortHuffmanCodes.LengthOf(character);
            if (!s_hostBytes.Contains(character))
                ShortHuffmanCodes.TryOverwrite(value, bit, length, s_hostBytes);
            bit += length;
        }
        return true;
    }

    /// <summary>Kestrel accepts a host name or an IP address, with or without a port.</summary>
    private static bool IsAccepted(ReadOnlySpan<byte> value)
    {
        int colon = value.LastIndexOfAnyExceptInRange((byte)'0', (byte)'9');
        if (colon > 0 && colon < value.Length - 1 && value[colon] == ':')
            value = value[..colon];
        return value is [(byte)'[', .. { Length: >= 3 } address, (byte)']']
            ? !address.ContainsAnyExcept(s_ipv6Bytes)
            : !value.ContainsAnyExcept(s_hostBytes);
    }

    private static bool TryReadString(scoped ref Span<byte> block, out bool isHuffman, out Span<byte> value)
    {
        value = default;
        isHuffman = block is [>= 0x80, ..];
        if (!TryReadInteger(ref block, 7, out int length) || length > block.Length)
            return false;
        value = block[..length];
        block = block[length..];
        return true;
    }

    /// <summary>Reads an integer (RFC 7541, section 5.1) of at most 21 bits beyond its prefix.</summary>
    private static bool TryReadInteger(ref Span<byte> block, int prefixBits, out int value)
    {
        int mask = (1 << prefixBits) - 1;
        value = block.IsEmpty ? mask : block[0] & mask;
        int used = 1;
        for (bool continues = value == mask; continues; continues = block[used++] >= 0x80)
        {
            if (used >= Math.Min(block.Length, 4))
                return false;
            value += (block[used] & 0x7f) << (7 * (used - 1));
        }
        block = block[used..];
        return true;
    }
}
