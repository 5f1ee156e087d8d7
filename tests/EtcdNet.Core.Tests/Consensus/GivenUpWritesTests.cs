using EtcdNet.Core.Calls;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Raft;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Testing;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Consensus;

/// <summary>Tests that abandoned writes count against free space while they may still be applied.</summary>
public sealed class GivenUpWritesTests
{
    private const int ValueBytes = 1 << 20;

    [Fact]
    public async Task Retries_with_short_deadlines_cannot_fill_the_disk_while_it_stands_still()
    {
        using var released = new ManualResetEventSlim();
        await using var world = new ClusterWorld(1) { RequestTimeout = 3 * Deadline.Limit };
        world.Adjust = options =>
        {
            world.DiskOf(1).Free = 64 << 20;
            return options;
        };
        await world.StartAllAsync();
        await ClusterWorld.PutAsync(world[1], "k", "v");
        world.DiskOf(1).BeforeChange = (operation, path) =>
        {
            if (operation == "fdatasync" && path.Contains("/wal/", StringComparison.Ordinal))
                released.Wait();
        };
        try
        {
            var put = new PutRequest { Key = ByteString.CopyFromUtf8("k"), Value = ByteString.CopyFrom(new byte[ValueBytes]) };
            var answers = new List<string>();
            do
            {
                var call = new CallContext { Expiry = new CancellationToken(canceled: true) };
                answers.Add((await Assert.ThrowsAsync<EtcdException>(async () => await world[1].Services.Kv.PutAsync(put, call).AsTask().WaitAsync(Deadline.Limit))).Message);
            }
            while (answers[^1] == EtcdError.DeadlineExceeded.Message && answers.Count * ValueBytes < world.DiskOf(1).Free);
            Assert.Equal(EtcdError.RequestTooManyRequests.Message, answers[^1]);
            Assert.True(answers.Count > 3, "there was no room from the start");
        }
        finally
        {
            released.Set();
        }
    }

    [Fact]
    public async Task A_cancelled_write_counts_until_it_is_applied()
    {
        var member = new LoopOfThree();
        member.Lead();
        var proposer = NewProposer(member);
        using var client = new CancellationTokenSource();
        ValueTask<IMessage> write = proposer.ProposeAsync(Put(), client.Token);
        member.Settle();
        long bytes = member.Pending.Bytes;
        await client.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(async () => await write);

        Assert.True(bytes > ValueBytes);
        Assert.Equal(bytes, member.Pending.Bytes);
    }

    [Fact]
    public async Task What_waits_for_a_leader_is_let_go_with_its_client()
    {
        var member = new LoopOfThree();
        var proposer = NewProposer(member);
        using var client = new CancellationTokenSource();
        ValueTask<IMessage> write = proposer.ProposeAsync(Put(), client.Token);
        member.Settle();
        await client.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(async () => await write);
        member.Time.Advance(LoopOfThree.TickInterval);
        member.Settle();
        Assert.Equal(0, member.Pending.Bytes);

        member.HearOfLeader3(term: 3);
        member.Settle();
        Assert.DoesNotContain(member.Sent, static message => message.Type == MessageType.Prop);
    }

    private static Proposer NewProposer(LoopOfThree member) =>
        new(member.State, member.Pending, new RequestIdGenerator(100), member.Loop, new ProposerLimits(), member.Time);

    private static InternalRaftRequest Put() =>
        new() { Put = new PutRequest { Key = ByteString.CopyFromUtf8("k"), Value = ByteString.CopyFrom(new byte[ValueBytes]) } };
}
