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

    internal void Write(ReadOnlySpan<byte> frames)
    {
        _file.Write(End, frames);
        End += frames.Length;
    }

    internal void Sync()
    {
        if (_zeroesAhead && End > _zeroedEnd && End - SyncedEnd <= SmallBatchBytes)
            ZeroAhead();
        _file.Sync();
        SyncedEnd = End;
    }

    public void Dispose() => _file.Dispose();

    internal static uint NewSeed() => (uint)Random.Shared.NextInt64(1L << 32);

    /// <summary>
    /// Writes zeros to the next preallocated blocks. The first write to such a block updates file system metadata,
    /// which the sync has to wait for. Zeroing lets one sync pay that cost for many blocks.
    /// </summary>
    private void ZeroAhead()
    {
        long from = (End + BlockBytes - 1) & -BlockBytes;
        _zeroedEnd = Math.Min(Capacity, (from + ZeroedBytes) & -s_zeros.Length);
        while (from < _zeroedEnd)
        {
            int count = (int)Math.Min(_zeroedEnd - from, s_zeros.Length - (from % s_zeros.Length));
            _file.Write(from, s_zeros.AsSpan(0, count));
            from += count;
        }
    }
}
