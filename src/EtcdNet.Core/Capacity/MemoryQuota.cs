using EtcdNet.Core.Options;
using EtcdNet.StateMachine.Mvcc;
using Serilog;

namespace EtcdNet.Core.Capacity;

/// <summary>
/// Limits the part of the state that is kept in memory: keys, the list of revisions, leases, users, roles and the v2
/// store. The values of v3 keys are on disk and do not count.
/// </summary>
/// <remarks>
/// The usage is derived from the index's pages rather than measured on the heap. A large response or a busy host
/// application therefore cannot raise an alarm, and the figure can include memory that is needed only later: a member
/// at its quota must still be able to receive a snapshot and to delete its keys.
/// </remarks>
/// <param name="footprint">Returns the current counts.</param>
/// <param name="bytes">Returns the current limit; negative for no limit.</param>
/// <param name="log">Receives the early warning.</param>
internal sealed class MemoryQuota(Func<StoreFootprint> footprint, Func<long> bytes, ILogger log)
{
    /// <summary>The temporary memory that recovery may need for each dead record in the store.</summary>
    public const int BytesPerDeadRecord = 140;

    // The pages that deleting a key will add. They are counted while the key is live, which also ensures that deleting
    // and compacting lowers the usage, although a compaction keeps the tombstones of its own revision.
    private const int BytesPerLiveKey = 64;
    private const int BytesPerLease = 600;

    private const double WarnAt = 0.7;
    private const double RearmBelow = 0.6;

    private readonly ILogger _log = log.ForContext<MemoryQuota>();
    private int _hasWarned;

    /// <summary>The limit in bytes; negative for no limit.</summary>
    public long Bytes => bytes();

    /// <summary>Returns the estimated peak memory of users and roles.</summary>
    public Func<long> AuthBytes { get; init; } = static () => 0;

    /// <summary>Returns the v2 store's part of the usage.</summary>
    public Func<long> V2Bytes { get; init; } = static () => 0;

    /// <summary>The usage without the v2 store.</summary>
    public long V3Bytes => Estimate(footprint()) + AuthBytes();

    /// <summary>The estimated peak memory for the current state.</summary>
    public long UsedBytes => V3Bytes + V2Bytes();

    /// <summary>The unused bytes of the quota; negative if it is exceeded.</summary>
    public long FreeBytes => Bytes is >= 0 and var limit ? limit - UsedBytes : long.MaxValue;

    /// <summary>The used fraction of the quota, or 0 for an unlimited quota.</summary>
    public double UsedFraction => Bytes is >= 0 and var limit ? (double)UsedBytes / limit : 0;

    private string Advice =>
        (AuthBytes() > Estimate(footprint()) ? "Delete users, roles or permissions" : "Delete keys and compact")
        + ", or restart the member with a higher memory limit";

    /// <summary>Logs a warning if the configured quota is more than the heap can hold.</summary>
    public static void WarnIfTooLarge(MemberOptions options, ILogger log)
    {
        long safe = MemorySizing.QuotaOf(options with { MemoryQuotaBytes = 0 });
        if (options.MemoryQuotaBytes <= safe)
            return;
        log.ForContext<MemoryQuota>().Warning(
            "--etcdnet-memory-quota-bytes is more than the {Safe} bytes that fit in the heap limit, so clients can "
            + "store more than the member can hold; remove the flag, or raise the memory limit", safe);
    }

    /// <summary>The reason for the alarm.</summary>
    public string DescribeExcess() => $"the member is running out of memory: {Describe()}. {Advice}";

    /// <summary>Logs one warning each time the usage approaches the limit. Thread-safe.</summary>
    public void WarnWhenNearlyFull()
    {
        double used = UsedFraction;
        if (used < RearmBelow)
            Volatile.Write(ref _hasWarned, 0);
        else if (used >= WarnAt && Interlocked.Exchange(ref _hasWarned, 1) == 0)
            _log.Warning("memory is low: {Usage:l}. At the quota, writes are rejected. {Advice:l}", Describe(), Advice);
    }

    private static long Estimate(StoreFootprint state) =>
        state.IndexBytes + state.TemporaryBytes + (state.LiveKeys * BytesPerLiveKey) + (state.Leases * BytesPerLease);

    private string Describe()
    {
        StoreFootprint state = footprint();
        return $"{state.Keys} keys, {state.Revisions} revisions and {state.Leases} leases need up to "
            + $"{Estimate(state)} bytes of a memory quota of {Bytes}"
            + (AuthBytes() is > 0 and var auth ? $", and users and roles need {auth} more" : "")
            + (V2Bytes() is > 0 and var v2 ? $", and the v2 store needs {v2} more" : "");
    }
}
