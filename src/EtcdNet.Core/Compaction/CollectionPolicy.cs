using EtcdNet.Core.Capacity;

namespace EtcdNet.Core.Compaction;

/// <summary>The size of the store at one moment.</summary>
/// <param name="InUseBytes">Bytes of the records that have not been compacted.</param>
/// <param name="DeadBytes">Bytes that collection can reclaim.</param>
/// <param name="DeadRecords">Number of compacted records that are still in the store.</param>
/// <param name="IsDiskShort">The volume is close to its reserve.</param>
internal readonly record struct StoreUsage(long InUseBytes, long DeadBytes, long DeadRecords, bool IsDiskShort)
{
    /// <summary>The recent rate of writes, without those of collection.</summary>
    public long BytesPerSecond { get; init; }

    /// <summary>The free space on the volume above its reserve.</summary>
    public long FreeBytes { get; init; }
}

/// <summary>
/// Decides when dead records are collected and how fast. Collection scans the store from its oldest record and rewrites
/// the live records that it passes, so it trades disk writes against size: the closer the store is to a limit, the less
/// dead space is tolerated.
/// </summary>
/// <param name="deadBytesMin">Less dead space than this is never collected.</param>
/// <param name="quotaBytes">The store's quota; negative for no limit.</param>
/// <param name="memoryQuotaBytes">Returns the memory quota; negative for no limit.</param>
internal sealed class CollectionPolicy(long deadBytesMin, long quotaBytes, Func<long> memoryQuotaBytes)
{
    // The tolerated dead space is between 1/16 and 1/4 of the bytes in use.
    private const int RelaxedShare = 4;
    private const int StrictShare = 16;

    // Under sustained writes, a tolerance of 1/4 copies up to four bytes of cold data for each written byte. From this
    // rate, the tolerance is 3/4 instead, but at most a quarter of the free disk space.
    private const long BusyBytesPerSecond = 1 << 20;

    // Dead records use memory during a recovery, which has to remember the deleted keys. They may take up to 1/8 of
    // the memory quota.
    private const int DeadMemoryShare = 8;

    // Scanning 8 bytes for each written byte keeps the store below 8/7 of the bytes in use, whatever the write rate.
    private const int ScanRatioMax = 8;

    // A tolerance above 1/2 needs a ratio between 2 and 3, which must not be rounded down.
    private const int ScanRatioMin = 3;

    // Collection yields to writes only while its backlog of bytes to scan is small: at most this size or a quarter of
    // the bytes in use, whichever is larger.
    private const long BacklogBytesMin = 16L << 20;
    private const int BacklogShare = 4;

    // The most bytes that one slice (an uninterrupted run of collection) is required to scan. This limits how long the
    // slice delays queued writes.
    private const long SliceBytesMax = 16L << 20;

    private long _backlog;

    /// <summary>Writes are outpacing collection, so it must not pause for them.</summary>
    public bool IsBehind { get; private set; }

    /// <summary>
    /// The number of bytes that the next slice of collection must scan, even if that exceeds its time limit. It is 0
    /// unless writes are outpacing collection.
    /// </summary>
    public long RequiredBytes { get; private set; }

    /// <summary>Whether there is enough dead space to collect.</summary>
    public bool IsWorthwhile(in StoreUsage usage) =>
        usage.DeadBytes >= deadBytesMin && (usage.DeadBytes >= Tolerated(usage) || HasTooManyDeadRecords(usage));

    /// <summary>Accounts for the bytes that writes have appended since the last call.</summary>
    public void OnWritten(in StoreUsage usage, long bytes)
    {
        if (!IsWorthwhile(usage))
        {
            (_backlog, IsBehind, RequiredBytes) = (0, false, 0);
            return;
        }

        long tolerated = Math.Max(1, Tolerated(usage));
        long ratio = HasTooManyDeadRecords(usage) ? ScanRatioMax : 1 + (usage.InUseBytes / tolerated);
        long owed = bytes * Math.Clamp(ratio, ScanRatioMin, ScanRatioMax);
        _backlog += owed;
        IsBehind = _backlog > Math.Max(BacklogBytesMin, usage.InUseBytes / BacklogShare);
        // Scan twice what these writes require, to also reduce the backlog that built up while collection could not
        // run.
        RequiredBytes = IsBehind ? Math.Min(RequiredBytes + (2 * owed), SliceBytesMax) : 0;
    }

    /// <summary>Accounts for the bytes that a slice has scanned.</summary>
    public void OnScanned(long bytes) => (_backlog, RequiredBytes) = (Math.Max(0, _backlog - bytes), 0);

    private long Tolerated(in StoreUsage usage)
    {
        long headroom = usage.IsDiskShort ? 0 : quotaBytes < 0 ? long.MaxValue : quotaBytes - usage.InUseBytes;
        long busy = usage.BytesPerSecond < BusyBytesPerSecond ? 0 : Math.Min(3 * usage.InUseBytes, usage.FreeBytes);
        long most = Math.Max(busy, usage.InUseBytes) / RelaxedShare;
        return Math.Clamp(headroom / 2, usage.InUseBytes / StrictShare, most);
    }

    private bool HasTooManyDeadRecords(in StoreUsage usage) =>
        memoryQuotaBytes() is >= 0 and var quota
        && usage.DeadRecords * MemoryQuota.BytesPerDeadRecord > quota / DeadMemoryShare;
}
