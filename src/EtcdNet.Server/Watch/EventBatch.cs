using System.Runtime.InteropServices;
using EtcdNet.StateMachine.Mvcc;

namespace EtcdNet.Server.Watch;

/// <summary>
/// All events of one main revision, created once and shared by every watcher. Immutable and thread-safe.
/// </summary>
public sealed class EventBatch
{
    private readonly WatchEvent[] _events;
    private readonly StoreEvent[] _source;

    /// <summary>Copies the list, but not the events in it.</summary>
    /// <exception cref="ArgumentException">The list is empty or has an event of another revision.</exception>
    public EventBatch(long revision, IReadOnlyList<StoreEvent> events)
    {
        if (events.Count == 0)
            throw new ArgumentException($"revision {revision} has no events", nameof(events));
        Revision = revision;
        _source = [.. events];
        _events = new WatchEvent[_source.Length];
        for (int i = 0; i < _events.Length; i++)
        {
            if (_source[i].Revision.Main != revision)
                throw new ArgumentException($"event of {_source[i].Revision} in the batch of {revision}", nameof(events));
            _events[i] = new WatchEvent(_source[i]);
            ApproximateSize += _events[i].ApproximateSize;
        }
        All = new EventSlice(_events);
    }

    /// <summary>Main revision of the events.</summary>
    public long Revision { get; }

    /// <summary>The approximate memory that the batch retains, in bytes.</summary>
    public long ApproximateSize { get; }

    /// <summary>The events as the store reported them.</summary>
    public IReadOnlyList<StoreEvent> Source => _source;

    /// <summary>Every event.</summary>
    public EventSlice All { get; }

    /// <summary>Returns a slice with some of the events.</summary>
    /// <param name="places">The indexes of the events, in ascending order.</param>
    /// <param name="isForOne">Whether only one watcher receives these events.</param>
    public EventSlice Select(List<int> places, bool isForOne = false)
    {
        if (places.Count == _events.Length)
            return isForOne ? new EventSlice(_events) { IsForOne = true } : All;
        var selected = new WatchEvent[places.Count];
        ReadOnlySpan<int> wanted = CollectionsMarshal.AsSpan(places);
        for (int i = 0; i < selected.Length; i++)
            selected[i] = _events[wanted[i]];
        return new EventSlice(selected) { IsForOne = isForOne };
    }
}
