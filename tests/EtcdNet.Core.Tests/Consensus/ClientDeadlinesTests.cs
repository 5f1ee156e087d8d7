using EtcdNet.Core.Calls;
using EtcdNet.Core.Services;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Consensus;

/// <summary>Tests writes that have a client deadline.</summary>
public sealed class ClientDeadlinesTests
{
    private static readonly ByteString s_key = ByteString.CopyFromUtf8("k");

    [Fact]
    public async Task A_write_without_a_quorum_ends_with_the_deadline_of_its_client()
    {
        await using var world = new ClusterWorld(2) { RequestTimeout = 3 * Deadline.Limit };
        await world.StartAllAsync();
        await ClusterWorld.PutAsync(world[1], "k", "v");
        world.Network.Cut(ClusterWorld.IdOf(2));
        KvService kv = world[1].Services.Kv;
        var put = new PutRequest { Key = s_key };
        Func<CallContext, Task>[] writes =
        [
            call => kv.PutAsync(put, call).AsTask(),
            call => kv.DeleteRangeAsync(new DeleteRangeRequest { Key = s_key }, call).AsTask(),
            call => kv.TxnAsync(new TxnRequest { Success = { new RequestOp { RequestPut = put } } }, call).AsTask(),
        ];
        long failed = world[1].Consensus.ProposalsFailed;
        await Task.WhenAll(writes.Select(async write =>
        {
            using CancellationTokenSource disconnect = new(), expiry = new();
            Task waiting = write(new CallContext { Cancellation = disconnect.Token, Expiry = expiry.Token });
            await disconnect.CancelAsync();
            Assert.False(waiting.IsCompleted);
            await expiry.CancelAsync();
            EtcdException late = await Assert.ThrowsAsync<EtcdException>(() => waiting.WaitAsync(Deadline.Limit));
            Assert.Equal(EtcdError.DeadlineExceeded.Message, late.Message);
        }));
        Assert.Equal(failed + writes.Length, world[1].Consensus.ProposalsFailed);
        // A compaction is authorized with a read, which the transport cancels at the deadline.
        using var deadline = new CancellationTokenSource(TimeSpan.FromMilliseconds(100));
        Task compaction = kv.CompactAsync(new() { Revision = 1 }, new() { Cancellation = deadline.Token }).AsTask();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => compaction.WaitAsync(Deadline.Limit));
        world.Network.Heal();
        await ClusterWorld.PutAsync(world[1], "k", "after");
    }
}
