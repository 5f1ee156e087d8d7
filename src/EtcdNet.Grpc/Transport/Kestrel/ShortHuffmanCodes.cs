using System.Buffers;

namespace EtcdNet.Grpc.Transport.Kestrel;

/// <summary>
/// The Huffman codes of HPACK (RFC 7541, appendix B) that have at most 13 bits, which cover all characters of URLs.
/// HPACK uses a canonical Huffman code, so the codes can be computed from the ordered list of characters for each code
/// length.
/// </summary>
internal static class ShortHuffmanCodes
{
    public const int LengthMin = 5;

    /// <summary>The characters with codes of 5, 6, ... 13 bits, in the order of their codes.</summary>
    private static readonly string[] s_characters =
    [
        "012aceiost", " %-./3456789=A_bdfghlmnpru", ":BCDEFGHIJKLMNOPQRSTUVWYjkqvwxyz", "&*,;XZ", "", "!\"()?", "'+|",
        "#>", "\0$@[]~",
    ];

    /// <summary>Decodes up to the padding or the first longer code, and returns the number of characters.</summary>
    public static int Decode(ReadOnlySpan<byte> encoded, Span<byte> text)
    {
        // The offset is the value of the current code's bits so far, minus the first code of that length. When the code
        // is complete, it is the index into the characters of that length.
        int count = 0, length = 0, offset = 0;
        for (int bit = 0; bit < encoded.Length * 8 && length < LengthMin + s_characters.Length - 1; bit++)
        {
            offset = (offset << 1) | ((encoded[bit >> 3] >> (7 - (bit & 7))) & 1);
            if (++length < LengthMin)
                continue;
            string characters = s_characters[length - LengthMin];
            if (offset >= characters.Length)
            {
                offset -= characters.Length;
                continue;
            }
            text[count++] = (byte)characters[offset];
            (length, offset) = (0, 0);
        }
        return count;
    }

    /// <summary>The length of the code of a character that <see cref="Decode"/> returned.</summary>
    public static int LengthOf(byte character) =>
        LengthMin + Array.FindIndex(s_characters, characters => characters.Contains((char)character));

    /// <summary>
    /// Overwrites the Huffman code at bit offset <c>bit</c> with the code of an allowed character. Does nothing if no
    /// allowed character has a code of the same length.
    /// </summary>
    public static void TryOverwrite(Span<byte> encoded, int bit, int length, SearchValues<byte> allowed)
    {
        int index = Array.FindIndex(s_characters[length - LengthMin].ToCharArray(), c => allowed.Contains((byte)c));
        if (index < 0)
            return;
        int firstCode = s_characters.Take(length - LengthMin).Aggregate(0, static (code, c) => (code + c.Length) << 1);
        for (int shift = length - 1; shift >= 0; shift--, bit++)
        {
            int mask = 0x80 >> (bit & 7);
            bool isSet = (((firstCode + index) >> shift) & 1) != 0;
            encoded[bit >> 3] = (byte)(isSet ? encoded[bit >> 3] | mask : encoded[bit >> 3] & ~mask);
        }
    }
}
