namespace EtcdNet.Server.Capacity;

/// <summary>
/// Applies <c>--quota-backend-bytes</c> to the records in use. Compacted records do not count: etcd reuses their pages,
/// and here they are collected in the background. Thread-safe.
/// </summary>
/// <param name="machine">The state whose size is limited.</param>
/// <param name="configuredBytes">The flag's value: 0 selects the default, and a negative value means no limit.</param>
internal sealed class StoreQuota(StateMachine.StateMachine machine, long configuredBytes)
{
    /// <summary>The quota when none is configured.</summary>
    public const long DefaultBytes = 2L << 30;

    /// <summary>
    /// Records are released some time after their compaction was acknowledged. Until then a quota is 1/8 larger.
    /// </summary>
    public const int PendingCompactionShare = 8;

    // Records are aligned to 8 bytes. If that counted, very small pairs would use more of the quota than in etcd.
    private const int AlignmentBytes = 8;

    /// <summary>The limit in bytes; negative for no limit.</summary>
    public long Bytes { get; } = Effective(configuredBytes);

    /// <summary>The used fraction of the quota; 0 if there is no limit.</summary>
    public double UsedFraction => Bytes < 0 ? 0 : (double)machine.Backend.SizeInUseInBytes / Bytes;

    /// <summary>Resolves the flag's value to the limit in bytes; negative for no limit.</summary>
    public static long Effective(long configuredBytes) => configuredBytes == 0 ? DefaultBytes : configuredBytes;

    /// <summary>Explains why a write of this size does not fit, or returns null if it fits.</summary>
    public string? FindExcess(long cost)
    {
        if (Bytes < 0 || machine.Backend.SizeInUseInBytes + cost <= Bytes)
            return null;
        // Read before the size, so that a compaction that finishes in between cannot cause a rejection.
        bool isCompacting = machine.Compactor.IsPending;
        long inUse = machine.Backend.SizeInUseInBytes;
        long excess = inUse - (machine.Store.Footprint.Revisions * AlignmentBytes) + cost - Bytes;
        return excess > (isCompacting ? Bytes / PendingCompactionShare : 0)
            ? $"the store takes {inUse} bytes of a quota of {Bytes}"
            : null;
    }
}
