using System.Collections.Concurrent;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Locks;
using EtcdNet.Memory;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Watch;

/// <summary>Tests that watches stay within the memory budget, and wait instead of failing.</summary>
public sealed class WatchMemoryTests : IDisposable
{
    private const int DataBytes = 2 << 20;
    private static readonly string s_large = new('v', 50_000);

    private readonly WatchWorld _world = new(dataBytes: DataBytes);

    public void Dispose() => _world.Dispose();

    [Fact]
    public async Task Large_events_wait_for_memory_while_small_ones_flow()
    {
        (WatchCall large, WatchCall small) = (_world.Open(), _world.Open());
        await large.CreateAsync("large");
        long past = _world.Store.Put("small", "past");
        using var first = new MemoryReservation(_world.Budget.Internal);
        using var second = new MemoryReservation(_world.Budget.Internal);
        first.Charge(DataBytes);
        second.Charge(DataBytes);
        _world.Store.Put("large", s_large);
        await Deadline.UntilAsync(() => _world.Budget.CountOf(Shortage.Waited) == 1, "the watcher to wait");
        _world.MemoryTime.Advance(2 * MemoryBudget.WaitLimit);

        await small.CreateAsync("small", set: request => (request.StartRevision, request.PrevKv) = (past, true));
        Assert.Single(await small.EventsAsync());
        _world.Store.Put("small", "live");
        Assert.Equal("past", Assert.Single(await small.EventsAsync()).PrevKv.Value.ToStringUtf8());

        first.Release(DataBytes);
        Assert.Equal(s_large.Length, Assert.Single(await large.EventsAsync()).Kv.Value.Length);
    }

    [Theory]
    [InlineData(true, 200_000, 1)]
    [InlineData(true, 400_000, 1)]
    [InlineData(false, 200_000, 1)]
    [InlineData(false, 200_000, 4)]
    public async Task A_large_previous_value_is_counted_before_it_is_read(bool isLive, int valueBytes, int keys)
    {
        string[] names = [.. Enumerable.Range(0, keys).Select(static number => $"k{number}")];
        _world.Store.Commit([.. names.Select(name => new Change(name, new string('v', valueBytes)))]);
        ConcurrentQueue<long> reserved = [];
        _world.Store.BeforeReadValue = () => reserved.Enqueue(_world.Budget.Reserved);
        Change[] deletions = [.. names.Select(static name => new Change(name, null))];
        long start = isLive ? 0 : _world.Store.Commit(deletions);
        WatchCall call = _world.Open();
        await call.CreateAsync("k", "l", request => (request.StartRevision, request.PrevKv) = (start, true));
        if (isLive)
            _world.Store.Commit(deletions);
        Assert.Equal(keys, (await call.EventsAsync()).Count(one => one.PrevKv.Value.Length == valueBytes));
        // Live events reach the budget in steps.
        Assert.InRange(reserved.Min(), valueBytes / 2, DataBytes);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(4)]
    public async Task A_large_past_event_is_counted_before_it_is_read(int keys)
    {
        string value = new('v', 200_000);
        long start = _world.Store.Commit([.. Enumerable.Range(0, keys).Select(i => new Change($"k{i}", value))]);
        ConcurrentQueue<long> reserved = [];
        _world.Store.BeforeRead = () => reserved.Enqueue(_world.Budget.Reserved);
        WatchCall call = _world.Open();
        await call.CreateAsync("k", "l", request => request.StartRevision = start);
        Assert.Equal(keys, (await call.EventsAsync()).Count(one => one.Kv.Value.Length == value.Length));
        Assert.InRange(reserved.Min(), value.Length, DataBytes);
    }

    [Fact]
    public async Task Stuck_streams_hold_a_part_of_the_budget_and_idle_caches_hold_nothing()
    {
        WatchCall[] calls = [.. Enumerable.Range(0, 40).Select(_ => _world.Open())];
        for (int i = 0; i < calls.Length; i++)
        {
            await calls[i].CreateAsync($"k{i}");
            calls[i].Responses.CloseWindow();
            for (int j = 0; j < 3; j++)
                _world.Store.Put($"k{i}", s_large);
        }
        await Deadline.UntilAsync(() => _world.Budget.CountOf(Shortage.Waited) > 0, "a stream to wait");
        Assert.InRange(_world.Hub.SlowWatcherTotal, 20, 40);
        Assert.InRange(_world.Budget.Reserved, DataBytes / 2, DataBytes / 8 * 9);
        foreach (WatchCall call in calls)
            call.Responses.OpenWindow();
        foreach (WatchCall call in calls)
        {
            for (int version = 0; version < 3;)
                Assert.All(await call.EventsAsync(), one => Assert.Equal(++version, one.Kv.Version));
        }
        _world.Store.Put("k0", s_large);
        await calls[0].EventsAsync();
        await _world.TickUntilAsync(() => _world.Budget.Reserved == 0, "the caches to be emptied");
    }

    [Fact]
    public async Task A_client_that_does_not_read_its_events_is_closed_when_others_wait()
    {
        var closed = new TaskCompletionSource();
        using MemoryAccount account = await _world.Budget.OpenAccountAsync(0, closed.SetResult, default);
        var call = new WatchCall(_world, raw: true, requireLeader: false, account);
        await call.CreateAsync("k");
        call.Responses.CloseWindow();
        _world.Store.Put("k", s_large);
        using var holder = new MemoryReservation(_world.Budget.Internal);
        using var waiter = new MemoryReservation(_world.Budget.Internal);
        holder.Charge(DataBytes / 2);
        Task waiting = waiter.WaitAsync(DataBytes / 2, default).AsTask();
        await _world.TickUntilAsync(() => closed.Task.IsCompleted, "the connection to be closed");
        call.Leave();
        await _world.TickUntilAsync(() => waiting.IsCompleted, "the memory to be free");
    }

    [Theory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public async Task A_revision_larger_than_the_budget_is_sent_within_it(bool past, bool fragment)
    {
        Change[] deletions = Fill();
        long revision = past ? _world.Store.Commit(deletions) : 0;
        WatchCall call = _world.Open();
        await call.CreateAsync("k", "l", request =>
            (request.StartRevision, request.PrevKv, request.Fragment) = (revision, true, fragment));
        if (!past)
            _world.Store.Commit(deletions);
        var events = new List<Event>();
        for (int left = fragment ? 2 : 1; left > 0; left--)
        {
            WatchResponse response = await call.NextAsync();
            Assert.Equal(left > 1, response.Fragment);
            Assert.InRange(_world.Budget.Reserved, 0, DataBytes / 2);
            events.AddRange(response.Events);
        }
        Assert.Equal(deletions.Select(static one => one.Key), events.Select(static one => one.Kv.Key.ToStringUtf8()));
        Assert.All(events, static one => Assert.Equal(s_large.Length, one.PrevKv.Value.Length));
        Assert.Equal(_world.Store.Put("k", "later"), Assert.Single(await call.EventsAsync()).Kv.ModRevision);
    }

    [Theory]
    [InlineData(2)] // the cursor that measures
    [InlineData(3)] // the cursor that sends
    public async Task A_compaction_never_truncates_an_oversized_revision(int cursor)
    {
        long revision = _world.Store.Commit(Fill());
        _world.Store.Put("other", "v");
        _world.Store.BeforeRead = () => _world.Store.Compact(_world.Store.Opened == cursor ? revision + 1 : 0);
        WatchCall call = _world.Open();
        call.Send("k", "l", request => (request.StartRevision, request.PrevKv) = (revision, true));
        Assert.True((await call.Responses.NextAsync()).Created);
        if (cursor == 2)
            Assert.Equal(revision + 1, (await call.NextAsync()).CompactRevision);
        else
            Assert.Equal(GrpcStatus.Unavailable, (await Assert.ThrowsAsync<EtcdException>(call.NextAsync)).Code);
    }

    [Fact]
    public async Task A_watcher_that_does_not_fit_is_canceled_and_the_others_continue()
    {
        WatchCall call = _world.Open();
        for (int id = 0; id < 100; id++)
        {
            await call.CreateAsync(s_large);
            call.SendCancel(id);
            Assert.True((await call.NextAsync()).Canceled);
        }
        long first = (await call.CreateAsync("first")).WatchId;
        WatchResponse last = new();
        for (int i = 0; i < 100 && !last.Canceled; i++)
            last = await call.CreateAsync(s_large);

        Assert.Contains(MemoryBudgetException.Text, last.CancelReason, StringComparison.Ordinal);
        _world.Store.Put("first", "v");
        Assert.Equal(first, (await call.NextAsync()).WatchId);
        // A stream without watchers has nothing to lose, so its client may try again.
        await Assert.ThrowsAsync<MemoryBudgetException>(() => _world.Open().CreateAsync(s_large));
        call.Leave();
        await call.Ended.WaitAsync(Deadline.Limit);
        Assert.Equal((0, 0), (_world.Budget.UsedBySessions, _world.Hub.WatcherTotal));
    }

    [Fact]
    public async Task A_campaign_that_does_not_fit_is_rejected_before_it_uses_any_service()
    {
        var call = new CallContext { Memory = new MemoryReservation(_world.Budget.Internal) };
        var queue = new LockQueue(kv: null!, _world.Service, leases: null!, guard: null);
        await Assert.ThrowsAsync<MemoryBudgetException>(
            () => queue.AcquireAsync(ByteString.Empty, 0, ByteString.CopyFrom(new byte[DataBytes]), call).AsTask());
    }

    [Fact]
    public async Task A_stream_that_waits_for_the_memory_of_its_own_queue_ends()
    {
        WatchCall call = _world.Open();
        await call.CreateAsync("queued");
        _world.Store.Put("old", s_large);
        await call.CreateAsync("old", set: static request => request.PrevKv = true);
        call.Responses.CloseWindow();
        _world.Store.Put("queued", "blocks the writer");
        _world.Store.Delete("old");
        _world.Store.Put("queued", s_large);
        Assert.Equal(0, _world.Hub.SlowWatcherTotal);
        _world.Budget.Resize(128 << 10);
        call.Responses.OpenWindow();

        await _world.TickUntilAsync(() => call.Ended.IsCompleted, "the stream to end");
        await Assert.ThrowsAsync<MemoryBudgetException>(() => call.Ended);
        await _world.TickUntilAsync(() => _world.Budget.Reserved == 0, "the memory to be free");
    }

    [Fact]
    public async Task A_stream_that_holds_events_keeps_its_turn_while_the_queue_moves()
    {
        MemoryReservation[] ahead =
            [.. Enumerable.Range(0, 10).Select(_ => new MemoryReservation(_world.Budget.Internal))];
        WatchCall call = await WaitForPreviousValueAsync(ahead);

        foreach (MemoryReservation one in ahead)
        {
            await Task.Run(() => _world.MemoryTime.Advance(MemoryBudget.WaitLimit / 2));
            one.Dispose();
        }

        Assert.Equal(400_000, Assert.Single(await call.EventsAsync()).PrevKv.Value.Length);
    }

    [Fact]
    public async Task Small_work_does_not_prolong_the_wait_of_a_blocked_stream()
    {
        using MemoryAccount other = await _world.Budget.OpenAccountAsync(0, static () => { }, default);
        using var blocker = new MemoryReservation(_world.Budget.Internal);
        WatchCall call = await WaitForPreviousValueAsync([blocker]);

        await _world.TickUntilAsync(
            () =>
            {
                using var small = new MemoryReservation(other);
                Assert.True(small.WaitAsync(1, default).AsTask().IsCompletedSuccessfully);
                return call.Ended.IsCompleted;
            },
            "the stream to end");

        await Assert.ThrowsAsync<MemoryBudgetException>(() => call.Ended);
    }

    [Fact]
    public async Task A_stalled_stream_holds_few_previous_values()
    {
        Change[] deletions = Fill();
        (WatchCall stalled, WatchCall reader) = (_world.Open(), _world.Open());
        await stalled.CreateAsync("k", "l");
        stalled.Responses.CloseWindow();
        await reader.CreateAsync("k", "l", static request => request.PrevKv = true);
        foreach (Change deletion in deletions)
        {
            _world.Store.Commit(deletion);
            Assert.Equal(s_large.Length, Assert.Single(await reader.EventsAsync()).PrevKv.Value.Length);
        }
        await reader.NothingMoreAsync();
        Assert.InRange(_world.Budget.Reserved, 0, DataBytes / 6);
    }

    [Theory]
    [InlineData(525, false)]
    [InlineData(10_000, false)]
    [InlineData(50_000, true)]
    public async Task A_previous_value_for_one_watcher_is_read_once_and_counts_while_it_is_held(int size, bool isCached)
    {
        int reads = 0;
        _world.Store.BeforeReadValue = () => reads++;
        _world.Store.Put("k", s_large[..size]);
        WatchCall call = _world.Open();
        await call.CreateAsync("k", set: static request => request.PrevKv = true);
        long room = _world.Hub.Memory.RoomToGrow;
        call.Responses.CloseWindow();
        _world.Store.Put("k", "new");
        await Deadline.UntilAsync(() => _world.Hub.Memory.RoomToGrow < room - size, "the previous value to count");
        call.Responses.OpenWindow();

        Assert.Equal(s_large[..size], Assert.Single(await call.EventsAsync()).PrevKv.Value.ToStringUtf8());
        await call.NothingMoreAsync();
        Assert.Equal((1, isCached), (reads, _world.Hub.Memory.RoomToGrow < room));
    }

    [Fact]
    public async Task Nothing_follows_the_history_that_a_cancellation_discards()
    {
        WatchCall call = _world.Open();
        await call.CreateAsync("other");
        _world.Store.Put("k", "previous");
        long past = _world.Store.Put("k", "history");
        // The writer reads the previous value after the watcher became synced, and before it sends the history.
        _world.Store.BeforeReadValue = () =>
        {
            _world.Store.BeforeReadValue = null;
            Assert.Equal(0, _world.Hub.SlowWatcherTotal);
            _world.Store.Put("k", "live");
            call.SendProgress();
            call.SendCancel(1);
            Assert.True(SpinWait.SpinUntil(() => _world.Hub.WatcherTotal == 1, Deadline.Limit));
        };
        await call.CreateAsync("k", set: request => (request.StartRevision, request.PrevKv) = (past, true));

        Assert.True((await call.NextAsync()).Canceled);
        call.SendProgress();
        Assert.Equal(past + 1, (await call.NextAsync()).Header.Revision);
    }

    /// <summary>Returns a stream that holds events and waits behind reservations that fit one at a time.</summary>
    private async Task<WatchCall> WaitForPreviousValueAsync(MemoryReservation[] ahead)
    {
        _world.Store.Put("old", new string('v', 400_000));
        WatchCall call = _world.Open();
        await call.CreateAsync("old", set: static request => request.PrevKv = true);
        foreach (MemoryReservation one in ahead)
            _ = one.WaitAsync(DataBytes, default).AsTask();
        _world.Store.Commit(new Change("old", null), new Change("other", s_large));
        await Deadline.UntilAsync(() => _world.Budget.CountOf(Shortage.Waited) == ahead.Length, "the stream to wait");
        return call;
    }

    /// <summary>Writes 3 MB, and returns the changes that delete it.</summary>
    private Change[] Fill()
    {
        Change[] deletions = [.. Enumerable.Range(0, 60).Select(static i => new Change($"k{i}", null))];
        foreach (Change deletion in deletions)
            _world.Store.Put(deletion.Key, s_large);
        return deletions;
    }
}
