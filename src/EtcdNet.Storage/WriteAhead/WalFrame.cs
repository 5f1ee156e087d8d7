using System.Buffers.Binary;
using System.Runtime.InteropServices;
using EtcdNet.StateMachine;

namespace EtcdNet.Storage.WriteAhead;

/// <summary>
/// Encodes and validates a WAL frame. The layout is little-endian (offset, field, size):
/// <code>
///  0  length of the payload        4
///  4  type                         4
///  8  synced-before                4   every byte of this segment before this offset was on disk when the frame was written
/// 12  CRC of the frame before it   4   0 for the first of a segment
/// 16  CRC-32C                      4   of bytes 0–15, payload and padding, starting from the segment's seed
/// 20  payload, padded with zeros so that the frame is a multiple of 8 bytes
/// </code>
/// The previous CRC chains the frames. Storing it in the frame allows each frame to be verified independently, which is
/// needed to distinguish a torn tail from corruption. The random seed prevents bytes from other segments or from a
/// client's value from being accepted as a frame.
/// </summary>
internal static class WalFrame
{
    internal const int HeaderBytes = 20;

    /// <summary>The size of the smallest frame: a header and padding.</summary>
    internal const int BytesMin = 24;

    private const int CrcOffset = 16;

    internal static int SizeOf(int payloadBytes) => (HeaderBytes + payloadBytes + 7) & ~7;

    /// <summary>Writes the header of a frame whose payload and zero padding are already in place.</summary>
    /// <returns>The CRC, which the next frame chains to.</returns>
    internal static uint Finish(Span<byte> frame, int payloadBytes, WalRecordType type, uint syncedBefore, uint previousCrc, uint seed) =>
        Finish(frame, default, default, payloadBytes, type, syncedBefore, previousCrc, seed);

    /// <summary>
    /// Writes the header of a frame that is split across three buffers: its start, its data and its padding.
    /// </summary>
    internal static uint Finish(
        Span<byte> frame, ReadOnlySpan<byte> middle, ReadOnlySpan<byte> end, int payloadBytes, WalRecordType type, uint syncedBefore, uint previousCrc, uint seed)
    {
        if (frame.Length + middle.Length + end.Length != SizeOf(payloadBytes))
            throw new ArgumentException(
                $"{frame.Length}, {middle.Length} and {end.Length} bytes do not form a frame with a payload of "
                + $"{payloadBytes}");
        BinaryPrimitives.WriteInt32LittleEndian(frame, payloadBytes);
        BinaryPrimitives.WriteInt32LittleEndian(frame[4..], (int)type);
        BinaryPrimitives.WriteUInt32LittleEndian(frame[8..], syncedBefore);
        BinaryPrimitives.WriteUInt32LittleEndian(frame[12..], previousCrc);
        uint crc = ~Crc32C.Update(Crc32C.Update(~Checksum(frame, seed), middle), end);
        BinaryPrimitives.WriteUInt32LittleEndian(frame[CrcOffset..], crc);
        return crc;
    }

    /// <summary>
    /// Reads a frame's size. Returns false if the bytes cannot start a frame that fits in <paramref name="room"/>.
    /// </summary>
    internal static bool TryReadSize(ReadOnlySpan<byte> header, long room, out int frameBytes)
    {
        frameBytes = 0;
        if (header.Length < HeaderBytes)
            return false;
        int length = BinaryPrimitives.ReadInt32LittleEndian(header);
        if (length < 0 || length > room - HeaderBytes || !HasKnownType(header))
            return false;
        frameBytes = SizeOf(length);
        return frameBytes <= room;
    }

    /// <summary>Returns whether a complete frame matches its own CRC.</summary>
    internal static bool IsValid(ReadOnlySpan<byte> frame, uint seed) =>
        BinaryPrimitives.ReadUInt32LittleEndian(frame[CrcOffset..]) == Checksum(frame, seed);

    /// <summary>
    /// Verifies a frame's CRC without reading the entire frame. It needs only the first <see cref="BytesMin"/> bytes,
    /// and derives the CRC of the rest from <paramref name="checksums"/>.
    /// </summary>
    internal static bool IsValid(ReadOnlySpan<byte> beginning, int frameBytes, PartChecksums checksums, long at, uint seed) =>
        BinaryPrimitives.ReadUInt32LittleEndian(beginning[CrcOffset..]) == ~checksums.Update(~Checksum(beginning[..BytesMin], seed), at + BytesMin, at + frameBytes);

    internal static WalRecordType Type(ReadOnlySpan<byte> frame) => (WalRecordType)BinaryPrimitives.ReadInt32LittleEndian(frame[4..]);

    /// <summary>Skips the aligned offsets whose type field is unknown. It may stop early, but never late.</summary>
    internal static int NextCandidate(ReadOnlySpan<byte> bytes, int from)
    {
        if (!BitConverter.IsLittleEndian)
            return from;
        int word = MemoryMarshal.Cast<byte, uint>(bytes[from..])
            .IndexOfAnyInRange((uint)WalRecordType.Metadata, (uint)WalRecordType.Close);
        return word < 0 ? bytes.Length : from + ((word * sizeof(uint)) & ~7);
    }

    private static bool HasKnownType(ReadOnlySpan<byte> frame) =>
        (uint)(Type(frame) - WalRecordType.Metadata) <= WalRecordType.Close - WalRecordType.Metadata;

    internal static uint SyncedBefore(ReadOnlySpan<byte> frame) => BinaryPrimitives.ReadUInt32LittleEndian(frame[8..]);

    internal static uint PreviousCrc(ReadOnlySpan<byte> frame) => BinaryPrimitives.ReadUInt32LittleEndian(frame[12..]);

    internal static uint Crc(ReadOnlySpan<byte> frame) => BinaryPrimitives.ReadUInt32LittleEndian(frame[CrcOffset..]);

    internal static ReadOnlySpan<byte> Payload(ReadOnlySpan<byte> frame) =>
        frame.Slice(HeaderBytes, BinaryPrimitives.ReadInt32LittleEndian(frame));

    internal static uint Checksum(ReadOnlySpan<byte> frame, uint seed) =>
        ~Crc32C.Update(Crc32C.Update(~seed, frame[..CrcOffset]), frame[HeaderBytes..]);
}
