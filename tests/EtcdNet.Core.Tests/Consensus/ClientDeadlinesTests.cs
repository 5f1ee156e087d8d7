using EtcdNet.Core.Calls;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.Services;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Testing;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Consensus;

/// <summary>Tests writes that have a client deadline.</summary>
public sealed class ClientDeadlinesTests
{
    private static readonly ByteString s_key = ByteString.CopyFromUtf8("k");

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void A_wait_ends_within_a_millisecond_of_its_deadline_and_never_before_it(int seed)
    {
        var random = new Random(seed);
        var time = new ManualTimeProvider();
        var pending = new PendingProposals();
        using var deadlines = new ClientDeadlines(time, () =>
        {
            pending.ExpireClients(time.GetTimestamp());
            return pending.EarliestClientDeadline();
        });
        var waiting = new Dictionary<ulong, long>();
        int expired = 0;
        for (ulong id = 1; id <= 2000; id++)
        {
            long deadline = time.GetTimestamp() + random.NextInt64(TimeSpan.TicksPerSecond);
            bool isClients = random.Next(4) > 0;
            pending.Add(id, null, default, deadline, isClients);
            waiting.Add(id, isClients ? deadline : long.MaxValue);
            if (isClients)
                deadlines.Expect(deadline);
            if (random.Next(2) == 0)
                time.Advance(TimeSpan.FromTicks(random.NextInt64(5 * TimeSpan.TicksPerMillisecond)));
            ulong answered = waiting.Keys.ElementAt(random.Next(waiting.Count));
            if (random.Next(3) == 0 && pending.Remove(answered) is not null)
                waiting.Remove(answered);

            long now = time.GetTimestamp();
            foreach ((ulong one, long end) in waiting)
            {
                if (pending.Contains(one))
                {
                    Assert.True(now - TimeSpan.TicksPerMillisecond < end, $"{one} ends at {end} and waits at {now}");
                    continue;
                }
                Assert.True(end <= now, $"{one} ends at {end} and waits no more at {now}");
                waiting.Remove(one);
                expired++;
            }
        }
        Assert.True(expired > 100, "too few deadlines passed to prove anything");
    }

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
        await Task.WhenAll(writes.Select(async write =>
        {
            Task waiting = write(new CallContext { TimeLeft = TimeSpan.FromMilliseconds(100) });
            EtcdException late = await Assert.ThrowsAsync<EtcdException>(() => waiting.WaitAsync(Deadline.Limit));
            Assert.Equal(EtcdError.DeadlineExceeded.Message, late.Message);
        }));
        // A compaction is authorized with a read, which the transport cancels at the deadline.
        using var deadline = new CancellationTokenSource(TimeSpan.FromMilliseconds(100));
        Task compaction = kv.CompactAsync(new() { Revision = 1 }, new() { Cancellation = deadline.Token }).AsTask();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => compaction.WaitAsync(Deadline.Limit));
        world.Network.Heal();
        await ClusterWorld.PutAsync(world[1], "k", "after");
    }
}
