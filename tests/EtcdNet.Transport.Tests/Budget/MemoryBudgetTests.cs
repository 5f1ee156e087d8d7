using EtcdNet.Memory;
using EtcdNet.Testing;

namespace EtcdNet.Transport.Tests.Budget;

/// <summary>Tests the rules of the memory budget on a manual clock. Each of its halves has 16 MiB.</summary>
public sealed class MemoryBudgetTests
{
    private const int MiB = 1 << 20;

    private readonly ManualTimeProvider _time = new();
    private readonly MemoryBudget _budget;
    private readonly Dictionary<MemoryAccount, Task> _aborted = [];
    private bool _requiresVerification;

    public MemoryBudgetTests() => _budget = new MemoryBudget(32 * MiB, () => _requiresVerification, _time);

    private long Closed => _budget.CountOf(Shortage.ClosedConnection);

    [Fact]
    public async Task Work_waits_for_room_and_then_fails()
    {
        MemoryReservation[] full = Fill();
        (Task first, Task second) = (Reserve(Open(), 8 * MiB).Done, Reserve(Open(), 8 * MiB).Done);
        Pass(4);
        full[0].Dispose();
        await first;
        Pass(1);
        await Assert.ThrowsAsync<MemoryBudgetException>(() => second);
        // The holders wait for the member and not for their clients, so they keep their connections.
        Assert.Equal((2, 1, 0), (_budget.CountOf(Shortage.Waited), _budget.CountOf(Shortage.Rejected), Closed));
    }

    [Fact]
    public void A_client_does_not_wait_behind_the_backlog_of_another()
    {
        MemoryReservation[] full = Fill();
        MemoryAccount busy = Open();
        for (int i = 0; i < 100; i++)
            Reserve(busy, MiB);
        MemoryReservation other = Reserve(Open(), MiB).Memory;
        full[0].Release(2 * MiB);
        Assert.Equal(MiB, other.Bytes);
    }

    [Fact]
    public void A_small_request_passes_many_large_ones_but_does_not_starve_them()
    {
        MemoryReservation[] full = Fill();
        MemoryReservation[] large = [.. Enumerable.Range(0, 50).Select(_ => Reserve(Open(), 4 * MiB).Memory)];
        full[0].Release(5 * MiB);
        MemoryAccount small = Open();
        int served = 0;
        while (served < 1000 && Reserve(small, 64 << 10).Memory is { Bytes: > 0 } memory)
        {
            memory.Dispose();
            served++;
        }
        Assert.InRange(served, 50, 64);
        large[0].Dispose();
        Assert.Equal(4 * MiB, large[1].Bytes);
    }

    [Fact]
    public void Oversized_work_runs_one_at_a_time_beside_small_work()
    {
        MemoryReservation first = Reserve(Open(), 99 * MiB).Memory, second = Reserve(Open(), 99 * MiB).Memory;
        Assert.Equal((99 * MiB, 0, MiB), (first.Bytes, second.Bytes, Reserve(Open(), MiB).Memory.Bytes));
        first.Dispose();
        Assert.Equal(99 * MiB, second.Bytes);
    }

    [Fact]
    public void Work_passes_a_waiter_that_a_long_job_blocks()
    {
        Reserve(_budget.Internal, 9 * MiB);
        MemoryAccount client = Open();
        MemoryReservation blocked = Reserve(client, 8 * MiB).Memory, behind = Reserve(client, MiB).Memory;
        Assert.Equal(0, behind.Bytes);
        Pass(4);
        Assert.Equal((0, MiB), (blocked.Bytes, behind.Bytes));
    }

    [Fact]
    public void Unauthenticated_work_that_holds_memory_and_needs_more_does_not_deadlock()
    {
        _requiresVerification = true;
        MemoryReservation[] all = [.. Enumerable.Range(0, 3).Select(_ => Reserve(Open(isVerified: false), MiB).Memory)];
        Array.ForEach(all, static memory => _ = memory.ReserveAsync(20 * MiB, default).AsTask());
        foreach (MemoryReservation memory in all)
        {
            Assert.Equal(21 * MiB, memory.Bytes);
            memory.Dispose();
        }
    }

    [Fact]
    public void Unauthenticated_clients_leave_room_for_users()
    {
        _requiresVerification = true;
        for (int i = 0; i < 100; i++)
            Reserve(Open(isVerified: false), MiB);
        Assert.Equal(9 * MiB, _budget.Reserved);
        MemoryReservation user = Reserve(Open(), 6 * MiB).Memory;
        user.IsPacedByClient = true;
        Pass(4);
        Assert.Equal((6 * MiB, 0), (user.Bytes, Closed));
    }

    [Fact]
    public async Task A_slow_client_loses_its_connection_only_while_others_wait()
    {
        MemoryReservation[] full = Fill();
        Array.ForEach(full, static memory => memory.IsPacedByClient = true);
        Pass(60);
        Assert.Equal(0, Closed);
        Reserve(Open(), MiB);
        for (int i = 0; i < 5; i++)
        {
            full[0].Account.AddTransferred(1000);
            full[1].Account.AddTransferred(MiB);
            Pass(0.5);
        }
        Assert.Equal(1, Closed);
        await _aborted[full[0].Account];
    }

    [Theory]
    [InlineData(10_000, true, 0)]
    [InlineData(1000, true, 1)]
    [InlineData(10_000, false, 1)]
    public async Task An_upload_that_advances_keeps_its_connection_and_the_next_one_waits(
        int bytesPerHalfSecond, bool isVerified, int closed)
    {
        _requiresVerification = true;
        MemoryReservation upload = Reserve(Open(isVerified), 30 * MiB).Memory;
        upload.IsPacedByClient = true;
        using var next = new MemoryReservation(Open()) { UnreadBytes = 64 << 10 };
        Task waiting = next.ReserveAsync(30 * MiB, default).AsTask();

        for (int i = 0; i < 60 && Closed == 0; i++)
        {
            upload.AddReceived(bytesPerHalfSecond);
            upload.Account.AddTransferred(bytesPerHalfSecond);
            Pass(0.5);
        }
        upload.Dispose();

        Assert.Equal(closed, Closed);
        await waiting;
    }

    [Fact]
    public async Task Overfilled_buffers_close_the_largest_holder_at_once()
    {
        (MemoryAccount small, MemoryAccount large) = (Open(), Open());
        small.AddBuffered(2 * MiB);
        for (int i = 0; i < 30; i++)
            large.AddBuffered(MiB);
        Assert.Equal(1, Closed);
        await _aborted[large];
        large.Dispose();
        large.AddBuffered(-MiB);
        Assert.Equal(2 * MiB, _budget.Buffered);
    }

    [Fact]
    public async Task Work_that_holds_memory_and_needs_more_does_not_deadlock()
    {
        MemoryReservation[] all = [.. Enumerable.Range(0, 16).Select(_ => Reserve(Open(), MiB).Memory)];
        Task[] growing = [.. all.Select(static async memory =>
        {
            using (memory)
                await memory.ReserveAsync(7 * MiB, default);
        })];
        await Assert.ThrowsAsync<MemoryBudgetException>(
            () => Task.WhenAll(growing).WaitAsync(TimeSpan.FromSeconds(30)));
        Assert.All(growing[..4], static task => Assert.True(task.IsCompletedSuccessfully));
    }

    [Fact]
    public void A_client_with_many_calls_leaves_room_for_others_and_for_its_own_renewals()
    {
        MemoryAccount greedy = Open();
        int calls = Enumerable.Range(0, 10_000).Count(_ => greedy.TryAddSession(8 << 10));
        Assert.InRange(calls, 1500, 1700);
        Assert.True(Open().TryAddSession(MiB));
        Assert.Equal(4, Enumerable.Range(0, 100).Count(_ => greedy.TryAddEssentialSession(8 << 10)));
    }

    [Fact]
    public async Task A_new_connection_replaces_idle_ones_and_never_the_established_users()
    {
        MemoryAccount[] open = [.. Enumerable.Range(0, 7).Select(_ => Open(bytes: 2 * MiB))];
        foreach (MemoryAccount account in open.Where(account => account != open[2]))
            Assert.True(account.TryAddSession(1000));
        Task<MemoryAccount> next = _budget.OpenAccountAsync(2 * MiB, static () => { }, default).AsTask();
        Pass(1);
        Assert.Equal(0, Closed);
        Pass(10);
        Assert.Equal(1, Closed);
        await _aborted[open[2]];
        open[2].Dispose();
        await next.InTimeAsync();
    }

    [Theory]
    [InlineData(32)]
    [InlineData(16)]
    public async Task Connections_with_watchers_stay_while_new_ones_take_turns(int laterMebibytes)
    {
        MemoryAccount[] watching = [.. Enumerable.Range(0, 14).Select(_ => Open(bytes: MiB))];
        Assert.All(watching, static account => Assert.True(account.TryPin() && account.TryAddSession(1000)));
        _budget.Resize(laterMebibytes * MiB);
        MemoryAccount newcomer = Open(bytes: MiB);
        Assert.False(newcomer.TryPin());
        Assert.True(newcomer.TryAddSession(1000));
        Assert.True(watching[0].TryPin());

        Task<MemoryAccount> next = _budget.OpenAccountAsync(2 * MiB, static () => { }, default).AsTask();
        Pass(10);

        Assert.Equal(1, Closed);
        await _aborted[newcomer];
        newcomer.Dispose();
        await next.InTimeAsync();
    }

    [Fact]
    public void Clients_that_watch_can_still_make_calls_when_the_loan_has_ended()
    {
        _budget.Resize(32 * MiB, loanBytes: 16 * MiB);
        MemoryAccount client = Open();
        Assert.True(client.TryPin() && client.TryAddWatch(20 * MiB));

        _budget.Resize(32 * MiB);

        Assert.Equal((false, true), (client.TryAddWatch(MiB), client.TryAddSession(MiB)));
        Assert.False(client.TryAddSession(MiB));
    }

    [Fact]
    public void A_waiting_connection_closes_only_as_many_others_as_it_needs()
    {
        Assert.True(Open(bytes: 14 * MiB).TryPin());
        for (int i = 0; i < 4; i++)
            Assert.True(Open(bytes: MiB / 2).TryAddEssentialSession(1000));
        _ = _budget.OpenAccountAsync(MiB / 2, static () => { }, default).AsTask();
        Pass(10);
        Assert.Equal(2, Closed);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Work_pins_the_connection_of_a_user_until_it_ends(bool isVerified)
    {
        _requiresVerification = true;
        var work = new MemoryReservation(Open(isVerified, 7 * MiB));
        MemoryAccount next = Open(bytes: MiB);
        _budget.Resize(16 * MiB);
        work.PinConnection();
        work.PinConnection();
        Assert.Equal(!isVerified, next.TryPin());

        work.Dispose();
        work.PinConnection();

        Assert.True(next.TryPin());
    }

    [Fact]
    public void A_watch_that_ends_makes_room_for_another()
    {
        MemoryAccount first = Open(bytes: 14 * MiB);
        Assert.True(first.TryPin());
        MemoryAccount second = Open(bytes: MiB);
        Assert.False(second.TryPin());
        first.Unpin();
        Assert.True(second.TryPin());
        second.Dispose();
        second.Unpin();
        Assert.True(first.TryPin());
    }

    [Fact]
    public async Task A_process_that_lacks_memory_closes_the_newest_connections_that_have_borrowed_it()
    {
        _budget.Resize(32 * MiB, loanBytes: 16 * MiB);
        MemoryAccount[] open = [.. Enumerable.Range(0, 10).Select(_ => Open(bytes: 2 * MiB))];
        Assert.All(open, static account => Assert.True(account.TryPin()));
        _budget.Resize(32 * MiB);
        Pass(10);
        Assert.Equal(0, Closed);

        _budget.ReclaimSessions(_budget.SessionBytes);
        _budget.ReclaimSessions(_budget.SessionBytes);

        Assert.Equal(1, Closed);
        await _aborted[open[^1]];
    }

    [Fact]
    public async Task A_process_that_lacks_memory_closes_pinned_connections_last()
    {
        (MemoryAccount older, MemoryAccount pinned) = (Open(bytes: 4 * MiB), Open(bytes: 4 * MiB));
        Assert.True(older.TryAddSession(1000) && pinned.TryAddSession(1000) && pinned.TryPin());

        _budget.ReclaimSessions(4 * MiB);

        Assert.Equal(1, Closed);
        await _aborted[older].WaitAsync(TimeSpan.FromSeconds(30));
    }

    [Fact]
    public void A_flood_of_unauthenticated_connections_does_not_close_those_of_users()
    {
        _requiresVerification = true;
        Open(bytes: 7 * MiB);
        Pass(10);
        Open(isVerified: false, 7 * MiB);
        Task next = _budget.OpenAccountAsync(MiB, static () => { }, default).AsTask();
        Pass(1);
        Assert.Equal((0, false), (Closed, next.IsCompleted));
        Pass(5);
        Assert.Equal(1, Closed);
    }

    [Fact]
    public void The_array_pool_retains_only_the_newest_arrays_that_fit()
    {
        var pool = new BoundedArrayPool(static () => 2 * MiB);
        byte[][] burst = [.. Enumerable.Range(0, 5).Select(_ => pool.Rent(1_000_000))];
        Array.ForEach(burst, array => pool.Return(array));
        Assert.Equal([4, 3, -1], Enumerable.Range(0, 3).Select(_ => Array.IndexOf(burst, pool.Rent(MiB))).ToArray());
    }

    [Fact]
    public void An_array_is_pooled_only_once_if_its_replacement_cannot_be_allocated()
    {
        var pool = new BoundedArrayPool(static () => 4 * MiB);
        byte[] array = pool.Rent(MiB), original = array;
        Assert.Throws<OutOfMemoryException>(() => pool.Replace(ref array, int.MaxValue));
        pool.Return(array);
        Assert.Same(original, pool.Rent(MiB));
        Assert.NotSame(original, pool.Rent(MiB));
    }

    [Fact]
    public void Random_work_stays_within_the_budget_and_leaves_nothing_behind()
    {
        var random = new Random(TestSeed.Next());
        _requiresVerification = true;
        MemoryAccount[] accounts = [.. Enumerable.Range(0, 8).Select(i => Open(isVerified: i % 2 == 0))];
        MemoryReservation[] work = [.. Enumerable.Range(0, 40).Select(i => new MemoryReservation(accounts[i % 8]))];
        for (int step = 0; step < 5000; step++)
        {
            int i = random.Next(work.Length), bytes = random.Next(1 << random.Next(26));
            Action[] steps =
            [
                () => _ = work[i].ReserveAsync(bytes, default).AsTask(),
                () => work[i].TryReserveSpare(bytes),
                () => work[i].Release(bytes),
                () => work[i].IsPacedByClient = bytes % 2 == 0,
                () => work[i].ArrivingBytes = bytes,
                () => Pass(0.1),
                () =>
                {
                    work[i].Dispose();
                    work[i] = new MemoryReservation(work[i].Account);
                },
            ];
            steps[random.Next(steps.Length)]();
            Assert.Equal(work.Sum(static memory => Math.Min(memory.Bytes, 9 * MiB)), _budget.Reserved);
            Assert.InRange(_budget.Reserved, 0, _budget.DataBytes);
            Assert.InRange(_budget.Arriving, 0, _budget.Reserved);
        }
        Array.ForEach(work, static memory => memory.Dispose());
        Array.ForEach(accounts, static account => account.Dispose());
        Pass(1);
        Assert.Equal((0, 0, 0), (_budget.Reserved, _budget.UsedBySessions, _time.ActiveTimers));
    }

    private static (MemoryReservation Memory, Task Done) Reserve(MemoryAccount account, long bytes)
    {
        var memory = new MemoryReservation(account);
        return (memory, memory.ReserveAsync(bytes, default).AsTask());
    }

    private MemoryReservation[] Fill() => [Reserve(Open(), 8 * MiB).Memory, Reserve(Open(), 8 * MiB).Memory];

    private MemoryAccount Open(bool isVerified = true, long bytes = 1000)
    {
        var aborted = new TaskCompletionSource<bool>();
        Task<MemoryAccount> opening = _budget.OpenAccountAsync(bytes, () => aborted.SetResult(true), default).AsTask();
        Assert.True(opening.IsCompleted);
        opening.Result.IsVerified = isVerified;
        _aborted[opening.Result] = aborted.Task.InTimeAsync();
        return opening.Result;
    }

    private void Pass(double seconds)
    {
        for (int tick = 0; tick < TimeSpan.FromSeconds(seconds) / MemoryBudget.TickInterval; tick++)
            _time.Advance(MemoryBudget.TickInterval);
    }
}
