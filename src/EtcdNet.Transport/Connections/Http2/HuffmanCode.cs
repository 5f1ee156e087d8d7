namespace EtcdNet.Transport.Connections.Http2;

/// <summary>
/// HPACK's Huffman code (RFC 7541, appendix B). The code is canonical: codes of equal length are assigned in symbol
/// order, so the lengths fully determine it.
/// </summary>
internal static class HuffmanCode
{
    private const int SymbolCount = 257;
    private const int EndOfString = 256;
    private const int ShortestCode = 5;
    private const int LongestCode = 30;

    /// <summary>The code length of each symbol in bits. The last symbol is EOS.</summary>
    public static readonly byte[] Lengths = BuildLengths();

    /// <summary>
    /// For each code length, the exclusive upper bound of the codes of that length, left-aligned in 32 bits.
    /// </summary>
    private static readonly ulong[] Limits = new ulong[LongestCode + 1];
    private static readonly uint[] FirstCodes = new uint[LongestCode + 1];
    private static readonly int[] FirstSlots = new int[LongestCode + 1];
    private static readonly short[] SymbolsInOrder = new short[SymbolCount];

    static HuffmanCode()
    {
        uint code = 0;
        int slot = 0;
        for (int length = 1; length <= LongestCode; length++)
        {
            code <<= 1;
            FirstCodes[length] = code;
            FirstSlots[length] = slot;
            for (int symbol = 0; symbol < SymbolCount; symbol++)
            {
                if (Lengths[symbol] != length)
                    continue;
                code++;
                SymbolsInOrder[slot++] = (short)symbol;
            }
            Limits[length] = (ulong)code << (32 - length);
        }
    }

    /// <summary>Returns the maximum decoded size of a string with the given encoded size.</summary>
    public static int MostDecoded(int encoded) => encoded * 8 / ShortestCode;

    /// <summary>
    /// Decodes a string and returns its length, or -1 if it is malformed. The destination must have at least
    /// <see cref="MostDecoded"/> bytes.
    /// </summary>
    public static int Decode(ReadOnlySpan<byte> source, Span<byte> text)
    {
        int count = 0;
        ulong bits = 0; // the unread bits, left-aligned
        int have = 0;
        int at = 0;
        while (true)
        {
            for (; have <= 56 && at < source.Length; have += 8)
                bits |= (ulong)source[at++] << (56 - have);
            uint window = (uint)(bits >> 32);
            int length = ShortestCode;
            while (length <= LongestCode && window >= Limits[length])
                length++;
            if (length > have || length > LongestCode)
                break;
            int symbol = SymbolsInOrder[FirstSlots[length] + (int)((window >> (32 - length)) - FirstCodes[length])];
            if (symbol == EndOfString)
                return -1;
            text[count++] = (byte)symbol;
            bits <<= length;
            have -= length;
        }

        // The remaining bits are padding, which must be shorter than a byte and all ones.
        return have < 8 && bits == ~(ulong.MaxValue >> have) ? count : -1;
    }

    private static byte[] BuildLengths() =>
    [
        13, 23, 28, 28, 28, 28, 28, 28, 28, 24, 30, 28, 28, 30, 28, 28,
        28, 28, 28, 28, 28, 28, 30, 28, 28, 28, 28, 28, 28, 28, 28, 28,
        6, 10, 10, 12, 13, 6, 8, 11, 10, 10, 8, 11, 8, 6, 6, 6,
        5, 5, 5, 6, 6, 6, 6, 6, 6, 6, 7, 8, 15, 6, 12, 10,
        13, 6, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7,
        7, 7, 7, 7, 7, 7, 7, 7, 8, 7, 8, 13, 19, 13, 14, 6,
        15, 5, 6, 5, 6, 5, 6, 6, 6, 5, 7, 7, 6, 6, 6, 5,
        6, 7, 6, 5, 5, 6, 7, 7, 7, 7, 7, 15, 11, 14, 13, 28,
        20, 22, 20, 20, 22, 22, 22, 23, 22, 23, 23, 23, 23, 23, 24, 23,
        24, 24, 22, 23, 24, 23, 23, 23, 23, 21, 22, 23, 22, 23, 23, 24,
        22, 21, 20, 22, 22, 23, 23, 21, 23, 22, 22, 24, 21, 22, 23, 23,
        21, 21, 22, 21, 23, 22, 23, 23, 20, 22, 22, 22, 23, 22, 22, 23,
        26, 26, 20, 19, 22, 23, 22, 25, 26, 26, 26, 27, 27, 26, 24, 25,
        19, 21, 26, 27, 27, 26, 27, 24, 21, 21, 26, 26, 28, 27, 27, 27,
        20, 24, 20, 21, 22, 21, 21, 23, 22, 22, 25, 25, 24, 24, 26, 23,
        26, 27, 26, 26, 27, 27, 27, 27, 27, 28, 27, 27, 27, 27, 27, 26,
        30,
    ];
}
