using EtcdNet.Memory;
using EtcdNet.Storage.Disk;

namespace EtcdNet.Storage.WriteAhead;

/// <summary>A sliding read buffer over one segment file. It keeps memory use low for a WAL of any size.</summary>
internal sealed class WalSegmentWindow : IDisposable
{
    private const int WindowBytes = 1 << 20;
    private byte[] _buffer = BoundedArrayPool.Instance.Rent(WindowBytes);
    private IDiskFile _file = null!;
    private long _capacity;
    private long _dataEnd;
    private long _start;
    private int _filled;

    /// <summary>Starts to read a file.</summary>
    /// <param name="file">The file.</param>
    /// <param name="capacity">Its length.</param>
    /// <param name="dataEnd">Where only zeros follow. They are read on request, but not searched.</param>
    internal void Attach(IDiskFile file, long capacity, long dataEnd = long.MaxValue)
    {
        (_file, _capacity, _dataEnd) = (file, capacity, dataEnd);
        (_start, _filled) = (0, 0);
    }

    public void Dispose() => BoundedArrayPool.Instance.Return(_buffer);

    /// <summary>
    /// Returns the frame at an offset without verifying its CRC, or an empty span if no frame can start there.
    /// </summary>
    internal ReadOnlySpan<byte> ReadFrame(long offset)
    {
        ReadOnlySpan<byte> header = Load(offset, WalFrame.HeaderBytes);
        return WalFrame.TryReadSize(header, _capacity - offset, out int frameBytes) ? Load(offset, frameBytes) : default;
    }

    /// <summary>
    /// Scans the data after an invalid frame for evidence that the frame had been synced. Each frame records how far
    /// the segment was synced when it was written. Returns the highest such offset in a later valid frame, or 0 if none
    /// lies past <paramref name="offset"/>. Also reports where the nonzero data ends. Data from
    /// <paramref name="limit"/> on is ignored.
    /// </summary>
    internal long FindSyncedAfter(long offset, uint seed, out long garbageEnd, long limit = long.MaxValue)
    {
        garbageEnd = FindGarbageEnd(offset, Math.Min(limit, _capacity));
        PartChecksums checksums = ChecksumsOf(offset, garbageEnd);
        long synced = 0;
        for (long at = offset + PartChecksums.Step; at < garbageEnd; at += PartChecksums.Step)
        {
            ReadOnlySpan<byte> beginning = Load(at, WalFrame.BytesMin);
            // A frame matters only if it raises the synced offset, and a valid frame never records a synced offset past
            // its own position. Checking both first avoids most checksums.
            if (beginning.IsEmpty || WalFrame.SyncedBefore(beginning) <= Math.Max(offset, synced) || WalFrame.SyncedBefore(beginning) > at)
                continue;
            if (WalFrame.TryReadSize(beginning, _capacity - at, out int bytes) && WalFrame.IsValid(beginning, bytes, checksums, at - offset, seed))
                synced = WalFrame.SyncedBefore(beginning);
        }

        return synced;
    }

    /// <summary>Returns where the nonzero data in a range ends.</summary>
    internal long FindGarbageEnd(long offset, long limit)
    {
        long end = offset;
        limit = Math.Min(limit, _dataEnd);
        for (ReadOnlySpan<byte> bytes = LoadSome(offset, limit); !bytes.IsEmpty; bytes = LoadSome(offset, limit))
        {
            int last = bytes.LastIndexOfAnyExcept((byte)0);
            if (last >= 0)
                end = offset + last + 1;
            offset += bytes.Length;
        }

        return end;
    }

    private PartChecksums ChecksumsOf(long offset, long end)
    {
        var checksums = new PartChecksums();
        for (ReadOnlySpan<byte> bytes = LoadSome(offset, end); !bytes.IsEmpty; bytes = LoadSome(offset, end))
        {
            checksums.Append(bytes);
            offset += bytes.Length;
        }

        return checksums;
    }

    private ReadOnlySpan<byte> LoadSome(long offset, long end) => Load(offset, (int)Math.Clamp(end - offset, 0, WindowBytes));

    /// <summary>
    /// Returns exactly the requested bytes, valid until the next call, or an empty span if the file is too short.
    /// </summary>
    internal ReadOnlySpan<byte> Load(long offset, int bytes)
    {
        if (offset < _start || offset + bytes > _start + _filled)
        {
            if (offset + bytes > _capacity)
                return default;
            if (bytes > _buffer.Length)
                BoundedArrayPool.Instance.Replace(ref _buffer, bytes);

            _start = offset;
            _filled = _file.Read(offset, _buffer.AsSpan(0, (int)Math.Clamp(_dataEnd - offset, bytes, _buffer.Length)));
            if (_filled < bytes)
                return default;
        }

        return _buffer.AsSpan((int)(offset - _start), bytes);
    }
}
