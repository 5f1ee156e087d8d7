using EtcdNet.Protocol.Mvccpb;
using Google.Protobuf;

namespace EtcdNet.StateMachine.Mvcc;

/// <summary>Reads records and checks that they are those the index means. Any thread.</summary>
internal sealed class RecordReader(IBackend backend)
{
    // What is larger goes back to the pool at once.
    private const int LargestKeptBuffer = 64 << 10;

    [ThreadStatic]
    private static RecordBuffer? s_buffer;

    /// <summary>The pair of a version that is no tombstone.</summary>
    /// <exception cref="RecordMissingException">It is not there, as happens to readers that compaction overtook.</exception>
    /// <exception cref="BackendDamagedException">It is not what the index says.</exception>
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

    /// <summary>A record by its revision alone; null when it is not there.</summary>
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

    /// <summary>How long the stored bytes of a put are.</summary>
    /// <exception cref="RecordMissingException">It is not there, as happens to readers that compaction overtook.</exception>
    public int SizeOf(Revision revision)
    {
        RecordBuffer buffer = TakeBuffer();
        ReadBytes(revision, tombstone: false, buffer);
        int size = buffer.WrittenSpan.Length;
        GiveBack(buffer);
        return size;
    }

    /// <summary>The stored bytes of a record, appended to a buffer.</summary>
    public void ReadBytes(Revision revision, bool tombstone, RecordBuffer buffer)
    {
        if (!backend.TryRead(revision, buffer, out RecordInfo info))
            throw new RecordMissingException(revision);
        if (info.Tombstone != tombstone)
            throw new BackendDamagedException(revision, "put and tombstone are confused");
    }

    /// <summary>Appends a stored record, which is a marshalled KeyValue, after the same checks as <see cref="Read"/>; the buffer must be empty.</summary>
    public void Verify(KeyHistory item, in KeyVersion version, RecordBuffer buffer) => ReadFields(item, version, buffer);

    /// <summary>
    /// Reads the records of several puts for a taker that judges each with <see cref="IsMeant"/>; <see cref="Verify"/> has the last word on one that it refuses.
    /// </summary>
    /// <returns>How many the taker has taken.</returns>
    public int ReadMany(ReadOnlySpan<Revision> revisions, IRecordTaker taker) => backend.ReadMany(revisions, taker);

    /// <summary>Whether a stored record is the put that the index means.</summary>
    public static bool IsMeant(KeyHistory item, in KeyVersion version, bool isTombstone, ReadOnlySpan<byte> record) =>
        !isTombstone && RecordCodec.IsExactly(record, item.Key, version);

    private RecordFields ReadFields(KeyHistory item, in KeyVersion version, RecordBuffer buffer)
    {
        ReadBytes(version.Revision, tombstone: false, buffer);
        if (!RecordCodec.TryDecode(buffer.WrittenSpan, out RecordFields fields))
            throw new BackendDamagedException(version.Revision, "it is no KeyValue");
        // The pair that moves the revision on after a restore, see IndexBuilder.
        bool matches = Matches(item, version, fields) || (item.Key.Length == 0 && buffer.WrittenSpan.IsEmpty);
        return matches ? fields : throw new BackendDamagedException(version.Revision, "it is not the record that the index means");
    }

    private static bool Matches(KeyHistory item, in KeyVersion version, in RecordFields fields) =>
        fields.ModRevision == version.Main && fields.CreateRevision == version.Create
        && fields.Version == version.Version && (fields.Lease != 0) == version.HasLease
        && fields.Key.SequenceEqual(item.Key);

    // Not cleared before it is overwritten: that counts with values of a megabyte.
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
