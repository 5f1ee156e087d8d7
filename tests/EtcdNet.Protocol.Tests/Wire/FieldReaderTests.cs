using EtcdNet.Protocol.Wire;
using EtcdNet.Testing;
using Google.Protobuf;

namespace EtcdNet.Protocol.Tests.Wire;

/// <summary>
/// Compares the field reader with Google.Protobuf, because it determines what a cluster accepts into its log.
/// </summary>
public sealed class FieldReaderTests
{
    private const int Rounds = 20_000;

    /// <summary>
    /// A nesting limit for groups, which Google's reader parses recursively and only to a limited depth.
    /// </summary>
    private const int GroupLevelsMax = 50;

    [Fact]
    public void Reads_what_CodedInputStream_reads()
    {
        int seed = TestSeed.Next();
        var random = new Random(seed);
        for (int round = 0; round < Rounds; round++)
        {
            byte[] message = RandomMessage(random, levels: 3);
            Assert.True(ReadBoth(message), $"seed {seed}, round {round}: a valid message was refused: {Convert.ToHexString(message)}");
        }
    }

    [Fact]
    public void Refuses_what_CodedInputStream_refuses()
    {
        int seed = TestSeed.Next();
        var random = new Random(seed);
        int refused = 0;
        for (int round = 0; round < Rounds; round++)
        {
            byte[] message = RandomMessage(random, levels: 3);
            for (int changes = random.Next(1, 4); changes > 0 && message.Length > 0; changes--)
                message[random.Next(message.Length)] = (byte)random.Next(256);
            if (!ReadBoth(message.AsSpan(0, random.Next(message.Length + 1)).ToArray()))
                refused++;
        }
        Assert.InRange(refused, Rounds / 10, Rounds - (Rounds / 10));
    }

    [Fact]
    public void Passes_groups_of_any_depth()
    {
        const int Levels = 100_000;
        byte[] message = [.. Enumerable.Repeat((byte)0x0b, Levels), .. Enumerable.Repeat((byte)0x0c, Levels)];
        var reader = new FieldReader(message);
        Assert.True(reader.TryReadTag(out uint tag) && reader.TrySkip(tag) && reader.AtEnd);
    }

    [Fact]
    public void A_prefix_is_read_as_the_length_that_it_was_written_for()
    {
        foreach (int size in (int[])[0, 1, 127, 128, 16_383, 16_384, 2_097_151, 2_097_152, int.MaxValue])
        {
            byte[] prefix = new byte[NestedField.PrefixBytesMax];
            int length = NestedField.WritePrefix(prefix, 11, size);
            Assert.Equal(NestedField.PrefixSize(size), length);
            var reader = new FieldReader(prefix.AsSpan(0, length));
            Assert.True(reader.TryReadTag(out uint tag) && tag == WireFormat.MakeTag(11, WireFormat.WireType.LengthDelimited));
            Assert.True(reader.TryReadVarint(out ulong read) && read == (ulong)size && reader.AtEnd);
        }
    }

    /// <summary>
    /// Compares both readers on a message, field by field. Returns false if both reject the same field.
    /// </summary>
    private static bool ReadBoth(byte[] message)
    {
        var reader = new FieldReader(message);
        while (!reader.AtEnd)
        {
            using var oracle = new CodedInputStream(message[reader.Position..]);
            int start = reader.Position;
            bool hasTag = reader.TryReadTag(out uint tag);
            Assert.Equal(Try(oracle.ReadTag, out uint expectedTag), hasTag);
            if (!hasTag)
                return false;
            Assert.Equal(expectedTag, tag);
            Assert.Equal(oracle.Position, reader.Position - start);
            if (!ReadBoth(ref reader, oracle, tag, message))
                return false;
        }
        return true;
    }

    private static bool ReadBoth(ref FieldReader reader, CodedInputStream oracle, uint tag, byte[] message)
    {
        int start = reader.Position - (int)oracle.Position;
        switch (WireFormat.GetTagWireType(tag))
        {
            case WireFormat.WireType.Varint:
                bool isNumber = reader.TryReadVarint(out ulong number);
                Assert.Equal(Try(oracle.ReadUInt64, out ulong expected), isNumber);
                Assert.True(!isNumber || (number == expected && reader.Position - start == oracle.Position));
                return isNumber;
            case WireFormat.WireType.LengthDelimited:
                bool isBytes = reader.TryReadBytes(out ReadOnlySpan<byte> bytes);
                // Read the length as a 64-bit number, because Google's reader truncates lengths to 32 bits.
                bool fits = Try(oracle.ReadUInt64, out ulong length) && length <= (ulong)(message.Length - start - oracle.Position);
                Assert.Equal(fits, isBytes);
                Assert.True(!fits || bytes.SequenceEqual(message.AsSpan(start + (int)oracle.Position, (int)length)));
                return fits;
            case WireFormat.WireType.Fixed32 or WireFormat.WireType.Fixed64:
                bool isFixed = reader.TrySkip(tag);
                Assert.Equal(Try(() => Skip(oracle), out long fixedEnd), isFixed);
                Assert.True(!isFixed || reader.Position - start == fixedEnd);
                return isFixed;
            case WireFormat.WireType.StartGroup when Try(() => Skip(oracle), out long groupEnd):
                // Google's reader and etcd disagree on which malformed groups they accept.
                return reader.TrySkip(tag) && reader.Position - start == groupEnd;
            default:
                return reader.TrySkip(tag) && WireFormat.GetTagWireType(tag) != WireFormat.WireType.StartGroup;
        }
    }

    private static long Skip(CodedInputStream oracle)
    {
        oracle.SkipLastField();
        return oracle.Position;
    }

    private static bool Try<T>(Func<T> read, out T? value)
    {
        try
        {
            value = read();
            return true;
        }
        catch (InvalidProtocolBufferException)
        {
            value = default;
            return false;
        }
    }

    private static byte[] RandomMessage(Random random, int levels)
    {
        using var bytes = new MemoryStream();
        using (var output = new CodedOutputStream(bytes, leaveOpen: true))
        {
            for (int fields = random.Next(6); fields > 0; fields--)
                WriteField(output, random, levels);
        }
        return bytes.ToArray();
    }

    private static void WriteField(CodedOutputStream output, Random random, int levels)
    {
        int number = random.Next(4) == 0 ? random.Next(1, 1 << 29) : random.Next(1, 20);
        switch (random.Next(levels > 0 ? 6 : 4))
        {
            case 0:
                output.WriteTag(number, WireFormat.WireType.Varint);
                output.WriteUInt64((ulong)random.NextInt64(long.MinValue, long.MaxValue) >> random.Next(64));
                break;
            case 1:
                output.WriteTag(number, WireFormat.WireType.Fixed64);
                output.WriteFixed64((ulong)random.NextInt64());
                break;
            case 2:
                output.WriteTag(number, WireFormat.WireType.Fixed32);
                output.WriteFixed32((uint)random.Next());
                break;
            case 3:
                byte[] value = new byte[random.Next(8) == 0 ? random.Next(300) : random.Next(5)];
                random.NextBytes(value);
                output.WriteTag(number, WireFormat.WireType.LengthDelimited);
                output.WriteBytes(ByteString.CopyFrom(value));
                break;
            case 4:
                output.WriteTag(number, WireFormat.WireType.LengthDelimited);
                output.WriteBytes(ByteString.CopyFrom(RandomMessage(random, levels - 1)));
                break;
            default:
                int groups = random.Next(1, GroupLevelsMax);
                for (int i = 0; i < groups; i++)
                    output.WriteTag(number, WireFormat.WireType.StartGroup);
                WriteField(output, random, 0);
                for (int i = 0; i < groups; i++)
                    output.WriteTag(number, WireFormat.WireType.EndGroup);
                break;
        }
    }
}
