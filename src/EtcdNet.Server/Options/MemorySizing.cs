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

    /// <summary>Returns the options with the memory quota resolved and the buffers reduced where necessary.</summary>
    public static MemberOptions Fit(MemberOptions options)
    {
        long heap = options.HeapLimitBytes;
        long reserve = Math.Min(heap / 2, Math.Max(ReserveBytesMin, heap / ReserveShare));
        return options with
        {
            MemoryQuotaBytes = options.MemoryQuotaBytes == 0 ? heap - reserve : options.MemoryQuotaBytes,
            CatchUpBytes = Math.Min(options.CatchUpBytes, heap / CatchUpShare),
            CheckpointAfterBytes = Math.Min(options.CheckpointAfterBytes, Math.Max(ReplayBytesMin, heap / ReplayShare)),
        };
    }
}
