using EtcdNet.Storage.Disk;

namespace EtcdNet.Storage.WriteAhead;

/// <summary>The segment being written: knows how much of it is filled and how much of that is on the disk.</summary>
internal sealed class WalSegment : IDisposable
{
    /// <summary>Zeros that one sync takes along: 2 ms of a slow disk.</summary>
    internal const int ZeroedBytes = 256 << 10;

    /// <summary>Behind larger batches, writing each block twice costs more than it saves.</summary>
    internal const int SmallBatchBytes = 48 << 10;

    private const int BlockBytes = 4 << 10;

    // The page cache keeps the bytes of one write as one piece, and a sync goes through all of a piece that was changed.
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

    /// <summary>Offset behind the last written frame.</summary>
    internal long End { get; private set; }

    /// <summary>Everything before this offset is known to be on the disk.</summary>
    internal long SyncedEnd { get; private set; }

    /// <summary>CRC of the last frame, encoded or written.</summary>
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
    /// Writes zeros over the reserved blocks that come next, which read as zeros already. The first write to such a block changes the file system's records, and
    /// its sync has to wait for those too: now one sync does that for many.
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
