using EtcdNet.Protocol.Mvccpb;
using Google.Protobuf;

namespace EtcdNet.StateMachine.Mvcc;

/// <summary>Reads records and verifies that they match the index. Thread-safe.</summary>
internal sealed class RecordReader(IBackend backend)
{
    // The largest read buffer that is kept for reuse, in bytes. Larger ones return to the pool immediately.
    private const int LargestKeptBuffer = 64 << 10;

    [ThreadStatic]
    private static RecordBuffer? s_buffer;

    /// <summary>Reads the key-value pair of a version, which must not be a tombstone.</summary>
    /// <exception cref="RecordMissingException">
    /// The record is missing, for example after a concurrent compaction.
    /// </exception>
    /// <exception cref="BackendCorruptedException">The record does not match the index.</exception>
    public KeyValue Read(KeyHistory item, in KeyVersion version, bool withValue = true)
    {
        var pair = new KeyValue
        {
            Key = UnsafeByteOperations.UnsafeWrap(item.Key),
            CreateRevision = version.Create,
            ModRevision = version.Main,
            Version = version.Version,
        };
        if (!withValue && !version.HasLease)
            return pair;
        RecordBuffer buffer = TakeBuffer();
        RecordFields fields = ReadFields(item, version, buffer);
        pair.Lease = fields.Lease;
        if (withValue)
            pair.Value = Copy(fields.Value);
        GiveBack(buffer);
        return pair;
    }

    /// <summary>
    /// Reads the key-value pair at a revision. Returns null if the record is missing or is a tombstone.
    /// </summary>
    public KeyValue? TryRead(Revision revision)
    {
        RecordBuffer buffer = TakeBuffer();
        try
        {
            return backend.TryRead(revision, buffer, out RecordInfo info) && !info.Tombstone ? KeyValue.Parser.ParseFrom(buffer.WrittenSpan) : null;
        }
        catch (RecordMissingException)
        {
            return null;
        }
        finally
        {
            GiveBack(buffer);
        }
    }

    /// <summary>Returns the stored size of a put record.</summary>
    /// <exception cref="RecordMissingException">
    /// The record is missing, for example after a concurrent compaction.
    /// </exception>
    public int SizeOf(Revision revision)
    {
        RecordBuffer buffer = TakeBuffer();
        ReadBytes(revision, tombstone: false, buffer);
        int size = buffer.WrittenSpan.Length;
        GiveBack(buffer);
        return size;
    }

    /// <summary>Appends the stored bytes of a record to a buffer.</summary>
    public void ReadBytes(Revision revision, bool tombstone, RecordBuffer buffer)
    {
        if (!backend.TryRead(revision, buffer, out RecordInfo info))
            throw new RecordMissingException(revision);
        if (info.Tombstone != tombstone)
            throw new BackendCorruptedException(revision, "its tombstone flag does not match the index");
    }

    /// <summary>Reads a serialized KeyValue into an empty buffer, with the same checks as <see cref="Read"/>.</summary>
    public void Verify(KeyHistory item, in KeyVersion version, RecordBuffer buffer) => ReadFields(item, version, buffer);

    /// <summary>
    /// Passes several put records to a visitor, which checks each with <see cref="MatchesIndex"/>. That fast check also
    /// rejects valid records whose protobuf fields are in an unusual order, so reread a rejected record with
    /// <see cref="Verify"/>, which decodes it fully.
    /// </summary>
    /// <returns>The number of records that the visitor accepted.</returns>
    public int ReadMany(ReadOnlySpan<Revision> revisions, IRecordVisitor taker) => backend.ReadMany(revisions, taker);

    /// <summary>Returns true if a stored record is the put that the index refers to.</summary>
    public static bool MatchesIndex(
        KeyHistory item, in KeyVersion version, bool isTombstone, ReadOnlySpan<byte> record) =>
        !isTombstone && KeyValueCodec.IsExactly(record, item.Key, version);

    private RecordFields ReadFields(KeyHistory item, in KeyVersion version, RecordBuffer buffer)
    {
        ReadBytes(version.Revision, tombstone: false, buffer);
        if (!KeyValueCodec.TryDecode(buffer.WrittenSpan, out RecordFields fields))
            throw new BackendCorruptedException(version.Revision, "it is not a valid KeyValue");
        // Also accept the empty record that etcd's "snapshot restore --bump-revision" writes; see IndexBuilder.
        bool matches = Matches(item, version, fields) || (item.Key.Length == 0 && buffer.WrittenSpan.IsEmpty);
        return matches ? fields : throw new BackendCorruptedException(version.Revision, "it does not match the index");
    }

    private static bool Matches(KeyHistory item, in KeyVersion version, in RecordFields fields) =>
        fields.ModRevision == version.Main && fields.CreateRevision == version.Create
        && fields.Version == version.Version && (fields.Lease != 0) == version.HasLease
        && fields.Key.SequenceEqual(item.Key);

    // Skip zeroing the array, which is a significant cost for megabyte-sized values.
    private static ByteString Copy(ReadOnlySpan<byte> value)
    {
        byte[] copy = GC.AllocateUninitializedArray<byte>(value.Length);
        value.CopyTo(copy);
        return UnsafeByteOperations.UnsafeWrap(copy);
    }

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
