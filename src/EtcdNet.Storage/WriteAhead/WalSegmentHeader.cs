using System.Buffers.Binary;
using System.Globalization;
using EtcdNet.StateMachine;

namespace EtcdNet.Storage.WriteAhead;

/// <summary>
/// The first 64 bytes of a segment file. The header and the opening frames are synced before the file gets its final
/// name, so a segment is never partially initialized.
/// </summary>
/// <param name="Sequence">The segment's number. Numbers are consecutive from 0.</param>
/// <param name="FirstIndex">The index of the next entry when the segment was created.</param>
/// <param name="Seed">The random seed of all frame checksums in the file.</param>
/// <param name="PreambleEnd">The end offset of the opening frames, which can never be torn.</param>
/// <param name="PreviousEnd">
/// The end offset of the previous segment without its seal, or 0 for the first segment.
/// </param>
/// <param name="PreviousCrc">The CRC of the last frame before that offset.</param>
/// <param name="FileBytes">The initial file size, which never shrinks. Older releases wrote 0.</param>
internal readonly record struct WalSegmentHeader(
    ulong Sequence, ulong FirstIndex, uint Seed, uint PreambleEnd, uint PreviousEnd, uint PreviousCrc, uint FileBytes)
{
    internal const int Bytes = 64;
    internal const string Suffix = ".log";
    private const ulong Magic = 0x4c41577465447465; // arbitrary, but distinct from other log formats
    internal const string OtherVersion = "format version";
    private const uint Version = 1;
    private const int CrcOffset = Bytes - sizeof(uint);

    /// <summary>
    /// Whether stale bytes may follow the log. It is only a hint: older releases ignore it, and discard those bytes as
    /// a torn write.
    /// </summary>
    internal bool IsRecycled { get; init; }

    internal string FileName => string.Create(CultureInfo.InvariantCulture, $"{Sequence:x16}-{FirstIndex:x16}{Suffix}");

    internal static bool TryParseName(string name, out ulong sequence, out ulong firstIndex)
    {
        sequence = firstIndex = 0;
        return name.Length == 33 + Suffix.Length && name[16] == '-' && name.EndsWith(Suffix, StringComparison.Ordinal)
            && ulong.TryParse(name.AsSpan(0, 16), NumberStyles.AllowHexSpecifier, null, out sequence)
            && ulong.TryParse(name.AsSpan(17, 16), NumberStyles.AllowHexSpecifier, null, out firstIndex);
    }

    internal void Write(Span<byte> target)
    {
        target[..Bytes].Clear();
        BinaryPrimitives.WriteUInt64LittleEndian(target, Magic);
        BinaryPrimitives.WriteUInt32LittleEndian(target[8..], Version);
        BinaryPrimitives.WriteUInt64LittleEndian(target[16..], Sequence);
        BinaryPrimitives.WriteUInt64LittleEndian(target[24..], FirstIndex);
        BinaryPrimitives.WriteUInt32LittleEndian(target[32..], Seed);
        BinaryPrimitives.WriteUInt32LittleEndian(target[36..], PreambleEnd);
        BinaryPrimitives.WriteUInt32LittleEndian(target[40..], PreviousEnd);
        BinaryPrimitives.WriteUInt32LittleEndian(target[44..], PreviousCrc);
        BinaryPrimitives.WriteUInt32LittleEndian(target[48..], FileBytes);
        target[52] = IsRecycled ? (byte)1 : (byte)0;
        BinaryPrimitives.WriteUInt32LittleEndian(target[CrcOffset..], Crc32C.Compute(target[..CrcOffset]));
    }

    /// <summary>Parses a header. Returns null on success, or a description of the problem.</summary>
    internal static string? TryRead(ReadOnlySpan<byte> source, out WalSegmentHeader header)
    {
        header = default;
        if (source.Length < Bytes)
            return $"the file ends inside its header ({source.Length} bytes)";
        if (BinaryPrimitives.ReadUInt64LittleEndian(source) != Magic)
            return "the header's magic number is wrong";
        if (BinaryPrimitives.ReadUInt32LittleEndian(source[CrcOffset..]) != Crc32C.Compute(source[..CrcOffset]))
            return "the header's checksum is wrong";
        uint version = BinaryPrimitives.ReadUInt32LittleEndian(source[8..]);
        if (version != Version)
            return $"{OtherVersion} {version} is not supported; this program supports only version {Version}";
        header = new WalSegmentHeader(
            BinaryPrimitives.ReadUInt64LittleEndian(source[16..]), BinaryPrimitives.ReadUInt64LittleEndian(source[24..]),
            BinaryPrimitives.ReadUInt32LittleEndian(source[32..]), BinaryPrimitives.ReadUInt32LittleEndian(source[36..]),
            BinaryPrimitives.ReadUInt32LittleEndian(source[40..]), BinaryPrimitives.ReadUInt32LittleEndian(source[44..]),
            BinaryPrimitives.ReadUInt32LittleEndian(source[48..]))
        {
            IsRecycled = source[52] != 0,
        };
        return null;
    }
}
