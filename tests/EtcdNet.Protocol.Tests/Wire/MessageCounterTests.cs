using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Wire;
using EtcdNet.Testing;
using Google.Protobuf;

namespace EtcdNet.Protocol.Tests.Wire;

public sealed class MessageCounterTests
{
    [Fact]
    public void The_count_is_exact_and_never_too_low_beyond_the_depth_limit()
    {
        var random = new Random(TestSeed.Next());
        MessageSchema schema = MessageSchema.Of(TxnRequest.Descriptor);
        for (int round = 0; round < 500; round++)
        {
            int messages = 0;
            byte[] bytes = Generate(random, depth: 4, ref messages).ToByteArray();
            Assert.Equal(messages, MessageCounter.Count(bytes, schema, levelsMax: 100));
            Assert.InRange(MessageCounter.Count(bytes, schema, random.Next(5)), messages, bytes.Length / 2);
            random.NextBytes(bytes.AsSpan(random.Next(bytes.Length)));
            Assert.InRange(MessageCounter.Count(bytes, schema, levelsMax: 100), 0, bytes.Length / 2);
        }
    }

    private static TxnRequest Generate(Random random, int depth, ref int messages)
    {
        var txn = new TxnRequest();
        for (int left = random.Next(5); left > 0; left--, messages += 2)
        {
            (random.Next(2) == 0 ? txn.Success : txn.Failure).Add(random.Next(depth) > 0
                ? new RequestOp { RequestTxn = Generate(random, depth - 1, ref messages) }
                : new RequestOp { RequestPut = new() { Value = ByteString.CopyFrom(new byte[random.Next(200)]) } });
        }
        return txn;
    }
}
