using System.Buffers.Binary;
using System.Runtime.InteropServices;
using EtcdNet.Storage.Records;

namespace EtcdNet.Storage.Faster;

/// <summary>
/// Iterates over the records in raw hybrid log bytes and validates each one. A record consists of FASTER's info word,
/// the key, a length and the stored bytes, aligned to 8 bytes. Zeros are padding.
/// </summary>
internal ref struct RawRecords(StoreDevice device, Span<byte> bytes, long address)
{
    /// <summary>The size of the fields that precede the stored bytes.</summary>
    public const int HeaderBytes = LengthOffset + sizeof(int);

    /// <summary>The offset of FASTER's value, which starts with its length.</summary>
    public const int LengthOffset = 8 + RevisionKey.Bytes;

    private const long LinkMask = (1L << 48) - 1;
    private const long LockBits = 0xFFL << 48;
    private const long ValidBit = 1L << 56;

    // The "sealed" and "dirty" bits. FASTER sets them in memory and clears them in recovery, so they may change when a
    // checkpoint's last sector is rewritten. They mean nothing on disk and are excluded from the checksums.
    private const long TransientBits = 1L << 57 | 1L << 59;

    private readonly Span<byte> _bytes = bytes;
    private int _at;

    /// <summary>The key of the current record.</summary>
    public RevisionKey Key { get; private set; }

    /// <summary>The address of the current record.</summary>
    public long Address { get; private set; }

    /// <summary>The value of the current record as stored: its checksum, flags and payload.</summary>
    public ReadOnlySpan<byte> Stored { get; private set; }

    /// <summary>
    /// Whether more data follows the buffer. If so, a record that crosses the end is left for the next buffer.
    /// </summary>
    public bool IsPartial { get; init; }

    /// <summary>The address of the next record or padding.</summary>
    public readonly long NextAddress => address + _at;

    /// <summary>
    /// Fills a buffer from the files. The range must start and end at record boundaries within one page.
    /// </summary>
    /// <exception cref="StoreCorruptedException">The file is missing or too short.</exception>
    public static RawRecords Read(StoreDevice device, long address, Span<byte> buffer) => device.ReadAt(address, buffer) < buffer.Length
        ? throw device.Damaged(address, "the file is missing or ends too early")
        : new RawRecords(device, buffer, address);

    /// <summary>
    /// Reads a record's key and length without verifying its checksum. Returns false if the header is impossible.
    /// </summary>
    public static bool TryReadHeader(ReadOnlySpan<byte> record, out RevisionKey key, out int storedBytes)
    {
        bool isWhole = record.Length >= HeaderBytes;
        key = isWhole ? MemoryMarshal.Read<RevisionKey>(record[8..]) : default;
        storedBytes = isWhole ? BinaryPrimitives.ReadInt32LittleEndian(record[LengthOffset..]) : 0;
        return storedBytes is >= RecordCodec.HeaderBytes and <= RecordCodec.HeaderBytes + RecordCodec.PartBytesMax;
    }

    /// <summary>
    /// Advances to the next record and clears its transient bits in the buffer. Returns false at the end.
    /// </summary>
    /// <exception cref="StoreCorruptedException">The record is corrupt.</exception>
    public bool MoveNext()
    {
        while (_at < _bytes.Length)
        {
            Span<byte> rest = _bytes[_at..];
            long info = rest.Length >= 8 ? BinaryPrimitives.ReadInt64LittleEndian(rest) : 0;
            if (info == 0)
            {
                _at += 8;
                continue;
            }

            if (IsPartial && ReachesBeyond(rest))
                return false;
            BinaryPrimitives.WriteInt64LittleEndian(rest, info & ~TransientBits);
            Address = NextAddress;
            Read(rest, info, Address);
            _at += (HeaderBytes + Stored.Length + 7) & ~7;
            return true;
        }

        return false;
    }

    private static bool ReachesBeyond(ReadOnlySpan<byte> rest) =>
        rest.Length < HeaderBytes || (uint)BinaryPrimitives.ReadInt32LittleEndian(rest[LengthOffset..]) > (uint)(rest.Length - HeaderBytes);

    private void Read(ReadOnlySpan<byte> rest, long info, long at)
    {
        if ((info & LockBits) != 0 || (info & ValidBit) == 0 || (info & LinkMask) >= at)
            throw device.Damaged(at, $"a record begins with {info:x16}");
        if (rest.Length < HeaderBytes)
            throw device.Damaged(at, "a record's header does not fit");
        int length = BinaryPrimitives.ReadInt32LittleEndian(rest[LengthOffset..]);
        if (length < RecordCodec.HeaderBytes || length > rest.Length - HeaderBytes)
            throw device.Damaged(at, $"a record claims {length} bytes");
        Key = MemoryMarshal.Read<RevisionKey>(rest[8..]);
        Stored = rest.Slice(HeaderBytes, length);
        if (!RecordCodec.IsValid(Stored, Key.Revision, Key.Part))
            throw device.Damaged(at, $"the checksum of revision {Key.Revision} does not match");
    }
}
