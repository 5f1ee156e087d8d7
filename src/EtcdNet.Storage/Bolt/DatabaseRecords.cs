using System.Buffers;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Mvcc;

namespace EtcdNet.Storage.Bolt;

/// <summary>A read-only backend over the records of an etcd database, for a trial import that validates them.</summary>
internal sealed class DatabaseRecords(BoltDatabase database) : IBackend, IRecordSource
{
    /// <inheritdoc/>
    public long SizeInBytes => 0;

    /// <inheritdoc/>
    public long SizeInUseInBytes { get; set; }

    /// <inheritdoc/>
    public void Scan(RecordVisitor visitor)
    {
        foreach (BoltPair row in database.Pairs("key"))
        {
            Revision revision = KeyRows.Parse(row.Key.Span, out bool isTombstone);
            visitor(revision, new RecordInfo(isTombstone, Crc: 0), row.Value.Span);
        }
    }

    /// <inheritdoc/>
    public void Release(in RecordLocation record)
    {
    }

    /// <inheritdoc/>
    public RecordInfo Put(Revision revision, bool tombstone, ReadOnlySpan<byte> keyValue) =>
        throw new NotSupportedException();

    /// <inheritdoc/>
    public bool TryRead(in RecordLocation record, IBufferWriter<byte> destination, out RecordInfo info) =>
        throw new NotSupportedException();

    /// <inheritdoc/>
    public int ReadMany(ReadOnlySpan<RecordLocation> records, IRecordVisitor taker) =>
        throw new NotSupportedException();
}
