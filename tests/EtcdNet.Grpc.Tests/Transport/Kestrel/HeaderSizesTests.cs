using EtcdNet.Grpc.Transport.Kestrel;
using EtcdNet.Testing;

namespace EtcdNet.Grpc.Tests.Transport.Kestrel;

public sealed class HeaderSizesTests
{
    private readonly Random _random = new(TestSeed.Next());

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void The_size_of_random_fields_is_exact_or_with_Huffman_coding_an_upper_bound(bool usesHuffman)
    {
        var sizes = new HeaderSizes();
        List<(int Name, int Field)> table = [];
        for (int i = 0; i < 600; i++)
        {
            (byte[] bytes, int size) = NextField(table, usesHuffman);
            while (table.Sum(static entry => entry.Field) > 4096)
                table.RemoveAt(table.Count - 1);

            long computed = bytes.Chunk(_random.Next(1, 9)).Sum(piece => sizes.Add(piece));

            Assert.InRange(computed, size, usesHuffman ? 2 * size : size);
        }
    }

    [Fact]
    public void Random_bytes_never_give_a_negative_size()
    {
        for (int i = 0; i < 5000; i++)
        {
            byte[] bytes = _random.GetItems<byte>([0, 1, 0x3f, 0x40, 0x7f, 0x80, 0xbe, 0xff, 0xff], 40);
            Assert.InRange(new HeaderSizes().Add(bytes), 0, long.MaxValue);
        }
    }

    private (byte[] Bytes, int Size) NextField(List<(int Name, int Field)> table, bool usesHuffman)
    {
        int entry = table.Count == 0 || _random.Next(3) == 0 ? -1 : _random.Next(table.Count);
        if (_random.Next(20) == 0)
            return (RawHttp2.Integer(0x20, 5, 4096), 0);
        if (entry >= 0 && _random.Next(2) == 0)
            return (RawHttp2.Integer(0x80, 7, 62 + entry), table[entry].Field);
        int name = entry < 0 ? _random.Next(1, 9) : table[entry].Name;
        int value = _random.Next(_random.Next(40) == 0 ? 600 : 9);
        byte kind = _random.GetItems<byte>([0, 0x10, 0x40, 0x40], 1)[0];
        if (kind == 0x40)
            table.Insert(0, (name, 32 + name + value));
        byte[] start = entry < 0 ? [kind, .. Text(name)] : RawHttp2.Integer(kind, kind == 0x40 ? 6 : 4, 62 + entry);
        return ([.. start, .. Text(value)], 32 + name + value);

        byte[] Text(int length)
        {
            byte[] text = usesHuffman ? RawHttp2.Huffman(_random.GetString("aaX", length)) : new byte[length];
            return [.. RawHttp2.Integer(usesHuffman ? 0x80 : 0, 7, text.Length), .. text];
        }
    }
}
