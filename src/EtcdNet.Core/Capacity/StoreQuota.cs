namespace EtcdNet.Core.Capacity;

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

    // Records are padded to a multiple of 8 bytes. These 8 bytes per record do not count toward the quota, because very
    // small key-value pairs would otherwise use more of it than in etcd.
    private const int AlignmentBytes = 8;

    /// <summary>The limit in bytes; negative for no limit.</summary>
    public long Bytes { get; } = Effective(configuredBytes);

    /// <summary>Resolves the flag's value to the limit in bytes; negative for no limit.</summary>
    public static long Effective(long configuredBytes) => configuredBytes == 0 ? DefaultBytes : configuredBytes;

    /// <summary>The used fraction of the quota after a write of this size, or 0 for an unlimited quota.</summary>
    public double UsedFraction(long cost)
    {
        long used = machine.Backend.SizeInUseInBytes - (machine.Store.RecordCount * AlignmentBytes);
        return Bytes < 0 ? 0 : (double)(used + cost) / Bytes;
    }

    /// <summary>The reason for the alarm.</summary>
    public string DescribeExcess() => $"the store takes {machine.Backend.SizeInUseInBytes} bytes of a quota of {Bytes}";
}
