using System.Buffers;
using EtcdNet.StateMachine;
using EtcdNet.Storage.Checkpoints;
using EtcdNet.Storage.Records;
using RecordInfo = EtcdNet.StateMachine.RecordInfo;

namespace EtcdNet.Storage.Faster;

/// <summary>
/// The records of a checkpoint straight from the files, without FASTER: several times cheaper than its scan, and while the
/// hash index is made on another processor. Each record is tested again on the way.
/// </summary>
internal sealed class StoreFileRecords(StoreDevice device, Checkpoint checkpoint, FasterBackend backend) : IRecordSource
{
    /// <summary>Gets a part of a record.</summary>
    internal delegate void PartVisitor(in RawRecords record);

    /// <inheritdoc/>
    public void Scan(RecordVisitor visitor)
    {
        var assembled = new ArrayBufferWriter<byte>();
        Walk(device, checkpoint, (in record) => Visit(record, assembled, visitor));
    }

    /// <summary>Visits all parts in the order of the log.</summary>
    /// <exception cref="StoreDamagedException">One is not what was written.</exception>
    internal static void Walk(StoreDevice device, Checkpoint checkpoint, PartVisitor visitor)
    {
        byte[] page = ArrayPool<byte>.Shared.Rent(1 << checkpoint.PageBits);
        try
        {
            for (long from = checkpoint.BeginAddress, end; from < checkpoint.TailAddress; from = end)
            {
                end = Math.Min(checkpoint.TailAddress, ((from >> checkpoint.PageBits) + 1) << checkpoint.PageBits);
                RawRecords records = RawRecords.Read(device, from, page.AsSpan(0, (int)(end - from)));
                while (records.MoveNext())
                    visitor(records);
            }
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(page);
        }
    }

    private void Visit(in RawRecords record, ArrayBufferWriter<byte> assembled, RecordVisitor visitor)
    {
        if (record.Key.Part != 0)
            return; // comes with its first part
        ReadOnlySpan<byte> stored = record.Stored;
        if (RecordCodec.Parts(stored) == 1)
        {
            visitor(record.Key.Revision, new RecordInfo(RecordCodec.Tombstone(stored), RecordCodec.Crc(stored)), stored[RecordCodec.HeaderBytes..]);
            return;
        }

        // One of which parts are missing died while collection was between them; if it should be alive, the count tells.
        assembled.ResetWrittenCount();
        if (backend.TryReadWhole(record.Key.Revision, assembled, out RecordInfo info))
            visitor(record.Key.Revision, info, assembled.WrittenSpan);
    }
}
