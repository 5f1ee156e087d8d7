using System.Runtime.InteropServices;
using EtcdNet.StateMachine.Mvcc;

namespace EtcdNet.Core.Watch;

/// <summary>
/// All events of one main revision, created once and shared by every watcher. Thread-safe.
/// </summary>
internal sealed class EventBatch : SharedEvents
{
    private readonly WatchEvent[] _events;
    private readonly StoreEvent[] _source;
    private readonly WatchMemory _memory;
    private long _addedBytes;

    /// <summary>Copies the list, but not the events in it.</summary>
    /// <exception cref="ArgumentException">The list is empty or has an event of another revision.</exception>
    public EventBatch(long revision, IReadOnlyList<StoreEvent> events, WatchMemory memory)
    {
        if (events.Count == 0)
            throw new ArgumentException($"revision {revision} has no events", nameof(events));
        (Revision, _memory) = (revision, memory);
        _source = [.. events];
        _events = new WatchEvent[_source.Length];
        for (int i = 0; i < _events.Length; i++)
        {
            if (_source[i].Revision.Main != revision)
                throw new ArgumentException($"event of {_source[i].Revision} in the batch of {revision}", nameof(events));
            _events[i] = new WatchEvent(_source[i], this);
            ApproximateSize += _source[i].Footprint;
        }
        memory.Add(ApproximateSize);
    }

    /// <summary>Main revision of the events.</summary>
    public long Revision { get; }

    /// <summary>The approximate memory of the batch without what was added later, in bytes.</summary>
    public long ApproximateSize { get; } = 192;

    /// <summary>Whether the budget has room to <see cref="Grow"/>.</summary>
    public bool CanGrow(long bytes) => bytes <= _memory.RoomToGrow;

    /// <summary>The events as the store reported them.</summary>
    public IReadOnlyList<StoreEvent> Source => _source;

    /// <summary>Every event.</summary>
    public ReadOnlySpan<WatchEvent> Events => _events;

    /// <summary>Returns a slice with some of the events.</summary>
    /// <param name="places">The indexes of the events, in ascending order.</param>
    /// <param name="isForOne">Whether only one watcher receives these events.</param>
    public EventSlice Select(List<int> places, bool isForOne = false)
    {
        if (places.Count == _events.Length)
            return new EventSlice(this, _events, isForOne);
        var selected = new WatchEvent[places.Count];
        ReadOnlySpan<int> wanted = CollectionsMarshal.AsSpan(places);
        for (int i = 0; i < selected.Length; i++)
            selected[i] = _events[wanted[i]];
        return new EventSlice(this, selected, isForOne);
    }

    /// <summary>Changes the memory that is released with the batch. The caller must hold the batch.</summary>
    public void Grow(long bytes)
    {
        Interlocked.Add(ref _addedBytes, bytes);
        _memory.Grow(bytes);
    }

    /// <inheritdoc/>
    protected override void Free()
    {
        _memory.Add(-ApproximateSize);
        if (_addedBytes > 0)
            _memory.Grow(-_addedBytes);
    }
}
