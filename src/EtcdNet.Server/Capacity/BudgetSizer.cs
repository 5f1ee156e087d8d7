using EtcdNet.Memory;
using EtcdNet.Server.Consensus.Snapshots;
using EtcdNet.Server.Options;
using Serilog;

namespace EtcdNet.Server.Capacity;

/// <summary>
/// Keeps the memory budget at half of the heap that the stored state and the member's own buffers leave free. The other
/// half is for Raft, pools, overdrafts and garbage.
/// </summary>
internal sealed class BudgetSizer : IDisposable
{
    private const long ConfiguredBytesMin = 8 << 20;

    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(1);

    private readonly ITimer _timer;

    /// <param name="options">The heap limit, and the size that overrides it.</param>
    /// <param name="stateBytes">Returns the estimated memory of the stored state.</param>
    /// <param name="snapshots">Tells when a second state is in memory.</param>
    /// <param name="time">The clock.</param>
    public BudgetSizer(MemberOptions options, Func<long> stateBytes, IncomingSnapshots snapshots, TimeProvider time)
    {
        Budget = new MemoryBudget(Size(), time);
        _timer = time.CreateTimer(_ => Budget.Resize(Size()), null, s_interval, s_interval);
        snapshots.Beginning = () => Budget.Resize(Size());

        long Size()
        {
            long unlimited = MemoryBudget.Unlimited.Bytes;
            if (options.MemoryBudgetBytes is not 0 and var configured)
                return configured < 0 ? unlimited : Math.Clamp(configured, ConfiguredBytesMin, unlimited);
            (long heap, long state) = (MemorySizing.SoftLimitOf(options), stateBytes());
            // The size of an incoming state is unknown, and it can be much larger than that of an outdated member.
            long incoming = Math.Max(state, MemoryShares.Heap.IncomingStateMin.Of(heap));
            return SizeOf(heap, snapshots.IsInProgress ? state + incoming : state);
        }
    }

    public MemoryBudget Budget { get; }

    /// <summary>Logs a warning if the configured budget cannot protect the heap.</summary>
    public static void WarnIfTooLarge(MemberOptions options, ILogger log)
    {
        if (options.MemoryBudgetBytes <= options.HeapLimit() / 2)
            return;
        log.ForContext<BudgetSizer>().Warning(
            "--etcdnet-memory-budget-bytes is more than half of the heap limit of {HeapLimit} bytes, "
            + "so clients can exhaust the heap", options.HeapLimit());
    }

    public void Dispose() => _timer.Dispose();

    // The minimum lets clients delete keys from a member whose state exceeds the default quota.
    private static long SizeOf(long heap, long state) =>
        Math.Max(MemoryShares.Heap.BudgetMin.Of(heap), (heap - MemoryShares.Heap.FixedBytes - state) / 2);
}
