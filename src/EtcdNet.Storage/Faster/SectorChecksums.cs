using System.Collections.Concurrent;
using EtcdNet.StateMachine;

namespace EtcdNet.Storage.Faster;

/// <summary>
/// Keeps an in-memory CRC-32C for every store sector that was written or verified (4 bytes per 4 KiB).
/// FASTER trusts the lengths and links that it reads, but skips zeros as padding. Sectors that fail verification are
/// therefore zeroed before FASTER sees them. Thread-safe.
/// </summary>
internal sealed class SectorChecksums(int segmentBits, int sectorBytes)
{
    private readonly ConcurrentDictionary<int, uint[]> _checksums = new();

    /// <summary>Computes the checksums of complete sectors without recording them.</summary>
    internal static uint[] Of(ReadOnlySpan<byte> bytes, int sectorBytes)
    {
        uint[] checksums = new uint[bytes.Length / sectorBytes];
        for (int i = 0; i < checksums.Length; i++)
            checksums[i] = ChecksumOf(bytes[(i * sectorBytes)..], sectorBytes);
        return checksums;
    }

    /// <summary>Records checksums that <see cref="Of"/> computed, starting at an offset.</summary>
    internal void Note(int segment, long offset, uint[] computed) =>
        computed.CopyTo(TableOf(segment), offset / sectorBytes);

    /// <summary>Records the checksums of complete sectors, starting at an offset.</summary>
    internal void Note(int segment, long offset, ReadOnlySpan<byte> bytes)
    {
        uint[] checksums = TableOf(segment);
        for (int at = 0; at < bytes.Length; at += sectorBytes)
            Volatile.Write(ref checksums[(offset + at) / sectorBytes], ChecksumOf(bytes[at..], sectorBytes));
    }

    /// <summary>Removes the checksums of a file.</summary>
    internal void Forget(int segment) => _checksums.TryRemove(segment, out _);

    /// <summary>Removes the checksums of a range of complete sectors.</summary>
    internal void Forget(int segment, long offset, long length)
    {
        if (!_checksums.TryGetValue(segment, out uint[]? checksums))
            return;
        for (long sector = offset / sectorBytes; sector < (offset + length) / sectorBytes; sector++)
            Volatile.Write(ref checksums[sector], 0);
    }

    /// <summary>Zeroes each sector in a buffer that was never written or fails its checksum.</summary>
    /// <returns>The file offset of the first sector that fails its checksum, or -1.</returns>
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

    private uint[] TableOf(int segment) =>
        _checksums.GetOrAdd(segment, static (_, count) => new uint[count], (1 << segmentBits) / sectorBytes);

    // 0 is reserved for sectors that were never written.
    private static uint ChecksumOf(ReadOnlySpan<byte> bytes, int count) => Math.Max(1, Crc32C.Compute(bytes[..Math.Min(count, bytes.Length)]));
}
