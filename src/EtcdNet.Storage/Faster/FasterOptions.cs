namespace EtcdNet.Storage.Faster;

/// <summary>
/// Settings of the revision store. The page and segment sizes are fixed when a store is created, and are recorded in
/// its manifests.
/// </summary>
public sealed record FasterOptions
{
    /// <summary>
    /// log2 of the page size. The default is 22 (4 MiB). The minimum is 21 (2 MiB), because large records are split
    /// into parts of 1 MiB, and a part must fit in a page with its headers. With 2 MiB pages, values of 1.5 MB leave a
    /// quarter of each page empty.
    /// </summary>
    public int PageBits { get; init; } = 22;

    /// <summary>
    /// log2 of the memory for the newest records. The default is only 16 MiB, because the page cache serves older
    /// records almost as fast. It must be at least <see cref="PageBits"/> + 1.
    /// </summary>
    public int MemoryBits { get; init; } = 24;

    /// <summary>
    /// log2 of the file size. The default is 64 MiB. Space is freed by page, or by file if the file system does not
    /// support holes.
    /// </summary>
    public int SegmentBits { get; init; } = 26;

    /// <summary>
    /// The store size from which page summaries are written, and used at startup instead of reading the pages. The
    /// default is 256 MiB, because a smaller store is verified quickly.
    /// </summary>
    public long SummarizedBytesMin { get; init; } = 256L << 20;

    /// <summary>
    /// The number of new records from which a checkpoint saves the key index. A restart indexes the default number in
    /// about two seconds.
    /// </summary>
    public long RecordsPerSavedIndex { get; init; } = 2_000_000;

    /// <summary>
    /// The disk space to keep free for unflushed records, and for the files that are written before a checkpoint
    /// releases space.
    /// </summary>
    public long ReserveBytes => (1L << Math.Max(MemoryBits, PageBits + 2)) + (3L << SegmentBits);

    /// <summary>Whether recovery may use page summaries. It does not affect whether they are written.</summary>
    internal bool ReadsSummaries { get; init; } = true;

    /// <summary>Whether recovery may use a saved key index.</summary>
    internal bool ReadsIndex { get; init; } = true;

    /// <summary>Returns settings with which recovery verifies the entire store, whatever its size.</summary>
    public FasterOptions WithFullVerification() => this with { ReadsSummaries = false, ReadsIndex = false };

    internal void Validate()
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(PageBits, 21);
        ArgumentOutOfRangeException.ThrowIfLessThan(MemoryBits, PageBits + 1);
        ArgumentOutOfRangeException.ThrowIfLessThan(SegmentBits, PageBits);
    }
}
