using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using EtcdNet.Storage.Records;
using FASTER.core;

namespace EtcdNet.Storage.Faster;

/// <summary>What FASTER calls back. Records are written once, so there is nothing to update in place.</summary>
internal sealed class StoreFunctions : FunctionsBase<RevisionKey, SpanByte, Empty, Empty, Empty>
{
    /// <summary>
    /// While it is not 0: the header of the part that is written, which stands in the place of the source's first 8 bytes. Those are not read:
    /// the bytes of a part go into the log from where they are, and no room for a header is before them.
    /// </summary>
    internal ulong HeaderOfPart { get; set; }

    /// <summary>What the record that is written <see cref="RecordLinks">links to</see>.</summary>
    internal long Link { get; set; }

    /// <summary>Where the last record was written.</summary>
    internal long WrittenAt { get; private set; }

    public override bool SingleWriter(
        ref RevisionKey key, ref Empty input, ref SpanByte src, ref SpanByte dst, ref Empty output, ref UpsertInfo upsertInfo, WriteReason reason)
    {
        // The value is in the log, behind the record's word and key.
        Unsafe.As<SpanByte, RecordInfo>(ref Unsafe.SubtractByteOffset(ref dst, RawRecords.LengthOffset)).PreviousAddress = Link;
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

    // Without touching what stands before them.
    private static unsafe ReadOnlySpan<byte> SourceBytes(in SpanByte source) =>
        new(source.ToPointer() + RecordCodec.HeaderBytes, source.Length - RecordCodec.HeaderBytes);

    // Only a copy of a record that is still in memory may come here; a new place keeps readers of the old one safe.
    public override bool ConcurrentWriter(
        ref RevisionKey key, ref Empty input, ref SpanByte src, ref SpanByte dst, ref Empty output, ref UpsertInfo upsertInfo) => false;
}
