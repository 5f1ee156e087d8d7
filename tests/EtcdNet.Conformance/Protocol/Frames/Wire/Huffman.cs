using System.Text;

namespace EtcdNet.Conformance.Protocol.Frames.Wire;

/// <summary>
/// HPACK's Huffman code (RFC 7541, appendix B) for Latin-1 strings. Codes are assigned by length, and then in symbol
/// order.
/// </summary>
internal static class Huffman
{
    private static readonly byte[] s_lengths =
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
    ];

    private static readonly uint[] s_codes = AssignCodes();

    private static readonly Dictionary<(int Length, uint Code), char> s_symbols = Enumerable.Range(0, 256)
        .ToDictionary(static symbol => ((int)s_lengths[symbol], s_codes[symbol]), static symbol => (char)symbol);

    public static byte[] Encode(string text)
    {
        List<byte> bytes = [];
        (ulong bits, int count) = (0, 0);
        foreach (char symbol in text)
        {
            bits = (bits << s_lengths[symbol]) | s_codes[symbol];
            for (count += s_lengths[symbol]; count >= 8; count -= 8)
                bytes.Add((byte)(bits >> (count - 8)));
        }

        if (count > 0)
            bytes.Add((byte)((bits << (8 - count)) | (0xffu >> count)));
        return [.. bytes];
    }

    public static string Decode(ReadOnlySpan<byte> bytes)
    {
        var text = new StringBuilder();
        (uint code, int length) = (0, 0);
        for (int bit = 0; bit < bytes.Length * 8; bit++)
        {
            code = (code << 1) | (uint)((bytes[bit / 8] >> (7 - (bit % 8))) & 1);
            if (++length < 5 || !s_symbols.TryGetValue((length, code), out char symbol))
                continue;
            text.Append(symbol);
            (code, length) = (0, 0);
        }

        return text.ToString();
    }

    private static uint[] AssignCodes()
    {
        uint[] codes = new uint[s_lengths.Length];
        (uint next, int length) = (0, 0);
        foreach (int symbol in Enumerable.Range(0, codes.Length).OrderBy(static symbol => s_lengths[symbol]))
        {
            next <<= s_lengths[symbol] - length;
            length = s_lengths[symbol];
            codes[symbol] = next++;
        }

        return codes;
    }
}
