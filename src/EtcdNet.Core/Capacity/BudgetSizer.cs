using EtcdNet.Core.Consensus.Snapshots;
using EtcdNet.Core.Options;
using EtcdNet.Memory;
using Serilog;

namespace EtcdNet.Core.Capacity;

/// <summary>
/// Keeps the memory budget at half of the heap that the stored state and the member's own buffers leave free. The other
/// half is for Raft, pools, overdrafts and garbage. While the process really uses little memory, sessions may grow to
/// twice their part. A transport with larger sessions gets a permanent loan in addition.
/// </summary>
internal sealed class BudgetSizer : IDisposable
{
    private const long ConfiguredBytesMin = 8 << 20;

    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(1);

    private readonly MemberOptions _options;
    private readonly Func<long> _stateBytes;
    private readonly IncomingSnapshots _snapshots;
    private readonly ITimer _timer;

    /// <param name="options">The heap limit, and the size that overrides it.</param>
    /// <param name="stateBytes">Returns the estimated memory of the stored state.</param>
    /// <param name="snapshots">Tells when a second state is in memory.</param>
    /// <param name="requiresVerification">Returns whether clients must authenticate.</param>
    /// <param name="time">The clock.</param>
    public BudgetSizer(
        MemberOptions options, Func<long> stateBytes, IncomingSnapshots snapshots, Func<bool> requiresVerification,
        TimeProvider time)
    {
        (_options, _stateBytes, _snapshots) = (options, stateBytes, snapshots);
        Budget = new MemoryBudget(0, requiresVerification, time);
        Resize();
        _timer = time.CreateTimer(_ => Resize(), null, s_interval, s_interval);
        snapshots.Beginning = Resize;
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

    private void Resize()
    {
        long unlimited = MemoryBudget.Unlimited.Bytes;
        if (_options.MemoryBudgetBytes is not 0 and var configured)
        {
            long size = configured < 0 ? unlimited : Math.Clamp(configured, ConfiguredBytesMin, unlimited);
            Budget.Resize(size, ExtraFor(size / 2));
            return;
        }
        (long heap, long state) = (MemorySizing.SoftLimitOf(_options), _stateBytes());
        // The size of an incoming state is unknown, and it can be much larger than that of an outdated member.
        long incoming = _snapshots.IsInProgress ? Math.Max(state, MemoryShares.Heap.IncomingStateMin.Of(heap)) : 0;
        // The minimum lets clients delete keys from a member whose state exceeds the default quota.
        long min = MemoryShares.Heap.BudgetMin.Of(heap);
        long free = (heap - MemoryShares.Heap.FixedBytes - state - incoming) / 2;
        long bytes = Math.Max(min, free);

        long loanMin = ExtraFor(bytes / 2);
        // The memory of TLS is outside the heap, and with a larger loan it would not fit beside a full heap.
        long loanMax = Math.Max(loanMin, free + ExtraFor(free) - (bytes / 2));
        long borrowed = Budget.UsedBySessions - (bytes / 2);
        long? process = _options.ProcessMemory();
        long loan = process is { } used ? borrowed + MemoryShares.Heap.ProcessWithLoan.Of(heap) - used : 0;
        // With its garbage, data uses about twice its size, so the data part shrinks by half of the borrowed bytes.
        Budget.Resize(bytes, Math.Clamp(loan, loanMin, loanMax), Math.Clamp(borrowed / 2, 0, (bytes - min) / 2));
        // An incoming state is temporary, so it does not cost sessions their own half.
        long half = Math.Max(min, free + (incoming / 2)) / 2;
        if (process > heap)
            Budget.ReclaimSessions(half + ExtraFor(half));
    }

    private long ExtraFor(long sessionBytes) => (long)(sessionBytes * (_options.SessionScale - 1));
}
