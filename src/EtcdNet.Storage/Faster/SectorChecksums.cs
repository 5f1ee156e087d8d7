using System.Collections.Concurrent;
using EtcdNet.StateMachine;

namespace EtcdNet.Storage.Faster;

/// <summary>
/// CRC-32C of every sector that was written to the store's files or read back at a start, in memory: 4 bytes for 4 KiB. FASTER
/// believes the lengths and links that it reads, and a scan passes over zeros as over unused room; so it gets to see only
/// sectors that are what was written, and zeros in the place of all others. Any thread.
/// </summary>
internal sealed class SectorChecksums(int segmentBits, int sectorBytes)
{
    private readonly ConcurrentDictionary<int, uint[]> _checksums = new();

    /// <summary>Notes whole sectors from an offset on.</summary>
    internal void Note(int segment, long offset, ReadOnlySpan<byte> bytes)
    {
        uint[] checksums = _checksums.GetOrAdd(segment, static (_, count) => new uint[count], (1 << segmentBits) / sectorBytes);
        for (int at = 0; at < bytes.Length; at += sectorBytes)
            Volatile.Write(ref checksums[(offset + at) / sectorBytes], ChecksumOf(bytes[at..], sectorBytes));
    }

    /// <summary>Forgets a file.</summary>
    internal void Forget(int segment) => _checksums.TryRemove(segment, out _);

    /// <summary>Forgets whole sectors of a file.</summary>
    internal void Forget(int segment, long offset, long length)
    {
        if (!_checksums.TryGetValue(segment, out uint[]? checksums))
            return;
        for (long sector = offset / sectorBytes; sector < (offset + length) / sectorBytes; sector++)
            Volatile.Write(ref checksums[sector], 0);
    }

    /// <summary>Clears every sector of a buffer that nobody wrote, or that is not what was written.</summary>
    /// <returns>Offset in the file of the first one that is not what was written; -1 when there is none.</returns>
    internal long Censor(int segment, long offset, Span<byte> bytes)
    {
        if (!_checksums.TryGetValue(segment, out uint[]? checksums))
        {
            bytes.Clear();
            return -1;
        }

        long first = -1;
        for (int at = 0; at < bytes.Length; at += sectorBytes)
        {
            uint known = offset + at < 1L << segmentBits ? Volatile.Read(ref checksums[(offset + at) / sectorBytes]) : 0;
            if (known != 0 && known == ChecksumOf(bytes[at..], sectorBytes))
                continue;
            bytes.Slice(at, Math.Min(sectorBytes, bytes.Length - at)).Clear();
            if (known != 0 && first < 0)
                first = offset + at;
        }

        return first;
    }

    // 0 says "never written".
    private static uint ChecksumOf(ReadOnlySpan<byte> bytes, int count) => Math.Max(1, Crc32C.Compute(bytes[..Math.Min(count, bytes.Length)]));
}
