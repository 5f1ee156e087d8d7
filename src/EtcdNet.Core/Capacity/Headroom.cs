using EtcdNet.Storage.Disk;

namespace EtcdNet.Core.Capacity;

/// <summary>
/// Decides whether a member has enough free space for the NOSPACE alarm to be cleared. The thresholds are stricter than
/// those that raise the alarm, so that the next few writes do not raise it again. Thread-safe.
/// </summary>
internal sealed class Headroom(StoreQuota store, MemoryQuota memory, DiskSpaceGuard disk)
{
    private const int QuotaPercentMax = 90;

    /// <summary>Describes the limit that this member is too close to; empty if it has enough room.</summary>
    public string DescribeShortage()
    {
        try
        {
            return DescribeQuota(store.UsedFraction(0), "--quota-backend-bytes")
                ?? DescribeQuota(memory.UsedFraction, "--etcdnet-memory-quota-bytes")
                ?? DescribeDisk()
                ?? "";
        }
        catch (IOException error)
        {
            return $"its free disk space cannot be read: {error.Message}";
        }
    }

    private static string? DescribeQuota(double used, string flag) => used * 100 > QuotaPercentMax
        ? $"it uses {Math.Ceiling(used * 100):0}% of {flag}, and at most {QuotaPercentMax}% is allowed"
        : null;

    // Below 1.5 times its reserve, a member is still reclaiming disk space at full speed.
    private string? DescribeDisk()
    {
        foreach (DiskReserve reserve in disk.CurrentReserves())
        {
            (long free, long needed) = (disk.FreeBytes(reserve), reserve.Bytes + (reserve.Bytes / 2));
            if (free < needed)
                return $"{reserve.Directory} has {free} bytes free and needs {needed}";
        }
        return disk.FindShortage(0)?.ToString()
            ?? (disk.FindLowWalSpace() is { } low ? $"{low.Directory} is low on free space or inodes" : null);
    }
}
