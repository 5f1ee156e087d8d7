using System.Buffers;
using System.Text;
using EtcdNet.Api.Gateway;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Testing;
using Google.Protobuf;

namespace EtcdNet.Host.Tests.Http.Gateway;

/// <summary>Incremental conversion of encoded messages to JSON.</summary>
public sealed class JsonTranscoderTests(ITestOutputHelper log)
{
    [Fact]
    public void The_json_does_not_depend_on_how_the_bytes_arrive()
    {
        int seed = TestSeed.Next();
        log.WriteLine($"seed {seed}");
        var random = new Random(seed);
        for (int round = 0; round < 100; round++)
        {
            TxnResponse message = RandomTxn(random, depth: 0);
            byte[] encoded = message.ToByteArray();
            JsonMessageSchema shape = JsonMessageSchema.Of(TxnResponse.Descriptor);
            using var expected = new PooledBuffer();
            new JsonMessageWriter(expected, escapeHtml: false).Write(encoded, shape);
            Assert.Equal(Encoding.UTF8.GetString(expected.Written.Span), Transcode(encoded, shape, random));
        }
    }

    [Fact]
    public void Doubles_and_fixed_numbers_survive_the_conversion()
    {
        int seed = TestSeed.Next();
        log.WriteLine($"seed {seed}");
        var random = new Random(seed);
        // The encodings of 0.5 and 256 begin with a zero byte.
        foreach (double seconds in (double[])[0, 0.5, 1e-7, 1e21, double.PositiveInfinity, random.NextDouble()])
            AssertRoundTrip(new ActivityResponse { RequestSeconds = seconds, Fsyncs = 1 });
        foreach (ulong id in (ulong[])[0, 256, ulong.MaxValue, (ulong)random.NextInt64()])
        {
            foreach (int padding in (int[])[0, JsonTranscoder.SmallMessageBytesMax])
            {
                var member = new MemberSummary { Id = id, Lag = 0, Error = new string('x', padding) };
                AssertRoundTrip(new OverviewResponse { ClusterId = id, Members = { member } });
            }
        }

        void AssertRoundTrip(IMessage message) => Assert.Equal<object>(message, JsonParser.Default.Parse(
            Transcode(message.ToByteArray(), JsonMessageSchema.Of(message.Descriptor), random), message.Descriptor));
    }

    [Fact]
    public void Scattered_elements_of_a_repeated_field_are_rejected()
    {
        var pair = new KeyValue { Value = ByteString.CopyFrom(new byte[JsonTranscoder.SmallMessageBytesMax]) };
        byte[] half = new RangeResponse { Kvs = { pair }, Count = 1 }.ToByteArray();
        Assert.Throws<InvalidOperationException>(
            () => Transcode([.. half, .. half], JsonMessageSchema.Of(RangeResponse.Descriptor), new Random(1)));
    }

    private static string Transcode(byte[] encoded, JsonMessageSchema shape, Random random)
    {
        using var part = new PooledBuffer();
        var json = new StringBuilder();
        var transcoder = new JsonTranscoder(part, shape, encoded.Length, escapeHtml: false);
        int consumed = 0;
        for (int arrived = 0; !transcoder.IsComplete;)
        {
            arrived = Math.Min(encoded.Length, arrived + random.Next(random.Next(4) == 0 ? 20_000 : 4));
            var available = new ReadOnlySequence<byte>(encoded, consumed, arrived - consumed);
            int step = (int)transcoder.Write(available, random.Next(10_000));
            Assert.True(step > 0 || arrived < encoded.Length || transcoder.IsComplete, "no progress");
            consumed += step;
            json.Append(Encoding.UTF8.GetString(part.Written.Span));
            part.Clear();
        }
        Assert.Equal(encoded.Length, consumed);
        return json.ToString();
    }

    private static TxnResponse RandomTxn(Random random, int depth)
    {
        var txn = new TxnResponse { Succeeded = random.Next(2) == 0 };
        for (int count = random.Next(4); count > 0; count--)
        {
            txn.Responses.Add(random.Next(depth < 3 ? 4 : 3) switch
            {
                0 => new ResponseOp { ResponsePut = new() { Header = new(), PrevKv = RandomPair(random) } },
                1 => new ResponseOp { ResponseDeleteRange = new() { PrevKvs = { RandomPairs(random) } } },
                2 => new ResponseOp { ResponseRange = new() { Kvs = { RandomPairs(random) }, Count = random.Next(2) } },
                _ => new ResponseOp { ResponseTxn = RandomTxn(random, depth + 1) },
            });
        }
        return txn;
    }

    private static KeyValue[] RandomPairs(Random random) =>
        [.. Enumerable.Range(0, random.Next(20)).Select(_ => RandomPair(random))];

    private static KeyValue RandomPair(Random random)
    {
        byte[] value = new byte[random.Next(random.Next(8) == 0 ? 2 * JsonTranscoder.SmallMessageBytesMax : 3)];
        random.NextBytes(value);
        return new KeyValue { Value = ByteString.CopyFrom(value), Lease = random.Next(-1, 2) };
    }
}
