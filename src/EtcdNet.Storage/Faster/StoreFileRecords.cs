using System.Buffers;
using EtcdNet.Memory;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Slabs;
using EtcdNet.Storage.Checkpoints;

namespace EtcdNet.Storage.Faster;

/// <summary>
/// Scans and verifies the records of a checkpoint directly from the files. This is several times cheaper than FASTER's
/// scan, and can run while another thread opens FASTER. Pages that have a summary are read from it instead.
/// </summary>
internal sealed class StoreFileRecords(
    StoreDevice device, Checkpoint checkpoint, SummarizedPages? summarized, FasterBackend backend,
    IndexImageReader? index) : IRecordSource
{
    /// <inheritdoc/>
    public IImageReader? SavedIndex => index;

    /// <inheritdoc/>
    public long FirstAddress => checkpoint.BeginAddress;

    /// <inheritdoc/>
    public void Scan(RecordVisitor visitor)
    {
        var assembled = new ArrayBufferWriter<byte>();
        Walk(device, checkpoint, summarized, index?.TailAddress ?? FirstAddress, (in record) =>
        {
            backend.VisitPart(record, reader: null, assembled, visitor);
            backend.RecordsAfterSavedIndex++;
        });
    }

    /// <summary>
    /// Visits a checkpoint's records from an address on. Each part of a split record is visited separately.
    /// </summary>
    /// <exception cref="StoreCorruptedException">A part is corrupt.</exception>
    /// <exception cref="InvalidDataException">A summary is corrupt.</exception>
    internal static void Walk(
        StoreDevice device, Checkpoint checkpoint, SummarizedPages? summarized, long start, PartVisitor visitor)
    {
        // Not pooled, because the pool would keep a page for each thread that has scanned.
        byte[] page = LargeObjects.NewBytes(1 << checkpoint.PageBits);
        for (long from = start, end; from < checkpoint.TailAddress; from = end)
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
}
