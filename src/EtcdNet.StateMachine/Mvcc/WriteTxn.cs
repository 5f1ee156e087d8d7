using System.Diagnostics.CodeAnalysis;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.StateMachine.Mvcc.Index;
using Google.Protobuf;
using Found = EtcdNet.StateMachine.Mvcc.RangeReader.Found;

namespace EtcdNet.StateMachine.Mvcc;

/// <summary>
/// Writes the changes of one main revision. All checks that can reject a request must run before the first change,
/// because there is no rollback. A backend failure terminates the process.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "The record buffer keeps only a small pooled array.")]
internal sealed class WriteTxn(MvccStore store, IBackend backend)
{
    private const int DeleteBatchKeys = 1024;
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
    public ReadView View => new(store.Index.Root, Revision, store.WorkingCompactRevision);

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
    public KeyValue? Get(ReadOnlySpan<byte> key)
    {
        KeyHistory? item = store.Index.Find(key);
        return item is null || item.Last.IsTombstone ? null : store.Ranges.Read(new Found(item, item.Last));
    }

    /// <summary>Stores a value. The lease must exist or be 0.</summary>
    public void Put(ByteString key, ByteString value, long lease)
    {
        KeyHistory? item = store.Index.Find(key.Span);
        KeyVersion last = item?.Last ?? default;
        bool exists = item is not null && !last.IsTombstone;
        long main = _begin + 1;
        var version = new KeyVersion(main, _changes, exists ? last.Create : main, exists ? last.Version + 1 : 1, lease != 0);
        var fields = new RecordFields
        {
            Key = key.Span, CreateRevision = version.Create, ModRevision = main, Version = version.Version, Value = value.Span, Lease = lease,
        };
        version = version with { Size = WriteRecord(version, fields) };
        bool isNew = item is null;
        item = Append(item, key, version, exists);
        store.SizeObserver?.OnChanged(item, last, version.Size);
        if (lease != 0)
            store.Leases.Attach(lease, item.Key);
        else if (exists && last.HasLease)
            store.Leases.Detach(item.Key);
        _events?.Add(new StoreEvent(version.Revision, Event.Types.EventType.Put, new KeyValue
        {
            Key = isNew ? key : UnsafeByteOperations.UnsafeWrap(item.Key),
            CreateRevision = version.Create, ModRevision = main, Version = version.Version, Value = value, Lease = lease,
        }, item.PairBeforeLast));
        CountLastEvent();
        _changes++;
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
        // Users delete keys to recover from low memory, so a delete must allocate little. Collect a limited number of
        // keys at a time, unless the response needs all deleted pairs.
        bool readsPrevious = previous is not null && budget is not null;
        long batchSize = readsPrevious ? long.MaxValue : DeleteBatchKeys;
        var found = new List<Found>();
        long deleted = 0;
        for (KeyRange rest = range; ; rest = range.From(found[^1].Item.Key))
        {
            found.Clear();
            RangeReader.Collect(store.Index.Root, rest, _begin + 1, batchSize, found);
            if (readsPrevious)
                store.Ranges.ReadAll(found, previous!, budget!);
            foreach (Found entry in found)
                Delete(entry);
            deleted += found.Count;
            if (found.Count < batchSize)
                break;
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

    private void Delete(in Found entry)
    {
        var version = new KeyVersion(_begin + 1, _changes, 0, 0, false);
        WriteRecord(version, new RecordFields { Key = entry.Item.Key });
        entry.Item.Append(version);
        store.SizeObserver?.OnChanged(entry.Item, entry.Version, size: 0);
        store.Index.ChangeLiveness(entry.Item.Key, -1, version.Main);
        store.QueueForPruning(entry.Item);
        if (entry.Version.HasLease)
            store.Leases.Detach(entry.Item.Key);
        _events?.Add(new StoreEvent(
            version.Revision, Event.Types.EventType.Delete,
            new KeyValue { Key = UnsafeByteOperations.UnsafeWrap(entry.Item.Key), ModRevision = version.Main }, entry.Item.PairBeforeLast));
        CountLastEvent();
        _changes++;
    }

    private void CountLastEvent()
    {
        if (_events is not null && (_eventBytes += _events[^1].Footprint) > _eventBytesMax)
            _events = null;
    }

    private KeyHistory Append(KeyHistory? item, ByteString key, in KeyVersion version, bool exists)
    {
        if (item is null)
        {
            item = new KeyHistory(key.ToByteArray(), version, store.VersionTable);
            store.Index.Insert(item, version.Main);
            return item;
        }
        item.Append(version);
        if (!exists)
            store.Index.ChangeLiveness(item.Key, +1, version.Main);
        store.QueueForPruning(item);
        return item;
    }

    /// <summary>Writes a record and returns its size in bytes.</summary>
    private int WriteRecord(in KeyVersion version, in RecordFields fields)
    {
        _record.Clear();
        KeyValueCodec.Encode(fields, _record);
        uint crc = backend.Put(version.Revision, version.IsTombstone, _record.WrittenSpan);
        store.RecordCount++;
        store.RecordCrcSum += crc;
        store.PutCrcSum += version.IsTombstone ? 0 : crc;
        int size = _record.WrittenSpan.Length;
        if (size > KeptRecordBytesMax)
            _record.Dispose();
        return size;
    }
}
