using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using EtcdNet.Storage.Records;
using FASTER.core;

namespace EtcdNet.Storage.Faster;

/// <summary>The callbacks for a FASTER session. Records are immutable, so nothing is updated in place.</summary>
internal sealed class StoreFunctions : FunctionsBase<RevisionKey, SpanByte, Empty, Empty, Empty>
{
    // The link that ends a hash chain. All keys have the same hash, so FASTER would otherwise search all records.
    private const long NoLink = 1;

    /// <summary>
    /// If nonzero, the header to write instead of the source's first 8 bytes, which are then never read. This lets a
    /// payload be copied straight from a buffer that has no space for a header before it.
    /// </summary>
    internal ulong HeaderOfPart { get; set; }

    /// <summary>The address of the last written record.</summary>
    internal long WrittenAt { get; private set; }

    public override bool SingleWriter(
        ref RevisionKey key, ref Empty input, ref SpanByte src, ref SpanByte dst, ref Empty output, ref UpsertInfo upsertInfo, WriteReason reason)
    {
        // Set the hash chain link in the record's info word (FASTER's 8-byte header). dst points into the hybrid log,
        // directly after that word and the key.
        ref SpanByte start = ref Unsafe.SubtractByteOffset(ref dst, RawRecords.LengthOffset);
        Unsafe.As<SpanByte, RecordInfo>(ref start).PreviousAddress = NoLink;
        WrittenAt = upsertInfo.Address;
        if (HeaderOfPart == 0)
        {
            src.CopyTo(ref dst);
            return true;
        }

        Span<byte> stored = dst.AsSpan();
        if (reason != WriteReason.Upsert || src.Length != stored.Length)
            throw new InvalidOperationException($"a part of {src.Length} bytes was to be written into {stored.Length} ({reason})");
        BinaryPrimitives.WriteUInt64LittleEndian(stored, HeaderOfPart);
        SourceBytes(src).CopyTo(stored[RecordCodec.HeaderBytes..]);
        return true;
    }

    // Returns the payload without reading the source's first 8 bytes, which lie outside the payload's buffer.
    private static unsafe ReadOnlySpan<byte> SourceBytes(in SpanByte source) =>
        new(source.ToPointer() + RecordCodec.HeaderBytes, source.Length - RecordCodec.HeaderBytes);

    // FASTER asks to update a record in place. That happens only when collection copies a record that is still in
    // memory. Returning false forces an append, which protects readers of the old copy.
    public override bool ConcurrentWriter(
        ref RevisionKey key, ref Empty input, ref SpanByte src, ref SpanByte dst, ref Empty output, ref UpsertInfo upsertInfo) => false;
}
