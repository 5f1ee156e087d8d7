using EtcdNet.Core.Consensus;
using EtcdNet.Memory;

namespace EtcdNet.Core.Options;

/// <summary>Fits the memory quota and the buffers for log entries to the heap limit of the process.</summary>
internal static class MemorySizing
{
    // The WAL may grow by a share of the heap between checkpoints. A restart loads all entries after the last
    // checkpoint, and small entries take several times their WAL size in memory.
    private const long ReplayBytesMin = 2L << 20;

    // Unapplied entries may take a share of the heap, but there is room for at least four of the largest requests. From
    // 1 GiB on, etcd's own limits suffice.
    private const int RequestsMin = 4;
    private const long EntryBytesMax = 1L << 30;

    // Below this heap limit, the store buffers only two pages. A snapshot install needs two stores at once.
    private const long SmallHeapBytes = 256L << 20;

    /// <summary>The heap limit for members whose host does not track it.</summary>
    public static long InitialHeapLimit { get; } = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;

    /// <summary>Returns the configured memory quota, or the default for the current heap limit.</summary>
    public static long QuotaOf(MemberOptions options)
    {
        if (options.MemoryQuotaBytes != 0)
            return options.MemoryQuotaBytes;
        long heap = options.HeapLimit();
        // The rest is for the store's buffer, log entries, connections, watchers and responses.
        long rest = Math.Max(MemoryShares.Heap.FixedBytes, MemoryShares.Heap.OutsideQuota.Of(heap));
        return heap - Math.Min(heap / 2, rest);
    }

    /// <summary>Returns the heap size that the budget and the buffers should fit in.</summary>
    public static long SoftLimitOf(MemberOptions options) => (options.SoftHeapLimit ?? options.HeapLimit)();

    /// <summary>Returns the options with the buffers reduced where necessary.</summary>
    public static MemberOptions Fit(MemberOptions options)
    {
        long heap = SoftLimitOf(options);
        long entryBytes = Math.Max(
            MemoryShares.Heap.UnappliedEntries.Of(heap), (long)RequestsMin * options.Proposals.RequestBytesMax);
        return options with
        {
            Entries = options.Entries ?? (entryBytes < EntryBytesMax ? new EntryLimits(entryBytes) : EntryLimits.None),
            Store = heap < SmallHeapBytes
                ? options.Store with { MemoryBits = options.Store.PageBits + 1 }
                : options.Store,
            CatchUpBytes = Math.Min(options.CatchUpBytes, MemoryShares.Heap.CatchUpEntries.Of(heap)),
            CheckpointAfterBytes = Math.Min(
                options.CheckpointAfterBytes, Math.Max(ReplayBytesMin, MemoryShares.Heap.ReplayedEntries.Of(heap))),
        };
    }
}
