using System.Text;

namespace EtcdNet.Conformance.Protocol.Frames.Wire;

/// <summary>Decodes the header blocks of a server, which must be well-formed.</summary>
internal sealed class HpackDecoder
{
    private readonly HpackTable _table = new();

    public List<Field> Decode(ReadOnlySpan<byte> block)
    {
        List<Field> fields = [];
        while (!block.IsEmpty)
        {
            if (block[0] >= 0x80)
            {
                fields.Add(_table[ReadInteger(ref block, 7)]);
            }
            else if (block[0] is >= 0x20 and < 0x40)
            {
                _table.Resize(ReadInteger(ref block, 5));
            }
            else
            {
                bool isAdded = block[0] >= 0x40;
                int name = ReadInteger(ref block, isAdded ? 6 : 4);
                fields.Add(new Field(name == 0 ? ReadString(ref block) : _table[name].Name, ReadString(ref block)));
                if (isAdded)
                    _table.Add(fields[^1]);
            }
        }

        return fields;
    }

    private static string ReadString(ref ReadOnlySpan<byte> block)
    {
        bool hasHuffman = block[0] >= 0x80;
        int length = ReadInteger(ref block, 7);
        ReadOnlySpan<byte> bytes = block[..length];
        block = block[length..];
        return hasHuffman ? Huffman.Decode(bytes) : Encoding.Latin1.GetString(bytes);
    }

    private static int ReadInteger(ref ReadOnlySpan<byte> block, int prefixBits)
    {
        int mask = (1 << prefixBits) - 1;
        (int value, int at) = (block[0] & mask, 1);
        for (bool hasMore = value == mask; hasMore; hasMore = block[at++] >= 0x80)
            value += (block[at] & 0x7f) << (7 * (at - 1));
        block = block[at..];
        return value;
    }
}
