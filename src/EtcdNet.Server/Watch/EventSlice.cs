using EtcdNet.StateMachine.Mvcc;

namespace EtcdNet.Server.Watch;

/// <summary>
/// The ordered events that watchers with the same range and filters receive in one response. They are serialized once,
/// and the bytes are shared. Immutable and thread-safe.
/// </summary>
public sealed class EventSlice
{
    private readonly WatchEvent[] _events;
    private readonly bool _keepsSingleBytes;
    private byte[]? _plain;
    private byte[]? _withPrevious;

    /// <summary>Takes ownership of <paramref name="events"/>.</summary>
    /// <param name="events">The events; must not be empty.</param>
    /// <param name="keepsSingleBytes">
    /// Whether each event caches its own bytes, because other slices may contain it.
    /// </param>
    public EventSlice(WatchEvent[] events, bool keepsSingleBytes = true)
    {
        ArgumentOutOfRangeException.ThrowIfZero(events.Length);
        _events = events;
        _keepsSingleBytes = keepsSingleBytes;
    }

    /// <summary>Whether only one watcher receives the slice, so that caching its bytes is pointless.</summary>
    public bool IsForOne { get; init; }

    /// <summary>Number of events, at least 1.</summary>
    public int Count => _events.Length;

    /// <summary>The events.</summary>
    public ReadOnlySpan<WatchEvent> Events => _events;

    /// <summary>
    /// Serializes the events as consecutive fields of a WatchResponse. See <see cref="WatchEvent.Encode"/>.
    /// </summary>
    public ReadOnlyMemory<byte> Encode(IHistory? previousFrom)
    {
        if (_events.Length == 1)
            return _events[0].Encode(previousFrom);
        ref byte[]? cached = ref previousFrom is null ? ref _plain : ref _withPrevious;
        byte[]? bytes = Volatile.Read(ref cached);
        if (bytes is not null)
            return bytes;
        bytes = Concatenate(previousFrom);
        return Interlocked.CompareExchange(ref cached, bytes, null) ?? bytes;
    }

    /// <summary>Returns the length of the result of <see cref="Encode"/> without building it.</summary>
    public long EncodedSize(IHistory? previousFrom)
    {
        if (Volatile.Read(ref previousFrom is null ? ref _plain : ref _withPrevious) is { } bytes)
            return bytes.Length;
        long size = 0;
        foreach (WatchEvent one in _events)
            size += EncodedSize(one, previousFrom);
        return size;
    }

    /// <summary>
    /// Returns the same bytes as <see cref="Encode"/> in parts, without copying bytes that the events have cached.
    /// </summary>
    public IEnumerable<ReadOnlyMemory<byte>> EncodeInParts(IHistory? previousFrom)
    {
        if (!_keepsSingleBytes)
        {
            yield return Encode(previousFrom);
            yield break;
        }
        foreach (WatchEvent one in _events)
            yield return one.Encode(previousFrom);
    }

    /// <summary>Returns a slice of consecutive events.</summary>
    public EventSlice Part(int first, int count) => new(_events.AsSpan(first, count).ToArray());

    /// <summary>Concatenates slices.</summary>
    public static EventSlice Join(IReadOnlyList<EventSlice> slices) => new([.. slices.SelectMany(static slice => slice._events)]);

    private int EncodedSize(WatchEvent one, IHistory? previousFrom) =>
        _keepsSingleBytes ? one.Encode(previousFrom).Length : one.EncodedSize(previousFrom);

    private byte[] Concatenate(IHistory? previousFrom)
    {
        int length = 0;
        foreach (WatchEvent one in _events)
            length = checked(length + EncodedSize(one, previousFrom));
        byte[] bytes = GC.AllocateUninitializedArray<byte>(length);
        int end = 0;
        foreach (WatchEvent one in _events)
            end += one.EncodeTo(bytes.AsSpan(end), previousFrom);
        return bytes;
    }
}
