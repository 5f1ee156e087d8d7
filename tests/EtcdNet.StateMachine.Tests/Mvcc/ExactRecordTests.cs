using System.Buffers;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.StateMachine.Mvcc;
using Google.Protobuf;

namespace EtcdNet.StateMachine.Tests.Mvcc;

public sealed class ExactRecordTests
{
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void The_quick_comparison_takes_every_written_record_and_nothing_that_protobuf_reads_otherwise(int seed)
    {
        var random = new Random(seed);
        long Number() => 1 + random.NextInt64(1L << random.Next(50));
        for (int round = 0; round < 20_000; round++)
        {
            var pair = new KeyValue
            {
                Key = ByteString.CopyFrom(new byte[1 << random.Next(9)]), Value = ByteString.CopyFrom(new byte[random.Next(1 << random.Next(9))]),
                CreateRevision = Number(), ModRevision = Number(), Version = Number(), Lease = Number() * random.Next(-1, 2),
            };
            byte[] record = pair.ToByteArray();
            Assert.True(KeyValueCodec.IsExactly(record, pair.Key.Span, VersionOf(pair), out ReadOnlySpan<byte> value));
            Assert.Equal(pair.Value.Span, value);
            if (random.Next(2) == 0)
                record[random.Next(record.Length)] ^= (byte)(1 << random.Next(8));
            else
                Array.Resize(ref record, random.Next(record.Length + 3));
            if (!KeyValueCodec.IsExactly(record, pair.Key.Span, VersionOf(pair), out value))
                continue;
            KeyValue read = KeyValue.Parser.ParseFrom(record);
            Assert.Equal((pair.Key, VersionOf(pair)), (read.Key, VersionOf(read)));
            Assert.Equal(read.Value.Span, value);
        }
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void A_record_has_the_bytes_that_protobuf_writes(int seed)
    {
        var random = new Random(seed);
        long Number() => random.Next(4) == 0 ? 0 : random.NextInt64(long.MinValue, long.MaxValue) >> random.Next(64);
        ByteString Bytes() => ByteString.CopyFrom(random.GetItems<byte>([0, 1, 0x80], random.Next(1 << random.Next(16))));
        for (int round = 0; round < 5000; round++)
        {
            var pair = new KeyValue { Key = Bytes(), Value = Bytes(), CreateRevision = Number(), ModRevision = Number(), Version = Number(), Lease = Number() };
            var fields = new RecordFields
            {
                Key = pair.Key.Span, Value = pair.Value.Span, CreateRevision = pair.CreateRevision, ModRevision = pair.ModRevision, Version = pair.Version, Lease = pair.Lease,
            };
            var record = new ArrayBufferWriter<byte>();
            KeyValueCodec.Encode(fields, record);
            Assert.True(record.WrittenSpan.SequenceEqual(pair.ToByteArray()), $"round {round}");
        }
    }

    private static KeyVersion VersionOf(KeyValue pair) =>
        new() { Main = pair.ModRevision, Create = pair.CreateRevision, Version = pair.Version, Lease = pair.Lease };
}
