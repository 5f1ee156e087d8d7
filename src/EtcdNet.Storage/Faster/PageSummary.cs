using System.Buffers.Binary;
using System.Runtime.InteropServices;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Protocol.Wire;
using EtcdNet.StateMachine;
using EtcdNet.Storage.Records;
using Google.Protobuf;

namespace EtcdNet.Storage.Faster;

/// <summary>
/// Builds and parses the summary of a complete hybrid log page: its records without their values, which is all that
/// recovery needs to rebuild the indexes. The layout is little-endian (offset, field, size):
/// <code>
/// header   0  CRC-32C of the rest of the summary   4      entry   0  offset in the page      4
///          4  format                               4              4  key                    16
///          8  size of the summary                  4             20  omitted bytes           4
///         12  checksum of the page                 4             24  size of what follows    4
///         16  address of the page                  8             28  the other stored bytes
/// </code>
/// </summary>
internal sealed class PageSummary(int pageBits)
{
    internal const int HeaderBytes = 24;
    private const int EntryHeaderBytes = 28;
    private const uint Format = 0x314d5553;

    private byte[] _bytes = [];
    private int _length;
    private long _lastAddress;

    /// <summary>Whether a summary was begun, and has been neither finished nor abandoned.</summary>
    internal bool IsBuilding => _length > 0;

    /// <summary>
    /// Returns the size limit of a summary. A page of very small records has none, because a summary would take much
    /// space and save little time.
    /// </summary>
    internal static int BytesMax(int pageBits) => 1 << (pageBits - 2);

    /// <summary>Returns the size that a header claims, or 0 if the header is not valid.</summary>
    internal static int SizeOf(ReadOnlySpan<byte> header, int pageBits)
    {
        int size = BinaryPrimitives.ReadInt32LittleEndian(header[8..]);
        return BinaryPrimitives.ReadUInt32LittleEndian(header[4..]) == Format
            && size >= HeaderBytes && size <= BytesMax(pageBits) ? size : 0;
    }

    /// <summary>Returns whether a summary matches its own checksum.</summary>
    internal static bool IsIntact(ReadOnlySpan<byte> summary) =>
        BinaryPrimitives.ReadUInt32LittleEndian(summary) == Crc32C.Compute(summary[4..]);

    /// <summary>Returns the checksum of the page that was summarized, in the form that manifests store.</summary>
    internal static uint PageChecksum(ReadOnlySpan<byte> summary) =>
        BinaryPrimitives.ReadUInt32LittleEndian(summary[12..]);

    /// <summary>Returns the address of the page that was summarized.</summary>
    internal static long PageAddress(ReadOnlySpan<byte> summary) =>
        BinaryPrimitives.ReadInt64LittleEndian(summary[16..]);

    /// <summary>Visits the entries of an intact summary that lie at or after an address.</summary>
    /// <exception cref="InvalidDataException">An entry is malformed.</exception>
    internal static void Walk(ReadOnlySpan<byte> summary, int pageBits, long from, PartVisitor visitor)
    {
        long page = PageAddress(summary);
        for (ReadOnlySpan<byte> rest = summary[HeaderBytes..]; !rest.IsEmpty;)
        {
            if (rest.Length < EntryHeaderBytes)
                throw Malformed(page);
            uint offset = BinaryPrimitives.ReadUInt32LittleEndian(rest);
            uint omitted = BinaryPrimitives.ReadUInt32LittleEndian(rest[20..]);
            int kept = BinaryPrimitives.ReadInt32LittleEndian(rest[24..]);
            if (kept < RecordCodec.HeaderBytes || kept > rest.Length - EntryHeaderBytes || offset % 8 != 0
                || (long)offset + RawRecords.HeaderBytes + kept + omitted > 1L << pageBits)
                throw Malformed(page);
            if (page + offset >= from)
            {
                visitor(new StoredPart(
                    page + offset, MemoryMarshal.Read<RevisionKey>(rest[4..]), rest.Slice(EntryHeaderBytes, kept),
                    (int)omitted));
            }
            rest = rest[(EntryHeaderBytes + kept)..];
        }
    }

    /// <summary>Begins the summary of a page.</summary>
    internal void Begin() => (_length, _lastAddress) = (HeaderBytes, 0);

    /// <summary>Adds the page's next record. Abandons the summary if it becomes too large.</summary>
    internal void Add(long address, RevisionKey key, ReadOnlySpan<byte> stored)
    {
        (int start, int end) = FindOmitted(stored);
        int kept = stored.Length - (end - start);
        // An address repeats if the caller reads a range again after an error.
        if (address <= _lastAddress || _length + EntryHeaderBytes + kept > BytesMax(pageBits))
        {
            _length = 0;
            return;
        }

        Reserve(_length + EntryHeaderBytes + kept);
        Span<byte> entry = _bytes.AsSpan(_length);
        BinaryPrimitives.WriteInt32LittleEndian(entry, (int)(address & ((1L << pageBits) - 1)));
        MemoryMarshal.Write(entry[4..], in key);
        BinaryPrimitives.WriteInt32LittleEndian(entry[20..], end - start);
        BinaryPrimitives.WriteInt32LittleEndian(entry[24..], kept);
        stored[..start].CopyTo(entry[EntryHeaderBytes..]);
        stored[end..].CopyTo(entry[(EntryHeaderBytes + start)..]);
        (_length, _lastAddress) = (_length + EntryHeaderBytes + kept, address);
    }

    /// <summary>Returns the finished summary, which is valid until the next call.</summary>
    internal ReadOnlySpan<byte> Finish(long pageAddress, uint pageChecksum)
    {
        Reserve(_length);
        Span<byte> summary = _bytes.AsSpan(0, _length);
        BinaryPrimitives.WriteUInt32LittleEndian(summary[4..], Format);
        BinaryPrimitives.WriteInt32LittleEndian(summary[8..], _length);
        BinaryPrimitives.WriteUInt32LittleEndian(summary[12..], pageChecksum);
        BinaryPrimitives.WriteInt64LittleEndian(summary[16..], pageAddress);
        BinaryPrimitives.WriteUInt32LittleEndian(summary, Crc32C.Compute(summary[4..]));
        _length = 0;
        return summary;
    }

    // Returns the range of a KeyValue's value field. The entire payload of a split record is omitted, because recovery
    // reads such a record from the store.
    private static (int Start, int End) FindOmitted(ReadOnlySpan<byte> stored)
    {
        if (RecordCodec.Parts(stored) != 1)
            return (RecordCodec.HeaderBytes, stored.Length);
        uint valueTag = WireFormat.MakeTag(KeyValue.ValueFieldNumber, WireFormat.WireType.LengthDelimited);
        var reader = new FieldReader(stored[RecordCodec.HeaderBytes..]);
        for (int start = 0; !reader.AtEnd && reader.TryReadTag(out uint tag) && reader.TrySkip(tag);)
        {
            if (tag == valueTag && start > 0)
                return (RecordCodec.HeaderBytes + start, RecordCodec.HeaderBytes + reader.Position);
            start = reader.Position;
        }
        return (0, 0);
    }

    private static InvalidDataException Malformed(long page) =>
        new($"the summary of the page at address {page} is malformed");

    private void Reserve(int bytes)
    {
        if (_bytes.Length < bytes)
            Array.Resize(ref _bytes, Math.Min(BytesMax(pageBits), Math.Max(bytes, 2 * _bytes.Length)));
    }
}
