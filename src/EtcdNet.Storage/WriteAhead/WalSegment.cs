using EtcdNet.Storage.Disk;

namespace EtcdNet.Storage.WriteAhead;

/// <summary>The segment that is being appended to. It tracks the written and the synced length.</summary>
internal sealed class WalSegment : IDisposable
{
    /// <summary>
    /// How many bytes after the end of the log <c>ZeroAhead</c> fills with zeros before a sync. This takes about 2 ms
    /// on a slow disk.
    /// </summary>
    internal const int ZeroedBytes = 256 << 10;

    /// <summary>
    /// <c>ZeroAhead</c> runs only before a sync of at most this many bytes. For larger syncs, writing each block twice
    /// (zeros, then data) costs more than it saves.
    /// </summary>
    internal const int SmallBatchBytes = 48 << 10;

    private const int BlockBytes = 4 << 10;

    // The buffer is small because the page cache keeps each write as one unit, and a sync processes a dirty unit in
    // full.
    private static readonly byte[] s_zeros = new byte[32 << 10];

    private readonly IDiskFile _file;
    private readonly bool _zeroesAhead;
    private long _zeroedEnd;

    internal WalSegment(IDiskFile file, WalSegmentHeader header, long capacity, long end, uint lastCrc)
    {
        _file = file;
        _zeroesAhead = file.OverwritesInPlace;
        Header = header;
        Capacity = capacity;
        End = end;
        SyncedEnd = end;
        LastCrc = lastCrc;
    }

    internal WalSegmentHeader Header { get; }

    internal long Capacity { get; }

    /// <summary>The offset after the last written frame.</summary>
    internal long End { get; private set; }

    /// <summary>Everything before this offset is known to be on the disk.</summary>
    internal long SyncedEnd { get; private set; }

    /// <summary>The CRC of the last encoded frame, which may still be buffered.</summary>
    internal uint LastCrc { get; set; }

    /// <summary>Where the bytes from the file's previous use end, or 0 if there are none.</summary>
    internal long StaleEnd { get; set; }

    internal void Write(ReadOnlySpan<byte> frames)
    {
        if (StaleEnd > 0 && End + frames.Length >= _zeroedEnd)
            ZeroLastPage(End + frames.Length);
        _file.Write(End, frames);
        End += frames.Length;
    }

    internal void Sync(bool mayZeroAhead = true)
    {
        if (_zeroesAhead && mayZeroAhead && End > _zeroedEnd && End - SyncedEnd <= SmallBatchBytes)
            ZeroAhead();
        _file.Sync();
        SyncedEnd = End;
    }

    public void Dispose() => _file.Dispose();

    /// <summary>Returns the end of the block that contains an offset.</summary>
    internal static long EndOfBlock(long offset) => (offset + BlockBytes) & -BlockBytes;

    /// <summary>
    /// Erases the stale bytes after the log, which may hold deleted values. This is durable after the next sync.
    /// </summary>
    internal void EraseStale()
    {
        long from = Math.Max(End, _zeroedEnd);
        // The file system is never asked to change a page that holds frames.
        long aligned = Math.Min(StaleEnd, EndOfPage(from));
        WriteZeros(from, aligned);
        if (StaleEnd - aligned <= ZeroedBytes || !_file.TryZero(aligned, StaleEnd - aligned))
            WriteZeros(aligned, StaleEnd);
        StaleEnd = 0;
    }

    private static long EndOfPage(long offset) => (offset + Environment.SystemPageSize) & -Environment.SystemPageSize;

    /// <summary>
    /// Zeroes the page of a recycled file in which a write will end. The kernel would otherwise read that page from the
    /// disk first. The zeros also show recovery that no write was interrupted. They share the frames' device write.
    /// </summary>
    private void ZeroLastPage(long end)
    {
        _zeroedEnd = Math.Min(Capacity, EndOfPage(end));
        WriteZeros(Math.Max(End, end & -Environment.SystemPageSize), _zeroedEnd);
    }

    /// <summary>
    /// Writes zeros to the next preallocated blocks. The first write to such a block updates file system metadata,
    /// which the sync has to wait for. Zeroing lets one sync pay that cost for many blocks. A recycled file never
    /// gets here, because <c>ZeroLastPage</c> stays ahead of the log.
    /// </summary>
    private void ZeroAhead()
    {
        long from = (End + BlockBytes - 1) & -BlockBytes;
        _zeroedEnd = Math.Min(Capacity, (from + ZeroedBytes) & -s_zeros.Length);
        WriteZeros(from, _zeroedEnd);
    }

    private void WriteZeros(long from, long to)
    {
        while (from < to)
        {
            int count = (int)Math.Min(to - from, s_zeros.Length - (from % s_zeros.Length));
            _file.Write(from, s_zeros.AsSpan(0, count));
            from += count;
        }
    }
}
