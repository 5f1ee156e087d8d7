using System.Text;
using EtcdNet.Transport.Connections.Http2;

namespace EtcdNet.Fuzz.Targets;

/// <summary>
/// A slow, literal reading of RFC 7541 without caches. It shares only the static table and the lengths of the Huffman
/// codes with the decoder under test.
/// </summary>
internal sealed class ReferenceHpackDecoder
{
    private const int StaticFields = 61;
    private const int TableBytesMax = 4096;
    private const int EndOfString = 256;

    // RFC 7541 lets a decoder limit the encoding of integers. This is the limit of the decoder under test.
    private const int IntegerContinuationBytesMax = 4;

    private static readonly HeaderTable s_static = new();
    private static readonly Dictionary<(int Length, int Code), int> s_symbols = CanonicalCodes();

    private readonly List<(string Name, string Value)> _dynamic = [];
    private int _limit = TableBytesMax;
    private Queue<byte> _block = [];

    /// <summary>Returns the fields of a block, or null if it is invalid.</summary>
    public List<(string, string)>? Decode(byte[] block)
    {
        _block = new Queue<byte>(block);
        var fields = new List<(string, string)>();
        try
        {
            while (_block.TryPeek(out byte first))
            {
                if (first is >= 0x20 and < 0x40)
                {
                    _limit = ReadInteger(5);
                    Require(fields.Count == 0 && _limit <= TableBytesMax);
                }
                else
                {
                    fields.Add(first >= 0x80 ? Find(ReadInteger(7)) : ReadLiteral(isIndexed: first >= 0x40));
                }
                while (_dynamic.Sum(static field => field.Name.Length + field.Value.Length + 32) > _limit)
                    _dynamic.RemoveAt(_dynamic.Count - 1);
            }
            return fields;
        }
        catch (InvalidDataException)
        {
            return null;
        }
    }

    private (string, string) ReadLiteral(bool isIndexed)
    {
        int index = ReadInteger(isIndexed ? 6 : 4);
        (string, string) field = (index == 0 ? ReadString() : Find(index).Name, ReadString());
        if (isIndexed)
            _dynamic.Insert(0, field);
        return field;
    }

    private (string Name, string Value) Find(int index)
    {
        Require(index >= 1 && index <= StaticFields + _dynamic.Count);
        return s_static.Find(index) is { } field ? (field.Name, field.Value) : _dynamic[index - StaticFields - 1];
    }

    private int ReadInteger(int prefixBits)
    {
        int prefixMax = (1 << prefixBits) - 1;
        int value = ReadByte() & prefixMax;
        bool continues = value == prefixMax;
        for (int count = 0; continues; count++)
        {
            Require(count < IntegerContinuationBytesMax);
            byte next = ReadByte();
            value += next % 128 * (1 << (7 * count));
            continues = next >= 128;
        }
        return value;
    }

    private string ReadString()
    {
        bool isHuffman = _block.TryPeek(out byte first) && first >= 0x80;
        var text = new StringBuilder();
        (int length, int code) = (0, 0);
        for (int left = ReadInteger(7); left > 0; left--)
        {
            byte next = ReadByte();
            if (!isHuffman)
                text.Append((char)next);
            for (int bit = 7; isHuffman && bit >= 0; bit--)
            {
                (length, code) = (length + 1, (code << 1) | ((next >> bit) & 1));
                if (!s_symbols.TryGetValue((length, code), out int symbol))
                    continue;
                Require(symbol != EndOfString);
                text.Append((char)symbol);
                (length, code) = (0, 0);
            }
        }
        Require(length < 8 && code == (1 << length) - 1);
        return text.ToString();
    }

    private byte ReadByte() => _block.TryDequeue(out byte next) ? next : throw new InvalidDataException();

    private static void Require(bool condition)
    {
        if (!condition)
            throw new InvalidDataException();
    }

    private static Dictionary<(int, int), int> CanonicalCodes()
    {
        var symbols = new Dictionary<(int, int), int>();
        (int previous, int code) = (0, 0);
        foreach ((int symbol, byte length) in HuffmanCode.Lengths.Index().OrderBy(static pair => pair.Item))
        {
            code <<= length - previous;
            symbols.Add((length, code++), symbol);
            previous = length;
        }
        return symbols;
    }
}
