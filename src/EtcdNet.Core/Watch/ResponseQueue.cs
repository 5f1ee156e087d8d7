using System.Buffers;

namespace EtcdNet.Core.Watch;

/// <summary>A queued control response (create, cancel or progress), or queued events for a watcher.</summary>
/// <param name="Target">
/// The control response (<see cref="WatchResponse"/>) or the receiving watcher (<see cref="HubWatcher"/>).
/// </param>
/// <param name="Slice">The events of one revision; null for a control response.</param>
internal readonly record struct QueuedResponse(object Target, EventSlice? Slice);

/// <summary>
/// An ordered list of pending responses. There can be thousands of streams, so large arrays return to a shared pool
/// when the list is cleared.
/// </summary>
internal sealed class ResponseQueue(StreamMemory memory)
{
    // Most streams never have more pending responses than this.
    private const int FirstCapacity = 2;
    private const int CapacityMin = 16;

    private QueuedResponse[] _items = [];
    private EventBatch? _newest;

    /// <summary>The number of pending responses.</summary>
    public int Count { get; private set; }

    /// <summary>The memory of the batches that the queue holds. The watchers of a stream share them.</summary>
    public long EventBytes { get; private set; }

    /// <summary>The session memory that is free once the responses are written.</summary>
    public long SessionBytes { get; set; }

    public QueuedResponse this[int index] => _items[index];

    /// <summary>Returns whether the last queued events belong to a batch.</summary>
    public bool EndsWith(EventBatch batch) => batch == _newest;

    public void Add(QueuedResponse response)
    {
        if (response.Slice?.Batch is { } batch && batch != _newest)
        {
            batch.Hold();
            memory.AddHeld(batch.ApproximateSize);
            (_newest, EventBytes) = (batch, EventBytes + batch.ApproximateSize);
        }
        if (Count == _items.Length)
            Grow();
        _items[Count++] = response;
    }

    /// <summary>Removes all responses and releases their memory.</summary>
    public void Clear()
    {
        EventBatch? released = null;
        foreach (QueuedResponse response in _items.AsSpan(0, Count))
        {
            if (response.Slice?.Batch is { } batch && batch != released)
                (released = batch).Release();
        }
        memory.AddHeld(-EventBytes);
        if (SessionBytes > 0)
            memory.RemoveSession(SessionBytes);
        (_newest, EventBytes, SessionBytes) = (null, 0, 0);
        if (_items.Length > CapacityMin)
        {
            Return();
            (_items, Count) = ([], 0);
        }
        _items.AsSpan(0, Count).Clear();
        Count = 0;
    }

    private void Grow()
    {
        QueuedResponse[] larger = Count == 0 ? new QueuedResponse[FirstCapacity] : ArrayPool<QueuedResponse>.Shared.Rent(Math.Max(CapacityMin, 2 * Count));
        _items.AsSpan(0, Count).CopyTo(larger);
        Return();
        _items = larger;
    }

    private void Return()
    {
        if (_items.Length < CapacityMin)
            return;
        _items.AsSpan(0, Count).Clear();
        ArrayPool<QueuedResponse>.Shared.Return(_items);
    }
}
