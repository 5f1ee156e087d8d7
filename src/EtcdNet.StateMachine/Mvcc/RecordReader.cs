using EtcdNet.Memory;
using EtcdNet.Protocol.Mvccpb;
using Google.Protobuf;

namespace EtcdNet.StateMachine.Mvcc;

/// <summary>Reads records and verifies that they match the index. Thread-safe.</summary>
internal sealed class RecordReader(IBackend backend, MvccStore store)
{
    // The largest read buffer that is kept for reuse, in bytes. Larger ones return to the pool immediately.
    private const int LargestKeptBuffer = 64 << 10;
    private const int RecordsPerRead = 64;

    [ThreadStatic]
    private static RecordBuffer? s_buffer;

    /// <summary>Reads the key-value pair of a version, which must not be a tombstone.</summary>
    /// <exception cref="RecordMissingException">
    /// The record is missing, for example after a concurrent compaction.
    /// </exception>
    /// <exception cref="BackendCorruptedException">The record does not match the index.</exception>
    public KeyValue Read(ByteString key, in KeyVersion version, bool withValue = true)
    {
        KeyValue pair = PairOf(key, version);
        if (!withValue)
            return pair;
        RecordBuffer buffer = TakeBuffer();
        pair.Value = Copy(ReadFields(key.Span, version, buffer).Value);
        GiveBack(buffer);
        return pair;
    }

    /// <summary>Returns what the index knows of a key-value pair, which is all but the value.</summary>
    public static KeyValue PairOf(ByteString key, in KeyVersion version) => new()
    {
        Key = key,
        CreateRevision = version.Create,
        ModRevision = version.Main,
        Version = version.Version,
        Lease = version.Lease,
    };

    /// <summary>Copies a value. It skips zeroing the array, which is a significant cost for large values.</summary>
    public static ByteString Copy(ReadOnlySpan<byte> value)
    {
        byte[] copy = LargeObjects.NewBytes(value.Length);
        value.CopyTo(copy);
        return UnsafeByteOperations.UnsafeWrap(copy);
    }

    /// <summary>Passes a value to a function, with the same checks as <see cref="Read"/>.</summary>
    public bool VisitValue(ReadOnlySpan<byte> key, in KeyVersion version, Func<ReadOnlySpan<byte>, bool> visit)
    {
        RecordBuffer buffer = TakeBuffer();
        bool result = visit(ReadFields(key, version, buffer).Value);
        GiveBack(buffer);
        return result;
    }

    /// <summary>Reads a put record of a key. Returns null if the record is missing.</summary>
    public KeyValue? TryRead(ReadOnlySpan<byte> key, in RecordLocation record)
    {
        RecordBuffer buffer = TakeBuffer();
        KeyValue? pair = TryReadPut(key, record, buffer)
            ? LargeObjects.Create(buffer.Capacity, buffer.WrittenSpan, static bytes => KeyValue.Parser.ParseFrom(bytes))
            : null;
        GiveBack(buffer);
        return pair;
    }

    /// <summary>Reads the stored bytes of a record into a buffer. Returns false if it is not at the location.</summary>
    public bool TryReadBytes(in RecordLocation record, bool tombstone, RecordBuffer buffer)
    {
        buffer.Clear();
        bool found = backend.TryRead(record, buffer, out RecordInfo info);
        return found && info.Tombstone != tombstone
            ? throw new BackendCorruptedException(record.Revision, "its tombstone flag does not match the index")
            : found;
    }

    /// <summary>Reads a serialized KeyValue into a buffer, with the same checks as <see cref="Read"/>.</summary>
    public void Verify(ReadOnlySpan<byte> key, in KeyVersion version, RecordBuffer buffer) =>
        ReadFields(key, version, buffer);

    /// <inheritdoc cref="IBackend.ReadMany"/>
    public int ReadMany(ReadOnlySpan<RecordLocation> records, IRecordVisitor taker) => backend.ReadMany(records, taker);

    /// <summary>
    /// Passes the next few small records of a batch to a visitor, which checks each with
    /// <see cref="KeyValueCodec.IsExactly"/>. That fast check also rejects valid records whose protobuf fields are in
    /// an unusual order, so if no record was accepted, read the next one individually.
    /// </summary>
    /// <returns>The number of records that the visitor accepted, and the number that it should have got.</returns>
    public (int Read, int Wanted) ReadSmall(
        KeyBatch batch, int first, int recordsMax, long bytesEnough, IRecordVisitor taker)
    {
        Span<RecordLocation> records = stackalloc RecordLocation[RecordsPerRead];
        int count = 0, most = Math.Min(recordsMax, Math.Min(RecordsPerRead, batch.Count - first));
        for (long size = 0; count < most && size < bytesEnough && !batch.Version(first + count).IsLarge; count++)
            size += (records[count] = batch.Version(first + count).Location).Size;
        return count < 2 ? default : (backend.ReadMany(records[..count], taker), count);
    }

    private bool TryReadPut(ReadOnlySpan<byte> key, RecordLocation record, RecordBuffer buffer)
    {
        while (!TryReadBytes(record, tombstone: false, buffer))
        {
            // Collection and snapshots publish a record's new location before the old one becomes unreadable.
            if (!store.View.Index.TryGetExact(key, record.Revision, out KeyVersion now) || now.Location == record)
                return false;
            record = now.Location;
        }
        return true;
    }

    private RecordFields ReadFields(ReadOnlySpan<byte> key, in KeyVersion version, RecordBuffer buffer)
    {
        if (!TryReadPut(key, version.Location, buffer))
            throw new RecordMissingException(version.Revision);
        if (!KeyValueCodec.TryDecode(buffer.WrittenSpan, out RecordFields fields))
            throw new BackendCorruptedException(version.Revision, "it is not a valid KeyValue");
        // Also accept the empty record that etcd's "snapshot restore --bump-revision" writes; see IndexBuilder.
        bool matches = Matches(key, version, fields) || (key.Length == 0 && buffer.WrittenSpan.IsEmpty);
        return matches ? fields : throw new BackendCorruptedException(version.Revision, "it does not match the index");
    }

    private static bool Matches(ReadOnlySpan<byte> key, in KeyVersion version, in RecordFields fields) =>
        fields.ModRevision == version.Main && fields.CreateRevision == version.Create
        && fields.Version == version.Version && fields.Lease == version.Lease
        && fields.Key.SequenceEqual(key);

    private static RecordBuffer TakeBuffer()
    {
        RecordBuffer buffer = s_buffer ?? new RecordBuffer();
        s_buffer = null;
        buffer.Clear();
        return buffer;
    }

    private static void GiveBack(RecordBuffer buffer)
    {
        if (buffer.Capacity > LargestKeptBuffer)
            buffer.Dispose();
        s_buffer = buffer;
    }
}
