using System.Buffers.Binary;
using System.Numerics;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Mvcc;

namespace EtcdNet.Storage.Records;

/// <summary>
/// Encodes the stored form of a revision. A value must fit in a store page, so a record larger than <see
/// cref="PartBytesMax"/> is split into several parts. Each part has this layout (offset, field, size):
/// <code>
/// 0  CRC-32C of revision, part number, flags and bytes   4
/// 4  flags: bit 0 tombstone, bit 1 kept once more,
///    bits 8–31 number of parts                           4
/// 8  bytes
/// </code>
/// The checksum covers the revision, so one record cannot be mistaken for another. A record's CRC is the CRC of its
/// only part, or the combined CRCs of its parts.
/// </summary>
internal static class RecordCodec
{
    internal const int HeaderBytes = 8;
    internal const int PartBytesMax = 1 << 20;
    private const uint TombstoneFlag = 1;
    private const uint KeptOnceMoreFlag = 2;

    internal static int PartCount(int bytes) => bytes <= PartBytesMax ? 1 : (bytes + PartBytesMax - 1) / PartBytesMax;

    internal static ReadOnlySpan<byte> Part(ReadOnlySpan<byte> bytes, int part) =>
        bytes.Slice(part * PartBytesMax, Math.Min(PartBytesMax, bytes.Length - part * PartBytesMax));

    /// <summary>Writes the header and payload of one part.</summary>
    /// <returns>The part's CRC.</returns>
    internal static uint Encode(Span<byte> target, Revision revision, int part, int parts, bool tombstone, ReadOnlySpan<byte> bytes)
    {
        bytes.CopyTo(target[HeaderBytes..]);
        return EncodeHeader(target, revision, part, parts, tombstone, bytes);
    }

    /// <summary>Writes only the header of a part. The caller must place the payload after it.</summary>
    /// <returns>The part's CRC.</returns>
    internal static uint EncodeHeader(Span<byte> target, Revision revision, int part, int parts, bool tombstone, ReadOnlySpan<byte> bytes)
    {
        uint flags = (uint)parts << 8 | (tombstone ? TombstoneFlag : 0);
        uint crc = Checksum(revision, part, flags, bytes);
        BinaryPrimitives.WriteUInt32LittleEndian(target, crc);
        BinaryPrimitives.WriteUInt32LittleEndian(target[4..], flags);
        return crc;
    }

    /// <summary>Returns whether a stored record, or one part of a split record, matches its checksum.</summary>
    internal static bool IsValid(ReadOnlySpan<byte> stored, Revision revision, int part) =>
        stored.Length >= HeaderBytes && Crc(stored) == Checksum(revision, part, Flags(stored), stored[HeaderBytes..]);

    internal static uint Crc(ReadOnlySpan<byte> stored) => BinaryPrimitives.ReadUInt32LittleEndian(stored);

    internal static RecordInfo InfoOf(ReadOnlySpan<byte> stored, long address) =>
        new(Tombstone(stored), Crc(stored), address);

    internal static bool Tombstone(ReadOnlySpan<byte> stored) => (Flags(stored) & TombstoneFlag) != 0;

    /// <summary>Returns whether <see cref="KeepOnceMore"/> has marked this dead tombstone.</summary>
    internal static bool IsKeptOnceMore(ReadOnlySpan<byte> stored) => (Flags(stored) & KeptOnceMoreFlag) != 0;

    /// <summary>
    /// Flags a dead tombstone that collection is copying to the tail, and updates its checksum. Collection drops a
    /// flagged tombstone when it reaches it again.
    /// </summary>
    internal static void KeepOnceMore(Span<byte> stored, Revision revision, int part)
    {
        uint flags = Flags(stored) | KeptOnceMoreFlag;
        BinaryPrimitives.WriteUInt32LittleEndian(stored[4..], flags);
        BinaryPrimitives.WriteUInt32LittleEndian(stored, Checksum(revision, part, flags, stored[HeaderBytes..]));
    }

    internal static int Parts(ReadOnlySpan<byte> stored) => (int)(Flags(stored) >> 8);

    /// <summary>Folds the CRC of the next part into the record's CRC.</summary>
    internal static uint Combine(uint recordCrc, int part, uint partCrc)
    {
        if (part == 0)
            return partCrc;
        Span<byte> both = stackalloc byte[8];
        BinaryPrimitives.WriteUInt32LittleEndian(both, recordCrc);
        BinaryPrimitives.WriteUInt32LittleEndian(both[4..], partCrc);
        return Crc32C.Compute(both);
    }

    private static uint Flags(ReadOnlySpan<byte> stored) => BinaryPrimitives.ReadUInt32LittleEndian(stored[4..]);

    private static uint Checksum(Revision revision, int part, uint flags, ReadOnlySpan<byte> bytes)
    {
        uint head = BitOperations.Crc32C(~0u, (ulong)revision.Main);
        head = BitOperations.Crc32C(head, (uint)revision.Sub | (ulong)(uint)part << 32);
        return ~Crc32C.Update(BitOperations.Crc32C(head, flags), bytes);
    }
}
