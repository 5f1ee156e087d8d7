using EtcdNet.Core.Calls;
using EtcdNet.Memory;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Protocol.Wire;
using EtcdNet.StateMachine.Mvcc;
using Google.Protobuf;

namespace EtcdNet.Core.Watch;

/// <summary>
/// Writes control responses and events to one stream. If the transport accepts raw bytes, only the short prefix before
/// the events is serialized per watcher. Not thread-safe.
/// </summary>
internal sealed partial class WatchResponseWriter(
    IResponseStream<WatchResponse> output, IHeaderSource headers, IHistory history, WatchHub hub)
{
    // The shared pool would keep larger arrays, outside the memory budget.
    private const int PooledBytesMax = 32 << 10;

    private readonly IRawResponseStream? _raw = output as IRawResponseStream;
    private readonly WatchResponse _head = new() { Header = new ResponseHeader() };
    private byte[] _buffer = new byte[128];
    private long _events;
    private bool _dirty;

    /// <summary>Writes a control response.</summary>
    public ValueTask WriteControlAsync(WatchResponse answer, CancellationToken cancellation) =>
        _raw is null
            ? output.WriteAsync(answer, cancellation)
            : _raw.WriteRawAsync(Marshal(answer), ReadOnlyMemory<byte>.Empty, cancellation);

    /// <summary>Returns the number of events that were written since the last call.</summary>
    public long TakeEventCount()
    {
        (long events, _events) = (_events, 0);
        return events;
    }

    /// <summary>
    /// Prepares events for a watcher that requested prev_kv. If it returns false, the previous values do not fit in
    /// memory, and only <see cref="WriteUnsharedAsync"/> may write the events.
    /// </summary>
    public bool TryLoadPrevious(IEnumerable<WatchEvent> events)
    {
        foreach (WatchEvent one in events)
        {
            if (!one.TryLoadPrevious(history))
                return false;
        }
        return true;
    }

    /// <summary>Writes the live events of one revision.</summary>
    public ValueTask WriteEventsAsync(HubWatcher watcher, EventSlice slice, CancellationToken cancellation)
    {
        if (_raw is null || slice.Events is not [var one])
            return WriteEventsAsync(watcher, slice.Events, slice.Batch.Revision, cancellation);
        return WriteEventAsync(watcher, one.Revision, one.Encode(PreviousFrom(watcher)), cancellation);
    }

    /// <summary>
    /// Serializes a small event that only this watcher receives into a pooled array, which must be passed to
    /// <see cref="WritePooledAsync"/>. Returns false for other slices.
    /// </summary>
    public bool TryEncodePooled(HubWatcher watcher, EventSlice slice, out byte[] bytes, out int length)
    {
        (bytes, length) = ([], 0);
        if (_raw is null || !slice.IsForOne || slice.Events is not [{ Source.Footprint: <= PooledBytesMax } one])
            return false;
        if (watcher.PreviousPair && one.Source.Previous is not null && one.SizeMax(withPrevious: true) is var size
            && (size > PooledBytesMax / 2 || !one.HasRoomFor(size)))
            return false;
        Event message = one.NewMessage(PreviousFrom(watcher));
        bytes = BoundedArrayPool.Instance.Rent(message.CalculateSize() + NestedField.PrefixBytesMax);
        length = WatchEvent.Marshal(message, bytes);
        return true;
    }

    /// <summary>Writes the result of <see cref="TryEncodePooled"/>, and returns its array to the pool.</summary>
    public async ValueTask WritePooledAsync(
        HubWatcher watcher, EventBatch batch, byte[] bytes, int length, CancellationToken cancellation)
    {
        // The batch's size includes only a copy without prev_kv.
        if (watcher.PreviousPair)
            batch.Grow(length);
        try
        {
            await WriteEventAsync(watcher, batch.Revision, bytes.AsMemory(0, length), cancellation);
        }
        finally
        {
            if (watcher.PreviousPair)
                batch.Grow(-length);
            BoundedArrayPool.Instance.Return(bytes);
        }
    }

    /// <summary>Writes events in as many messages as their <see cref="MessagePlan"/> needs.</summary>
    public ValueTask WriteEventsAsync(
        HubWatcher watcher, IEnumerable<WatchEvent> events, long revision, CancellationToken cancellation)
    {
        MessagePlan plan = NewPlan(watcher);
        foreach (WatchEvent one in events)
            plan.Add(one.Revision, one.Encode(PreviousFrom(watcher)).Length);
        return WriteMessagesAsync(watcher, events, plan, revision, cancellation);
    }

    /// <summary>Sends what was written.</summary>
    public ValueTask FlushAsync(CancellationToken cancellation)
    {
        if (!_dirty)
            return ValueTask.CompletedTask;
        _dirty = false;
        return _raw!.FlushAsync(cancellation);
    }

    private IHistory? PreviousFrom(HubWatcher watcher) => watcher.PreviousPair ? history : null;

    private void Count(int events)
    {
        _events += events;
        hub.CountEvents(events);
    }

    private MessagePlan NewPlan(HubWatcher watcher) => new(watcher.Fragment ? hub.Options.FragmentBytes : null);

    /// <summary>Writes messages of known sizes one event at a time, so that no message is copied as a whole.</summary>
    private async ValueTask WriteMessagesAsync(
        HubWatcher watcher, IEnumerable<WatchEvent> events, MessagePlan plan, long revision,
        CancellationToken cancellation)
    {
        using IEnumerator<WatchEvent> source = events.GetEnumerator();
        foreach ((int count, long size, bool more) in plan.Messages)
        {
            WatchResponse? response = null;
            if (_raw is null)
                response = new() { Header = headers.Header(revision), WatchId = watcher.Id, Fragment = more };
            else
                await _raw.BeginRawAsync(HeadOf(watcher.Id, revision, more), size, cancellation);
            for (long left = size, written = 1; written <= count; written++)
            {
                ReadOnlyMemory<byte> bytes = source.MoveNext() ? source.Current.Encode(PreviousFrom(watcher)) : default;
                if (bytes.IsEmpty || bytes.Length > left || (bytes.Length == left) != (written == count))
                    throw Overtaken();
                left -= bytes.Length;
                watcher.LastRevision = source.Current.Revision;
                if (response is null)
                    await _raw!.WritePartAsync(bytes, cancellation);
                else
                    response.Events.Add(source.Current.NewMessage(PreviousFrom(watcher)));
            }
            if (response is not null)
                await output.WriteAsync(response, cancellation);
            Count(count);
        }
    }

    private ValueTask WriteEventAsync(
        HubWatcher watcher, long revision, ReadOnlyMemory<byte> encoded, CancellationToken cancellation)
    {
        Count(1);
        watcher.LastRevision = revision;
        return _raw!.WriteRawAsync(HeadOf(watcher.Id, revision, fragment: false), encoded, cancellation);
    }

    /// <summary>Serializes the fields that precede the events of a response.</summary>
    private ReadOnlyMemory<byte> HeadOf(long id, long revision, bool fragment)
    {
        // Refresh the header each time: the term may have changed while a slow client blocked the last write.
        headers.Complete(_head.Header);
        _head.Header.Revision = revision;
        _head.WatchId = id;
        _head.Fragment = fragment;
        return Marshal(_head);
    }

    /// <summary>Serializes a response without events. The bytes are valid until the next call.</summary>
    private ReadOnlyMemory<byte> Marshal(WatchResponse head)
    {
        int size = head.CalculateSize();
        if (_buffer.Length < size)
            _buffer = new byte[size];
        head.WriteTo(_buffer.AsSpan(0, size));
        _dirty = true;
        return _buffer.AsMemory(0, size);
    }
}
