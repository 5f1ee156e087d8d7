using EtcdNet.Core.Auth;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Mvcc;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Watch;

/// <summary>One change in a transaction. A null value is a deletion.</summary>
internal readonly record struct Change(string Key, string? Value);

/// <summary>An in-memory history of all events since revision 2. It notifies its sink as the applier does.</summary>
internal sealed class FakeStore : IHistory
{
    private readonly Lock _gate = new();
    private readonly List<StoreEvent[]> _revisions = [];
    private readonly Dictionary<string, StoreEvent> _live = [];
    private int _opened;

    public IWatchSink? Sink { get; set; }

    /// <summary>Called on the reader's thread before each cursor read.</summary>
    public Action? BeforeRead { get; set; }

    /// <summary>Called on the reader's thread before a previous value is read.</summary>
    public Action? BeforeReadValue { get; set; }

    public long CursorBytesWanted { get; init; }

    /// <summary>Whether cursors report all the memory that they may use.</summary>
    public bool FillsCursors { get; init; }

    public int Opened => Volatile.Read(ref _opened);

    public long CurrentRevision
    {
        get
        {
            lock (_gate)
                return _revisions.Count + 1;
        }
    }

    public long CompactRevision { get; private set; }

    public long Put(string key, string value) => Commit(new Change(key, value));

    public long Delete(string key) => Commit(new Change(key, null));

    /// <summary>Applies a transaction and notifies the sink.</summary>
    public long Commit(params Change[] changes)
    {
        (long revision, StoreEvent[] events) = Store(changes);
        Sink?.OnEvents(revision, events);
        return revision;
    }

    /// <summary>Publishes a revision without notifying the sink.</summary>
    public (long Revision, StoreEvent[] Events) Store(params Change[] changes)
    {
        lock (_gate)
        {
            long revision = _revisions.Count + 2;
            var events = new StoreEvent[changes.Length];
            for (int i = 0; i < events.Length; i++)
                events[i] = Apply(new Revision(revision, i), changes[i]);
            _revisions.Add(events);
            return (revision, events);
        }
    }

    public void Compact(long revision)
    {
        lock (_gate)
            CompactRevision = revision;
    }

    /// <summary>Returns the events that match a predicate, starting at the given revision.</summary>
    public List<StoreEvent> Expected(long from, Func<StoreEvent, bool> wanted)
    {
        lock (_gate)
            return [.. _revisions.SelectMany(static events => events).Where(one => one.Revision.Main >= from && wanted(one))];
    }

    public IHistoryCursor Open(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> rangeEnd, long from, long to, long bytesMax)
    {
        Interlocked.Increment(ref _opened);
        Check(from);
        return new Cursor(this, new WatchRange(key, rangeEnd), from, to) { Bytes = FillsCursors ? bytesMax : 0 };
    }

    public KeyValue? Read(ReadOnlySpan<byte> key, in RecordLocation record)
    {
        Revision revision = record.Revision;
        BeforeReadValue?.Invoke();
        lock (_gate)
        {
            if (revision.Main < CompactRevision)
                return null;
            StoreEvent found = _revisions[(int)revision.Main - 2][revision.Sub];
            Assert.True(key.SequenceEqual(found.KeyValue.Key.Span));
            return found.Type == Event.Types.EventType.Put ? found.KeyValue : null;
        }
    }

    private void Check(long from)
    {
        if (from < CompactRevision)
            throw EtcdError.Compacted.ToException();
    }

    private StoreEvent Apply(Revision revision, Change change)
    {
        StoreEvent? before = _live.GetValueOrDefault(change.Key);
        RecordLocation? previous =
            before is null ? null : new RecordLocation(before.Revision, 0, before.KeyValue.CalculateSize());
        KeyValue? old = before?.KeyValue;
        var pair = new KeyValue { Key = ByteString.CopyFromUtf8(change.Key), ModRevision = revision.Main };
        if (change.Value is null)
        {
            _live.Remove(change.Key);
            return new StoreEvent(revision, Event.Types.EventType.Delete, pair, previous);
        }
        pair.Value = ByteString.CopyFromUtf8(change.Value);
        pair.CreateRevision = old?.CreateRevision ?? revision.Main;
        pair.Version = (old?.Version ?? 0) + 1;
        var put = new StoreEvent(revision, Event.Types.EventType.Put, pair, previous);
        _live[change.Key] = put;
        return put;
    }

    private sealed class Cursor(FakeStore store, WatchRange range, long from, long to) : IHistoryCursor
    {
        private long _next = Math.Max(from, 2); // the first event has revision 2
        private int _taken;

        public long Bytes { get; init; }

        public int PeekRecordBytes()
        {
            lock (store._gate)
            {
                store.Check(_next);
                for (long main = _next; main <= to; main++)
                {
                    if (store._revisions[(int)main - 2].Skip(main == _next ? _taken : 0)
                        .FirstOrDefault(one => range.Contains(one.KeyValue.Key.Span)) is { } next)
                        return next.KeyValue.CalculateSize();
                }
                return 0;
            }
        }

        public long ReadNext(List<StoreEvent> events, int maxEvents, bool canSplit)
        {
            store.BeforeRead?.Invoke();
            lock (store._gate)
            {
                store.Check(_next);
                int start = events.Count;
                for (; _next <= to && events.Count - start < maxEvents; _next++, _taken = 0)
                {
                    for (StoreEvent[] all = store._revisions[(int)_next - 2]; _taken < all.Length; _taken++)
                    {
                        if (!range.Contains(all[_taken].KeyValue.Key.Span))
                            continue;
                        if (canSplit && events.Count - start == maxEvents)
                            return _next - 1;
                        events.Add(all[_taken]);
                    }
                }
                return Math.Min(_next - 1, to);
            }
        }

        public void Dispose()
        {
        }
    }
}
