using System.Runtime.InteropServices;
using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;

namespace EtcdNet.Core.Consensus.Entries;

/// <summary>
/// Serializes a request into the data of a log entry. A large put value in a padded buffer is not copied.
/// </summary>
internal static class EntryEncoder
{
    public const byte PutTag = (InternalRaftRequest.PutFieldNumber << 3) | 2;
    public const byte KeyTag = (PutRequest.KeyFieldNumber << 3) | 2;
    public const byte ValueTag = (PutRequest.ValueFieldNumber << 3) | 2;

    /// <summary>The most bytes that precede the value, excluding the key: three tags and three lengths.</summary>
    public const int HeadroomBytes = 3 * (1 + 5);

    /// <summary>
    /// The bytes reserved after the value, normally enough for the put's other fields and a header with a user name.
    /// </summary>
    public const int TailroomBytes = 192;

    [ThreadStatic]
    private static EntryArena? s_memory;

    /// <summary>Serializes a request.</summary>
    /// <param name="request">The request, including its header.</param>
    /// <param name="size">Its serialized size.</param>
    public static ReadOnlyMemory<byte> Encode(InternalRaftRequest request, int size)
    {
        if (request.Put is { } put && PaddedBufferOf(put) is { } value && TryEnclose(request, put, value, size, out ReadOnlyMemory<byte> entry))
            return entry;
        Memory<byte> data = Allocate(size);
        request.WriteTo(data.Span);
        return data;
    }

    /// <summary>Allocates uninitialized memory for an entry.</summary>
    public static Memory<byte> Allocate(int size) => (s_memory ??= new EntryArena()).Take(size);

    /// <summary>Returns the padded buffer that holds the put's value, or null if there is none.</summary>
    public static PaddedValueBuffer? PaddedBufferOf(PutRequest put) =>
        MemoryMarshal.TryGetMemoryManager(put.Value.Memory, out PaddedValueBuffer? value, out int start, out int length) && start == 0 && length == value.Memory.Length ? value : null;

    private static bool TryEnclose(InternalRaftRequest request, PutRequest put, PaddedValueBuffer value, int size, out ReadOnlyMemory<byte> entry)
    {
        entry = default;
        byte[] putRest = new PutRequest { Lease = put.Lease, PrevKv = put.PrevKv, IgnoreValue = put.IgnoreValue, IgnoreLease = put.IgnoreLease }.ToByteArray();
        byte[] requestRest = new InternalRaftRequest { Header = request.Header }.ToByteArray();
        byte[] before = Before(put, putRest.Length);
        // The sizes differ if the request has a field that is not copied above, such as one from a later version. Such
        // a request is serialized normally.
        return before.Length + put.Value.Length + putRest.Length + requestRest.Length == size
            && value.TryEnclose(before, [.. putRest, .. requestRest], out entry);
    }

    private static byte[] Before(PutRequest put, int restBytes)
    {
        int key = put.Key.Length, value = put.Value.Length;
        int putBytes = 1 + CodedOutputStream.ComputeLengthSize(key) + key + 1 + CodedOutputStream.ComputeLengthSize(value) + value + restBytes;
        byte[] bytes = new byte[HeadroomBytes + key];
        using var output = new CodedOutputStream(bytes);
        output.WriteRawTag(PutTag);
        output.WriteLength(putBytes);
        output.WriteRawTag(KeyTag);
        output.WriteBytes(put.Key);
        output.WriteRawTag(ValueTag);
        output.WriteLength(value);
        return bytes[..(int)output.Position];
    }
}
