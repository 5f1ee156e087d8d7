using EtcdNet.Memory;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Protocol.Wire;
using EtcdNet.StateMachine.Mvcc;
using Google.Protobuf;

namespace EtcdNet.Core.Watch;

/// <summary>
/// Wraps a <see cref="StoreEvent"/> for delivery to watchers. It is serialized on first use, separately with and
/// without prev_kv, and all watchers share the bytes. Thread-safe.
/// </summary>
/// <param name="source">The event.</param>
/// <param name="batch">The batch of a live event; null for an event from the history.</param>
internal sealed class WatchEvent(StoreEvent source, EventBatch? batch = null)
{
    // The event's type, and the prefixes of the event and of its two pairs.
    private const int FramingBytesMax = 2 + (3 * NestedField.PrefixBytesMax);

    private byte[]? _plain = source.Encoded;
    private byte[]? _withPrevious;

    /// <summary>The underlying store event.</summary>
    public StoreEvent Source { get; } = source;

    /// <summary>Main revision of the event.</summary>
    public long Revision => Source.Revision.Main;

    /// <summary>Whether the event's prev_kv has yet to be read from the store.</summary>
    public bool LacksPrevious => Source.Previous is not null && Volatile.Read(ref _withPrevious) is null;

    /// <summary>Returns whether a watcher with these filters receives the event.</summary>
    public bool Passes(WatchFilters filters) =>
        (filters & (Source.Type == Event.Types.EventType.Put ? WatchFilters.NoPut : WatchFilters.NoDelete)) == 0;

    /// <summary>
    /// Serializes a live event with its prev_kv, and counts the bytes in its batch. Returns false if they do not fit.
    /// </summary>
    public bool TryLoadPrevious(IHistory history)
    {
        if (batch is null || !LacksPrevious)
            return true;
        int size = SizeMax(withPrevious: true);
        if (!HasRoomFor(size))
            return false;
        // The bytes count during the read, because every thread may be reading a previous value.
        batch.Grow(size);
        bool isCached = false;
        try
        {
            isCached = Interlocked.CompareExchange(ref _withPrevious, Marshal(NewMessage(history)), null) is null;
        }
        finally
        {
            if (!isCached)
                batch.Grow(-size);
        }
        return true;
    }

    /// <summary>Returns an upper bound for the length of <see cref="Encode"/>, without reading the store.</summary>
    public int SizeMax(bool withPrevious) =>
        FramingBytesMax + Source.KeyValue.CalculateSize() + (withPrevious ? Source.Previous?.Size ?? 0 : 0);

    /// <summary>
    /// Returns whether a live event may take this many bytes with its prev_kv. A small prev_kv at most doubles the
    /// event's memory, and must not wait during a shortage.
    /// </summary>
    public bool HasRoomFor(int size) =>
        size <= Math.Min(Source.Footprint, WatchMemory.GuaranteedBytes) || batch!.CanGrow(size);

    /// <summary>
    /// Serializes the event as a field of a WatchResponse, including tag and length. If <paramref name="previousFrom"/>
    /// is set, the key's previous value (prev_kv) is read from it and included unless it was compacted.
    /// </summary>
    public ReadOnlyMemory<byte> Encode(IHistory? previousFrom)
    {
        ref byte[]? cached = ref previousFrom is null || Source.Previous is null ? ref _plain : ref _withPrevious;
        byte[]? bytes = Volatile.Read(ref cached);
        if (bytes is not null)
            return bytes;
        // Two threads may race here, and the first result wins. A lock is avoided because it would be held while
        // prev_kv is read from the store.
        bytes = Marshal(NewMessage(previousFrom));
        return Interlocked.CompareExchange(ref cached, bytes, null) ?? bytes;
    }

    /// <summary>Returns the event as a new message that is not cached.</summary>
    public Event NewMessage(IHistory? previousFrom)
    {
        var message = new Event { Type = Source.Type, Kv = Source.KeyValue };
        if (previousFrom is not null && Source.Previous is { } previous)
            message.PrevKv = previousFrom.Read(Source.KeyValue.Key.Span, previous);
        return message;
    }

    private static byte[] Marshal(Event message)
    {
        int size = message.CalculateSize();
        byte[] bytes = LargeObjects.NewBytes(NestedField.PrefixSize(size) + size);
        Marshal(message, bytes);
        return bytes;
    }

    /// <summary>Writes a message in the format of <see cref="Encode"/>.</summary>
    /// <returns>
    /// The number of bytes written: the message size plus at most <see cref="NestedField.PrefixBytesMax"/>.
    /// </returns>
    public static int Marshal(Event message, Span<byte> destination)
    {
        int size = message.CalculateSize();
        int prefix = NestedField.WritePrefix(destination, WatchResponse.EventsFieldNumber, size);
        message.WriteTo(destination.Slice(prefix, size));
        return prefix + size;
    }
}
