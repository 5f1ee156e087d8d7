using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Protocol.Wire;
using EtcdNet.StateMachine.Mvcc;
using Google.Protobuf;

namespace EtcdNet.Server.Watch;

/// <summary>
/// Wraps a <see cref="StoreEvent"/> for delivery to watchers. It is serialized on first use, separately with and
/// without prev_kv, and all watchers share the bytes. Thread-safe.
/// </summary>
public sealed class WatchEvent(StoreEvent source)
{
    private byte[]? _plain;
    private byte[]? _withPrevious;
    private Event? _plainMessage;
    private Event? _withPreviousMessage;

    /// <summary>The underlying store event.</summary>
    public StoreEvent Source { get; } = source;

    /// <summary>Main revision of the event.</summary>
    public long Revision => Source.Revision.Main;

    /// <summary>The approximate memory that the event retains, in bytes.</summary>
    public int ApproximateSize => Source.KeyValue.Key.Length + Source.KeyValue.Value.Length + 96;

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
        bytes = Marshal(ToMessage(previousFrom));
        return Interlocked.CompareExchange(ref cached, bytes, null) ?? bytes;
    }

    /// <summary>Returns the event as a shared message that must not be modified. See <see cref="Encode"/>.</summary>
    public Event ToMessage(IHistory? previousFrom)
    {
        ref Event? cached = ref previousFrom is null || Source.Previous is null ? ref _plainMessage : ref _withPreviousMessage;
        Event? message = Volatile.Read(ref cached);
        if (message is not null)
            return message;
        message = NewMessage(previousFrom);
        return Interlocked.CompareExchange(ref cached, message, null) ?? message;
    }

    /// <summary>Returns the event as a new message that is not cached.</summary>
    public Event NewMessage(IHistory? previousFrom)
    {
        var message = new Event { Type = Source.Type, Kv = Source.KeyValue };
        if (previousFrom is not null && Source.Previous is { } previous)
            message.PrevKv = previousFrom.Read(previous);
        return message;
    }

    /// <summary>Returns the number of bytes that <see cref="EncodeTo"/> writes.</summary>
    public int EncodedSize(IHistory? previousFrom)
    {
        int size = ToMessage(previousFrom).CalculateSize();
        return NestedField.PrefixSize(size) + size;
    }

    /// <summary>Writes the same bytes as <see cref="Encode"/> without caching them.</summary>
    /// <returns>The number of bytes written.</returns>
    public int EncodeTo(Span<byte> destination, IHistory? previousFrom)
    {
        byte[]? cached = Volatile.Read(ref previousFrom is null || Source.Previous is null ? ref _plain : ref _withPrevious);
        if (cached is null)
            return Marshal(ToMessage(previousFrom), destination);
        cached.CopyTo(destination);
        return cached.Length;
    }

    private static byte[] Marshal(Event message)
    {
        int size = message.CalculateSize();
        byte[] bytes = GC.AllocateUninitializedArray<byte>(NestedField.PrefixSize(size) + size);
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
