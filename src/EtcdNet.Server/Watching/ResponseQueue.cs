using System.Buffers;

namespace EtcdNet.Server.Watching;

/// <summary>
/// One thing to be written: a ready answer, or events for a watcher.
/// </summary>
/// <param name="Target">The answer (<see cref="WatchResponse"/>), or who gets the events (<see cref="HubWatcher"/>).</param>
/// <param name="Slice">Events of one revision; null with an answer.</param>
internal readonly record struct QueuedResponse(object Target, EventSlice? Slice);

/// <summary>Responses in order. Thousands of streams have one each, so all but the least memory is shared with the others as soon as it is empty.</summary>
internal sealed class ResponseQueue
{
    // Most streams never have more waiting.
    private const int FirstCapacity = 2;
    private const int CapacityMin = 16;

    private QueuedResponse[] _items = [];

    /// <summary>Responses that wait.</summary>
    public int Count { get; private set; }

    public QueuedResponse this[int index] => _items[index];

    public void Add(QueuedResponse response)
    {
        if (Count == _items.Length)
            Grow();
        _items[Count++] = response;
    }

    /// <summary>Forgets them all.</summary>
    public void Clear()
    {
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
