using EtcdNet.Core.Calls;
using EtcdNet.Core.Locks;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Core.Wiring;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Locks;

/// <summary>Tests a session that calls two members. Two queues on one store stand for the members.</summary>
public sealed class TakeoverTests : IAsyncLifetime
{
    private static readonly ByteString s_name = ByteString.CopyFromUtf8("q");
    private static readonly ByteString s_value = ByteString.CopyFromUtf8("value");

    private readonly ClusterWorld _world = new(1);

    private MemberServices Services => _world[1].Services;

    private KeyValue? Entry =>
        _world[1].Machine.Store.Range(new RangeRequest { Key = ByteString.CopyFromUtf8("q/2") }).Kvs.SingleOrDefault();

    public async ValueTask InitializeAsync()
    {
        await _world.StartAllAsync();
        foreach (long id in (long[])[1, 2])
            await Services.Lease.LeaseGrantAsync(new LeaseGrantRequest { ID = id, TTL = 6000 }, new CallContext());
    }

    public ValueTask DisposeAsync() => _world.DisposeAsync();

    [Fact]
    public async Task A_retry_keeps_the_position_and_only_its_own_cancellation_deletes_the_entry()
    {
        await NewQueue().AcquireAsync(s_name, 1, null, new CallContext());
        using CancellationTokenSource first = new(), second = new();
        Task abandoned = await WaitAsync(NewQueue(), s_value, first.Token);
        long created = Entry!.CreateRevision;
        Task retry = await WaitAsync(NewQueue(), null, second.Token);

        await CancelAsync(first, abandoned);
        Assert.Equal((created, s_value, 2L), (Entry?.CreateRevision, Entry?.Value, Entry?.Lease));
        await CancelAsync(second, retry);
        await Deadline.UntilAsync(() => Entry is null, "the deletion");
    }

    [Fact]
    public async Task A_call_whose_entry_was_taken_over_takes_it_back_before_it_succeeds()
    {
        QueueEntry? held = await NewQueue().AcquireAsync(s_name, 1, null, new CallContext());
        Task waiting = await WaitAsync(NewQueue(), null, CancellationToken.None);
        // This write stands for a member that takes the entry over, and whose clean-up is delayed.
        var put = new PutRequest { Key = Entry!.Key, Lease = 2 };
        long claim = (await Services.Kv.PutAsync(put, new CallContext())).Header.Revision;

        await Services.Kv.DeleteRangeAsync(new DeleteRangeRequest { Key = held!.Key }, new CallContext());
        await waiting.WaitAsync(Deadline.Limit);
        Assert.True(Entry.ModRevision > claim);
    }

    [Fact]
    public async Task A_holder_that_calls_again_writes_once_on_each_other_member()
    {
        LockQueue one = NewQueue(), other = NewQueue();
        foreach ((LockQueue queue, long version) in new[] { (one, 1L), (one, 1), (other, 2), (other, 2), (one, 2) })
        {
            Assert.NotNull(await queue.AcquireAsync(s_name, 2, s_value, new CallContext()));
            Assert.Equal(version, Entry!.Version);
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_holder_whose_call_is_cancelled_during_its_write_keeps_the_lock(bool isSameMember)
    {
        var waiters = new LocalWaiters();
        var held = new QueueEntry(s_name, 2, 7) { ModRevision = 7, IsFirst = true };
        waiters.Enter(s_name);
        if (isSameMember)
        {
            waiters.Wrote(held, replaced: 0, new CallContext());
            Assert.True(waiters.TryAcquire(held));
        }
        await waiters.BeginWriteAsync(s_name, CancellationToken.None);
        Assert.Null(waiters.Leave(s_name, isWrite: false));
        waiters.Wrote(held with { ModRevision = 9 }, replaced: 7, new CallContext());
        Assert.Null(waiters.Leave(s_name, isWrite: true));
    }

    private LockQueue NewQueue() => new(Services.Kv, Services.Watch, Services.Lease, guard: null);

    /// <summary>Starts a call of the second session, and returns it when it watches its predecessor.</summary>
    private async Task<Task> WaitAsync(LockQueue queue, ByteString? value, CancellationToken cancellation)
    {
        long watchers = _world[1].WatchHub.WatcherTotal;
        Task call = queue.AcquireAsync(s_name, 2, value, new CallContext { Cancellation = cancellation }).AsTask();
        await Deadline.UntilAsync(() => _world[1].WatchHub.WatcherTotal == watchers + 2, "the call to wait");
        return call;
    }

    private async Task CancelAsync(CancellationTokenSource cancellation, Task call)
    {
        await cancellation.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => call.WaitAsync(Deadline.Limit));
        // This write follows the clean-up into the log.
        await ClusterWorld.PutAsync(_world[1], "other", "");
    }
}
