using EtcdNet.StateMachine;
using EtcdNet.Storage.Disk;

namespace EtcdNet.Storage.WriteAhead;

/// <summary>
/// Finds the frames of one seed among the stale bytes of a recycled file, by trying every aligned offset. Unlike
/// <see cref="PartChecksums"/>, it needs little memory and time for an entire segment, but its work is limited.
/// </summary>
internal sealed class WalFrameSearch(IDiskFile file, uint seed)
{
    private const int ChunkBytes = 64 << 10;

    // The search stops after checksumming this many times the file's size. The old frames need one pass.
    private const int PassesMax = 4;

    private readonly long _length = file.Length;
    private readonly byte[] _scanned = new byte[Math.Min(file.Length, ChunkBytes) + WalFrame.HeaderBytes];
    private readonly byte[] _part = new byte[Math.Min(file.Length, ChunkBytes)];
    private readonly uint _chunkFactor = Crc32C.FactorOfZeros(ChunkBytes);

    // The CRC register of each chunk, computed once, because random bytes often look like the header of a huge frame.
    private readonly uint[] _chunks = new uint[file.Length / ChunkBytes];
    private readonly bool[] _isKnown = new bool[file.Length / ChunkBytes];

    /// <summary>
    /// Returns where the valid frames that start in a range end, or 0 if there are none. Returns the file's length if
    /// there are too many candidates to check. It skips the opening frames, which record no synced offset.
    /// </summary>
    internal long FindLastEnd(long from, long to)
    {
        long end = 0;
        long budget = PassesMax * _length;
        for (long start = from; start < to; start += ChunkBytes)
        {
            ReadOnlySpan<byte> bytes = _scanned.AsSpan(0, file.Read(start, _scanned));
            for (int i = 0; i + WalFrame.HeaderBytes < bytes.Length;
                 i = WalFrame.NextCandidate(bytes, i + PartChecksums.Step))
            {
                ReadOnlySpan<byte> frame = bytes[i..];
                long at = start + i;
                if (!WalFrame.TryReadSize(frame, _length - at, out int size)
                    || WalFrame.SyncedBefore(frame) < WalSegmentHeader.Bytes || WalFrame.SyncedBefore(frame) > at)
                    continue;
                if ((budget -= Math.Min(size, 2 * ChunkBytes)) < 0)
                    return _length;
                int loaded = Math.Min(size, frame.Length);
                if (~Update(~WalFrame.Checksum(frame[..loaded], seed), at + loaded, at + size) == WalFrame.Crc(frame))
                    end = Math.Max(end, at + size);
            }
        }

        return end;
    }

    // Updates a CRC register with a range of the file.
    private uint Update(uint register, long from, long to)
    {
        while (from < to)
        {
            int count = (int)Math.Min(to - from, ChunkBytes - (from % ChunkBytes));
            register = count < ChunkBytes
                ? Crc32C.Update(register, Read(from, count))
                : Crc32C.Multiply(register, _chunkFactor) ^ ChunkAt(from);
            from += count;
        }

        return register;
    }

    private uint ChunkAt(long offset)
    {
        long chunk = offset / ChunkBytes;
        if (!_isKnown[chunk])
            (_chunks[chunk], _isKnown[chunk]) = (Crc32C.Update(0, Read(offset, ChunkBytes)), true);
        return _chunks[chunk];
    }

    private Span<byte> Read(long offset, int count) => _part.AsSpan(0, file.Read(offset, _part.AsSpan(0, count)));
}
