using EtcdNet.Memory;

namespace EtcdNet.Server.Capacity;

/// <summary>
/// Keeps the memory budget at half of the heap that the stored state leaves free. The other half is for Raft, the
/// store's buffers and garbage.
/// </summary>
internal sealed class BudgetSizer : IDisposable
{
    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(1);

    private readonly ITimer _timer;

    /// <param name="heapLimit">Returns the current heap limit.</param>
    /// <param name="stateBytes">Returns the estimated memory of the stored state.</param>
    /// <param name="time">The clock.</param>
    public BudgetSizer(Func<long> heapLimit, Func<long> stateBytes, TimeProvider time)
    {
        Budget = new MemoryBudget(SizeOf(heapLimit(), stateBytes()), time);
        _timer = time.CreateTimer(_ => Budget.Resize(SizeOf(heapLimit(), stateBytes())), null, s_interval, s_interval);
    }

    public MemoryBudget Budget { get; }

    public void Dispose() => _timer.Dispose();

    // The minimum lets clients delete keys from a member whose state exceeds the default quota.
    private static long SizeOf(long heap, long state) => Math.Max(heap / 8, (heap - state) / 2);
}
