using System.Text;

namespace EtcdNet.Conformance.Protocol.Frames.Wire;

/// <summary>Encodes header blocks in any representation, without validating the fields.</summary>
internal sealed class HpackEncoder
{
    private readonly HpackTable _table = new();
    private readonly List<byte> _block = [];

    /// <summary>Encodes a block, and adds the description of each field to <paramref name="notes"/>.</summary>
    public byte[] Encode(IEnumerable<Field> fields, HeaderStyle style, Random random, List<string>? notes)
    {
        _block.Clear();
        foreach (int size in style.TableSizes)
        {
            _table.Resize(size);
            WriteInteger(0x20, 5, size);
            notes?.Add($"table size {size}");
        }

        foreach (Field field in fields)
        {
            Indexing indexing = style.Indexing ?? (Indexing)random.Next(4);
            if (indexing == Indexing.Table && _table.IndexOf(field) is > 0 and int index)
            {
                WriteInteger(0x80, 7, index);
                notes?.Add($"{field} (#{index})");
                continue;
            }

            bool isAdded = indexing is Indexing.Table or Indexing.AddAgain;
            int name = style.SpellsNames ? 0 : _table.IndexOf(field.Name);
            WriteInteger(isAdded ? 0x40 : indexing == Indexing.Sensitive ? 0x10 : 0, isAdded ? 6 : 4, name);
            if (name == 0)
                WriteString(field.Name, style.HasHuffman ?? random.Next(2) == 0);
            bool hasHuffman = style.HasHuffman ?? random.Next(2) == 0;
            WriteString(field.Value, hasHuffman);
            if (isAdded)
                _table.Add(field);
            notes?.Add($"{field} ({(isAdded ? "added" : "literal")}{(hasHuffman ? ", Huffman" : "")})");
        }

        return [.. _block];
    }

    private void WriteString(string text, bool hasHuffman)
    {
        byte[] bytes = hasHuffman ? Huffman.Encode(text) : Encoding.Latin1.GetBytes(text);
        WriteInteger(hasHuffman ? 0x80 : 0, 7, bytes.Length);
        _block.AddRange(bytes);
    }

    private void WriteInteger(int highBits, int prefixBits, int value)
    {
        int mask = (1 << prefixBits) - 1;
        _block.Add((byte)(highBits | Math.Min(value, mask)));
        for (int rest = value - mask; rest >= 0; rest = rest < 0x80 ? -1 : rest >> 7)
            _block.Add((byte)(rest < 0x80 ? rest : 0x80 | (rest & 0x7f)));
    }
}
