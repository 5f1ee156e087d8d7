using EtcdNet.Core.Calls;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Core.Wiring;
using EtcdNet.Memory;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.V3electionpb;
using EtcdNet.Protocol.V3lockpb;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Testing;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Locks;

/// <summary>
/// Tests the cases in which locks and elections are safer than etcd's. These tests would fail against etcd.
/// </summary>
public sealed class LockQueueTests : IAsyncLifetime
{
    private readonly ClusterWorld _world = new(1);

    private MemberServices Services => _world[1].Services;

    public async ValueTask InitializeAsync() => await _world.StartAllAsync();

    public ValueTask DisposeAsync() => _world.DisposeAsync();

    [Fact]
    public async Task A_waiter_keeps_its_position_during_a_memory_shortage()
    {
        await GrantAsync(1, 2);
        // Joining reads only the holder's short key. The predecessor's long key needs a reservation.
        foreach (string key in (string[])["l/holder", "l/" + new string('x', 10_000)])
            await Services.Kv.PutAsync(new() { Key = ByteString.CopyFromUtf8(key), Lease = 1 }, new CallContext());
        var time = new ManualTimeProvider();
        var budget = new MemoryBudget(1 << 20, () => false, time);
        using var first = new MemoryReservation(budget.Internal);
        using var second = new MemoryReservation(budget.Internal);
        first.Charge(budget.Bytes);
        second.Charge(budget.Bytes);
        var call = new CallContext { Memory = new MemoryReservation(budget.Internal) };
        var request = new LockRequest { Name = ByteString.CopyFromUtf8("l"), Lease = 2 };
        Task waiting = Services.Lock.LockAsync(request, call).AsTask();
        await Deadline.UntilAsync(
            () =>
            {
                time.Advance(MemoryBudget.WaitLimit);
                return budget.CountOf(Shortage.Rejected) > 0;
            },
            "the read to be rejected");

        first.Release(first.Bytes);
        second.Release(second.Bytes);
        await RevokeAsync(1);
        await waiting.WaitAsync(Deadline.Limit);
    }

    [Fact]
    public async Task Who_loses_its_entry_hears_so_while_others_still_hold()
    {
        await GrantAsync(1, 2);
        await LockAsync("l", 1);
        Task<LockResponse> waiting = LockAsync("l", 2);
        await KeysAsync("l", 2);
        await RevokeAsync(2);
        await RefusedAsync(waiting, "mutex: session is expired");
    }

    [Fact]
    public async Task A_candidate_whose_lease_ended_never_leads()
    {
        await GrantAsync(1, 2);
        LeaderKey first = (await CampaignAsync("e", 1, "one")).Leader;
        Task<CampaignResponse> waiting = CampaignAsync("e", 2, "two");
        await KeysAsync("e", 2);
        await RevokeAsync(2);
        await Services.Election.ResignAsync(new ResignRequest { Leader = first }, new CallContext());
        await RefusedAsync(waiting, "election: not leader");
    }

    [Fact]
    public async Task A_key_of_the_same_name_is_not_the_same_entry()
    {
        await GrantAsync(1, 2);
        LockResponse held = await LockAsync("l", 1);
        Task<LockResponse> first = LockAsync("l", 2);
        await KeysAsync("l", 2);
        await Services.Lock.UnlockAsync(new UnlockRequest { Key = ByteString.CopyFromUtf8("l/2") }, new CallContext());
        Task<LockResponse> second = LockAsync("l", 2);
        await RefusedAsync(first, "mutex: session is expired");
        await KeysAsync("l", 2);
        await Services.Lock.UnlockAsync(new UnlockRequest { Key = held.Key }, new CallContext());
        Assert.Equal("l/2", (await second.WaitAsync(Deadline.Limit)).Key.ToStringUtf8());
    }

    [Fact]
    public async Task Who_is_given_up_leaves_the_entry_to_another_call_of_its_session()
    {
        await GrantAsync(1, 2, 3);
        LockResponse held = await LockAsync("l", 1);
        using var leaving = new CancellationTokenSource();
        using var last = new CancellationTokenSource();
        Task<LockResponse> given = LockAsync("l", 2, leaving.Token), again = LockAsync("l", 2, last.Token);
        await KeysAsync("l", 2);
        Task<LockResponse> behind = LockAsync("l", 3);
        await KeysAsync("l", 3);
        await leaving.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => given.WaitAsync(Deadline.Limit));
        await KeysAsync("l", 3);
        await Services.Lock.UnlockAsync(new UnlockRequest { Key = held.Key }, new CallContext());
        Assert.Equal("l/2", (await again.WaitAsync(Deadline.Limit)).Key.ToStringUtf8());
        Assert.False(behind.IsCompleted);

        // The last call to leave deletes the entry.
        await Services.Lock.UnlockAsync(new UnlockRequest { Key = ByteString.CopyFromUtf8("l/2") }, new CallContext());
        await behind.WaitAsync(Deadline.Limit);
        Task<LockResponse> alone = LockAsync("l", 2, last.Token);
        await KeysAsync("l", 2);
        await last.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => alone.WaitAsync(Deadline.Limit));
        await KeysAsync("l", 1);
    }

    [Fact]
    public async Task Who_is_given_up_hears_so_before_its_entry_is_deleted_and_who_asks_again_gets_another_one()
    {
        await GrantAsync(1, 2);
        LockResponse held = await LockAsync("l", 1);
        using var leaving = new CancellationTokenSource();
        Task<LockResponse> given = LockAsync("l", 2, leaving.Token);
        // A call that is canceled before it knows its entry would leave the entry to a later call.
        await _world.UntilAsync(() => _world[1].WatchHub.WatcherTotal > 0, "it knows its entry and waits");
        long first = CreatedAt();

        // The entry cannot be deleted while the disk is stalled.
        using var diskWorks = new ManualResetEventSlim();
        _world.DiskOf(1).BeforeChange = (_, _) => diskWorks.Wait();
        Task<LockResponse> again;
        try
        {
            await leaving.CancelAsync();
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => given.WaitAsync(Deadline.Limit));
            Assert.Equal(first, CreatedAt());
            again = LockAsync("l", 2);
        }
        finally
        {
            _world.DiskOf(1).BeforeChange = null;
            diskWorks.Set();
        }
        await _world.UntilAsync(() => CreatedAt() > first, "another entry");
        Assert.False(again.IsCompleted);
        await Services.Lock.UnlockAsync(new UnlockRequest { Key = held.Key }, new CallContext());
        Assert.Equal("l/2", (await again.WaitAsync(Deadline.Limit)).Key.ToStringUtf8());

        long CreatedAt() => _world[1].Machine.Store.Range(new RangeRequest { Key = ByteString.CopyFromUtf8("l/2") }).Kvs is [{ } entry] ? entry.CreateRevision : 0;
    }

    [Fact]
    public async Task Calls_of_one_session_that_are_given_up_while_they_join_block_nobody()
    {
        await GrantAsync(1, 2);
        using var diskWorks = new ManualResetEventSlim();
        for (int i = 0; i < 20; i++)
        {
            string name = $"l{i}";
            diskWorks.Reset();
            _world.DiskOf(1).BeforeChange = (_, _) => diskWorks.Wait();
            try
            {
                using var leaving = new CancellationTokenSource();
                Task<LockResponse>[] given = [.. Enumerable.Range(0, 3).Select(_ => LockAsync(name, 1, leaving.Token))];
                await leaving.CancelAsync();
                foreach (Task<LockResponse> call in given)
                    await Assert.ThrowsAnyAsync<OperationCanceledException>(() => call.WaitAsync(Deadline.Limit));
            }
            finally
            {
                _world.DiskOf(1).BeforeChange = null;
                diskWorks.Set();
            }
            await LockAsync(name, 2).WaitAsync(Deadline.Limit);
        }
    }

    [Fact]
    public async Task A_compaction_disturbs_neither_waiters_nor_observers()
    {
        await GrantAsync(1, 2);
        LeaderKey first = (await CampaignAsync("e", 1, "one")).Leader;
        using var left = new CancellationTokenSource();
        var observed = new FakeResponses<LeaderResponse>();
        Task observing = Services.Election.ObserveAsync(
            new LeaderRequest { Name = ByteString.CopyFromUtf8("e") }, observed, new CallContext { Cancellation = left.Token });
        Assert.Equal("one", (await observed.NextAsync()).Kv.Value.ToStringUtf8());
        Task<CampaignResponse> second = CampaignAsync("e", 2, "two");
        await KeysAsync("e", 2);
        for (int i = 0; i < 50; i++)
        {
            PutResponse put = await Services.Kv.PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8("other") }, new CallContext());
            await Services.Kv.CompactAsync(new CompactionRequest { Revision = put.Header.Revision, Physical = true }, new CallContext());
        }
        await Services.Election.ResignAsync(new ResignRequest { Leader = first }, new CallContext());
        Assert.Equal("two", (await observed.NextAsync()).Kv.Value.ToStringUtf8());
        Assert.Equal(2, (await second.WaitAsync(Deadline.Limit)).Leader.Lease);
        await left.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => observing.WaitAsync(Deadline.Limit));
    }

    [Fact]
    public async Task The_end_of_the_server_ends_those_who_wait()
    {
        await GrantAsync(1, 2);
        await LockAsync("l", 1);
        Task<LockResponse> waiting = LockAsync("l", 2);
        await KeysAsync("l", 2);
        await _world.StopAsync(1);
        EtcdException stopped = await Assert.ThrowsAsync<EtcdException>(() => waiting.WaitAsync(Deadline.Limit));
        Assert.Equal((GrpcStatus.Unavailable, EtcdError.Stopped.Message), (stopped.Code, stopped.Message));
    }

    private static async Task RefusedAsync(Task call, string text)
    {
        EtcdException refused = await Assert.ThrowsAsync<EtcdException>(() => call.WaitAsync(Deadline.Limit));
        Assert.Equal((GrpcStatus.Unknown, text), (refused.Code, refused.Message));
    }

    private async Task GrantAsync(params long[] ids)
    {
        foreach (long id in ids)
            await Services.Lease.LeaseGrantAsync(new LeaseGrantRequest { ID = id, TTL = 600 }, new CallContext());
    }

    private async Task RevokeAsync(long id) => await Services.Lease.LeaseRevokeAsync(new LeaseRevokeRequest { ID = id }, new CallContext());

    private Task<LockResponse> LockAsync(string name, long lease, CancellationToken cancellation = default) => Services.Lock.LockAsync(
        new LockRequest { Name = ByteString.CopyFromUtf8(name), Lease = lease }, new CallContext { Cancellation = cancellation }).AsTask();

    private Task<CampaignResponse> CampaignAsync(string name, long lease, string value) => Services.Election.CampaignAsync(
        new CampaignRequest { Name = ByteString.CopyFromUtf8(name), Lease = lease, Value = ByteString.CopyFromUtf8(value) }, new CallContext()).AsTask();

    private Task KeysAsync(string name, int count) => Deadline.UntilAsync(
        () => _world[1].Machine.Store.Range(new RangeRequest
        {
            Key = ByteString.CopyFromUtf8(name + "/"), RangeEnd = ByteString.CopyFromUtf8(name + "0"), CountOnly = true,
        }).Count == count,
        $"{count} keys of {name}");
}
