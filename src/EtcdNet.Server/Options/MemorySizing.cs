using EtcdNet.Server.Consensus;

namespace EtcdNet.Server.Options;

/// <summary>Fits the memory quota and the buffers for log entries to the heap limit of the process.</summary>
internal static class MemorySizing
{
    // The part of the heap that the default memory quota leaves for the store's buffer, log entries, connections,
    // watchers and responses: 1/4 of the heap or 48 MiB, whichever is more, but at most half.
    private const long ReserveBytesMin = 48L << 20;
    private const int ReserveShare = 4;

    // Entries that are kept for lagging followers may take 1/16 of the heap.
    private const int CatchUpShare = 16;

    // The WAL may grow by 1/32 of the heap between checkpoints. A restart loads all entries after the last checkpoint,
    // and small entries take several times their WAL size in memory.
    private const int ReplayShare = 32;
    private const long ReplayBytesMin = 2L << 20;

    // Unapplied entries may take 1/6 of the heap, but there is room for at least four of the largest requests. From
    // 1 GiB on, etcd's own limits suffice.
    private const int EntryShare = 6;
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
        return heap - Math.Min(heap / 2, Math.Max(ReserveBytesMin, heap / ReserveShare));
    }

    /// <summary>Returns the heap size that the budget and the buffers should fit in.</summary>
    public static long SoftLimitOf(MemberOptions options) => (options.SoftHeapLimit ?? options.HeapLimit)();

    /// <summary>Returns the options with the buffers reduced where necessary.</summary>
    public static MemberOptions Fit(MemberOptions options)
    {
        long heap = SoftLimitOf(options);
        long entryBytes = Math.Max(heap / EntryShare, (long)RequestsMin * options.Proposals.RequestBytesMax);
        return options with
        {
            Entries = options.Entries ?? (entryBytes < EntryBytesMax ? new EntryLimits(entryBytes) : EntryLimits.None),
            Store = heap < SmallHeapBytes
                ? options.Store with { MemoryBits = options.Store.PageBits + 1 }
                : options.Store,
            CatchUpBytes = Math.Min(options.CatchUpBytes, heap / CatchUpShare),
            CheckpointAfterBytes = Math.Min(options.CheckpointAfterBytes, Math.Max(ReplayBytesMin, heap / ReplayShare)),
        };
    }
}
