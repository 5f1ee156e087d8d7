using System.Diagnostics.CodeAnalysis;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.StateMachine.Mvcc.Index;
using EtcdNet.StateMachine.Slabs;
using Google.Protobuf;

namespace EtcdNet.StateMachine.Mvcc;

/// <summary>
/// Writes the changes of one main revision. All checks that can reject a request must run before the first change,
/// because there is no rollback. A backend failure terminates the process.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "The record buffer keeps only a small pooled array.")]
internal sealed class WriteTxn(MvccStore store, IBackend backend)
{
    private const int DeleteBatchKeys = 256;
    private const int KeptRecordBytesMax = 64 << 10;

    private readonly RecordBuffer _record = new();
    private List<StoreEvent>? _events;
    private long _eventBytes;
    private long _eventBytesMax;
    private long _begin;
    private int _changes;
    private int _operations;

    /// <summary>
    /// The revision that reads in this transaction see. It advances with the transaction's first change.
    /// </summary>
    public long Revision => _changes > 0 ? _begin + 1 : _begin;

    /// <summary>A view that includes this transaction's changes.</summary>
    public ReadView View => store.WorkingView(Revision);

    /// <summary>Starts a new transaction. The same object is reused for all transactions.</summary>
    /// <param name="revision">The store's revision before the transaction.</param>
    /// <param name="events">The list that receives the events, or null if they are not needed.</param>
    /// <param name="eventBytesMax">The memory above which the events are discarded.</param>
    public void Start(long revision, List<StoreEvent>? events, long eventBytesMax)
    {
        _begin = revision;
        _changes = 0;
        _operations = 0;
        (_events, _eventBytes, _eventBytesMax) = (events, 0, eventBytesMax);
    }

    /// <summary>Counts a range read in the metrics.</summary>
    public void NoteRange()
    {
        _operations++;
        store.CountRange();
    }

    /// <summary>
    /// Returns a key's current key-value pair in this transaction, or null if the key does not exist.
    /// </summary>
    public KeyValue? Get(ByteString key) =>
        store.Index.Newest(key.Span) is { IsTombstone: false } newest ? store.Records.Read(key, newest) : null;

    /// <summary>Stores a value. The lease must exist, be 0, or be the one that the key already has.</summary>
    public void Put(ByteString key, ByteString value, long lease)
    {
        KeyVersion last = store.Index.Newest(key.Span);
        var fields = new RecordFields { Key = key.Span, Value = value.Span, Lease = lease, ModRevision = _begin + 1 };
        (fields.CreateRevision, fields.Version) = (last.IsTombstone ? _begin + 1 : last.Create, last.Version + 1);
        KeyVersion version = Write(fields, last);
        if (last.HasLease && last.Lease != lease)
            store.Leases.Detach(last.Lease, key.Memory);
        if (lease != 0)
            store.Leases.Attach(lease, SharedKey(key));
        if (_events is not null)
            AddEvent(key, value, version, last);
        _operations++;
        store.PutTotal++;
        store.PutBytesTotal += key.Length + value.Length;
    }

    /// <summary>Deletes the keys in a range.</summary>
    /// <param name="range">The range to delete.</param>
    /// <param name="previous">Receives the deleted key-value pairs.</param>
    /// <param name="budget">The memory limit for the deleted pairs, or null if they are not needed.</param>
    /// <returns>The number of keys deleted.</returns>
    public long DeleteRange(in KeyRange range, ICollection<KeyValue>? previous = null, ResponseBudget? budget = null)
    {
        // Users delete keys to recover from low memory, so a delete copies only a few keys at a time.
        IndexReader index = store.Index.WorkingReader;
        long deleted = index.Count(range, _begin + 1);
        var batch = new KeyBatch();
        for (long left = deleted; left > 0; left -= batch.Count)
        {
            KeyRange rest = left == deleted ? range : range.After(batch.Key(batch.Count - 1).Span);
            batch.Fill(index, rest, _begin + 1, (int)Math.Min(left, DeleteBatchKeys));
            Invariant.Check(batch.Count > 0);
            if (previous is not null && budget is not null)
                store.Ranges.Read(batch, withValue: true, previous, budget);
            for (int i = 0; i < batch.Count; i++)
                Delete(batch, i);
        }

        _operations++;
        store.DeleteTotal += deleted;
        return deleted;
    }

    /// <summary>Ends the transaction.</summary>
    public void End()
    {
        if (_operations > 1)
            store.TxnTotal++;
        if (_changes > 0)
            store.Commit(_begin + 1, _events, _eventBytes);
        else
            store.Abandon(_events);
    }

    private void Delete(KeyBatch batch, int index)
    {
        ref readonly KeyVersion last = ref batch.Version(index);
        KeyVersion version = Write(new RecordFields { Key = batch.Key(index).Span }, last);
        if (last.HasLease)
            store.Leases.Detach(last.Lease, batch.Key(index));
        if (_events is not null)
            AddEvent(batch.CopyKey(index), ByteString.Empty, version, last);
    }

    // A lease retains a long key, so give it the index's array.
    private ReadOnlyMemory<byte> SharedKey(ByteString key) =>
        key.Length > Page.KeyBytesMax ? store.Index.WorkingReader.FindKey(key.Span) : key.Memory;

    private void AddEvent(ByteString key, ByteString value, in KeyVersion version, in KeyVersion last)
    {
        RecordLocation? previous = last.IsTombstone ? null : last.Location;
        // As in etcd, prev_kv ignores earlier changes in the same transaction.
        if (last.Main == version.Main)
            store.Index.WorkingReader.TryGetChange(key.Span, version.Revision, out _, out previous);
        KeyValue pair = store.Records.Read(key, version, withValue: false);
        pair.Value = value;
        Event.Types.EventType type = version.IsTombstone ? Event.Types.EventType.Delete : Event.Types.EventType.Put;
        _events!.Add(new StoreEvent(version.Revision, type, pair, previous));
        if ((_eventBytes += _events[^1].Footprint) > _eventBytesMax)
            _events = null;
    }

    /// <summary>Writes the next change to the backend and the index.</summary>
    private KeyVersion Write(in RecordFields fields, in KeyVersion last)
    {
        var version = new KeyVersion { Main = _begin + 1, Sub = _changes++, Lease = fields.Lease };
        (version.Create, version.Version) = (fields.CreateRevision, fields.Version);
        Invariant.Check(last.Revision < version.Revision);
        _record.Clear();
        KeyValueCodec.Encode(fields, _record);
        RecordInfo info = backend.Put(version.Revision, version.IsTombstone, _record.WrittenSpan);
        (version.Address, version.Size, version.Crc) = (info.Address, _record.WrittenSpan.Length, info.Crc);
        if (version.Size > KeptRecordBytesMax)
            _record.Dispose();
        store.Index.Set(fields.Key, version);
        store.RecordCount++;
        store.RecordCrcSum += info.Crc;
        store.PutCrcSum += version.IsTombstone ? 0 : info.Crc;
        store.SizeObserver?.OnChanged(
            fields.Key, last.IsTombstone ? 0 : last.Size, version.IsTombstone ? 0 : version.Size);
        return version;
    }
}
