using EtcdNet.Core.Capacity;
using EtcdNet.Core.Consensus.Snapshots;
using EtcdNet.Core.Tests.Damage;
using EtcdNet.Memory;
using EtcdNet.Testing;

namespace EtcdNet.Core.Tests.Capacity;

/// <summary>Tests the loan to sessions. In a 256 MiB container, each half of the budget has 36 MiB.</summary>
public sealed class BudgetSizerTests
{
    private const long MiB = 1 << 20;

    private readonly ManualTimeProvider _time = new();
    private long? _process;

    [Theory]
    [InlineData(30, 0, 72)]
    [InlineData(100, 0, 44)]
    [InlineData(150, 0, 36)]
    [InlineData(null, 0, 36)]
    [InlineData(30, 48, 48)]
    [InlineData(30, 144, 12)]
    public void Sessions_may_borrow_memory_that_is_really_unused(int? process, long state, long sessions)
    {
        _process = process * MiB;
        using BudgetSizer sizer = Start(state);
        Assert.Equal(sessions * MiB, sizer.Budget.SessionBytes);
    }

    [Theory]
    [InlineData(30, 0, 0, 108)]
    [InlineData(150, 0, 0, 54)]
    [InlineData(30, 144, 0, 18)]
    [InlineData(30, 0, 16, 12)]
    public void Larger_sessions_get_a_larger_part(long process, long state, long configured, long sessions)
    {
        using var sizer = new BudgetSizer(
            MemberYard.Options with
            {
                HeapLimit = static () => 192 * MiB,
                ProcessMemory = () => process * MiB,
                MemoryBudgetBytes = configured * MiB,
                SessionScale = 1.5,
            },
            () => state * MiB, new IncomingSnapshots(), () => false, _time);
        Assert.Equal(sessions * MiB, sizer.Budget.SessionBytes);
    }

    [Fact]
    public async Task Borrowers_reduce_the_data_part_and_are_closed_only_under_real_pressure()
    {
        _process = 30 * MiB;
        using BudgetSizer sizer = Start(stateMebibytes: 0);
        MemoryBudget budget = sizer.Budget;
        using MemoryAccount account = await budget.OpenAccountAsync(60 * MiB, static () => { }, default);

        foreach ((long process, long sessions, long closed) in new[] { (90, 72, 0), (190, 36, 0), (195, 36, 1) })
        {
            _process = process * MiB;
            _time.Advance(TimeSpan.FromSeconds(1));
            Assert.Equal(
                (24 * MiB, sessions * MiB, closed),
                (budget.DataBytes, budget.SessionBytes, budget.CountOf(Shortage.ClosedConnection)));
        }
    }

    [Fact]
    public void The_shares_fit_in_the_smallest_container()
    {
        const long Heap = 96 * MiB, StoreAndWal = 25 * MiB;
        using var sizer = new BudgetSizer(
            MemberYard.Options with { HeapLimit = static () => Heap, ProcessMemory = static () => 0 },
            static () => 0, new IncomingSnapshots(), () => false, _time);
        Share[] outsideBudget =
        [
            MemoryShares.Heap.UnappliedEntries, MemoryShares.Heap.CatchUpEntries, MemoryShares.Heap.PooledArrays,
            MemoryShares.Heap.PooledBlocks, MemoryShares.Heap.V2Store, MemoryShares.Heap.V2History,
        ];
        (long data, long sessions) = (sizer.Budget.DataBytes, sizer.Budget.SessionBytes);
        long overdraft = MemoryShares.Data.Waiters.Of(data) + MemoryShares.Data.OverdraftStep.Of(data);

        Assert.InRange(
            StoreAndWal + outsideBudget.Sum(static share => share.Of(Heap)) + data + overdraft + sessions, 0, Heap);
        // A watch stream holds its events while it waits for the largest reservation.
        Assert.InRange(MemoryShares.Data.LiveEvents.Of(data) + MemoryShares.Data.Reservation.Of(data), 0, data);
    }

    private BudgetSizer Start(long stateMebibytes) => new(
        MemberYard.Options with { HeapLimit = static () => 192 * MiB, ProcessMemory = () => _process },
        () => stateMebibytes * MiB, new IncomingSnapshots(), () => false, _time);
}
