using System.Buffers;
using EtcdNet.StateMachine;
using EtcdNet.Storage.Checkpoints;
using EtcdNet.Storage.Records;
using RecordInfo = EtcdNet.StateMachine.RecordInfo;

namespace EtcdNet.Storage.Faster;

/// <summary>
/// Scans and verifies the records of a checkpoint directly from the files. This is several times cheaper than FASTER's
/// scan, and can run while another thread builds the hash index. Pages that have a summary are read from it instead.
/// </summary>
internal sealed class StoreFileRecords(
    StoreDevice device, Checkpoint checkpoint, SummarizedPages? summarized, FasterBackend backend) : IRecordSource
{
    /// <inheritdoc/>
    public void Scan(RecordVisitor visitor)
    {
        var assembled = new ArrayBufferWriter<byte>();
        Walk(device, checkpoint, summarized, (in record) => Visit(record, assembled, visitor));
    }

    /// <summary>
    /// Visits a checkpoint's records in address order. Each part of a split record is visited separately.
    /// </summary>
    /// <exception cref="StoreCorruptedException">A part is corrupt.</exception>
    /// <exception cref="InvalidDataException">A summary is corrupt.</exception>
    internal static void Walk(
        StoreDevice device, Checkpoint checkpoint, SummarizedPages? summarized, PartVisitor visitor)
    {
        // Not pooled, because the pool would keep a page for each thread that has scanned.
        byte[] page = GC.AllocateUninitializedArray<byte>(1 << checkpoint.PageBits);
        for (long from = checkpoint.BeginAddress, end; from < checkpoint.TailAddress; from = end)
        {
            end = Math.Min(checkpoint.TailAddress, ((from >> checkpoint.PageBits) + 1) << checkpoint.PageBits);
            if (summarized is not null && summarized.Contains(from))
            {
                summarized.Walk(from, page, visitor);
                continue;
            }

            RawRecords records = RawRecords.Read(device, from, page.AsSpan(0, (int)(end - from)));
            while (records.MoveNext())
                visitor(new StoredPart(records.Address, records.Key, records.Stored, omittedBytes: 0));
        }
    }

    private void Visit(in StoredPart record, ArrayBufferWriter<byte> assembled, RecordVisitor visitor)
    {
        if (record.Key.Part != 0)
            return; // visited together with part 0
        ReadOnlySpan<byte> stored = record.Stored;
        if (RecordCodec.Parts(stored) == 1)
        {
            var single = new RecordInfo(RecordCodec.Tombstone(stored), RecordCodec.Crc(stored), record.OmittedBytes);
            visitor(record.Key.Revision, single, stored[RecordCodec.HeaderBytes..]);
            return;
        }

        // Skip a record with missing parts: collection found it dead and has dropped some of them. If it should be
        // live, recovery notices that the record count differs from the checkpoint's.
        assembled.ResetWrittenCount();
        if (backend.TryReadAllParts(record.Key.Revision, assembled, out RecordInfo info))
            visitor(record.Key.Revision, info, assembled.WrittenSpan);
    }
}
