using System.Buffers;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Wire;
using EtcdNet.Server.Consensus;
using Google.Protobuf;

namespace EtcdNet.Server.Services;

/// <summary>Reads the most common request, a small put of a key and a value, into one array. All others are left to the generated parser.</summary>
public static class SmallPut
{
    // Who keeps the key keeps the value, too.
    private const int BytesMax = 4 << 10;

    /// <summary>The request; null when it is not of that form.</summary>
    /// <param name="message">A marshalled PutRequest.</param>
    public static PutRequest? TryRead(in ReadOnlySequence<byte> message)
    {
        if (!message.IsSingleSegment || message.FirstSpan is not { Length: <= BytesMax } bytes)
            return null;
        var reader = new FieldReader(bytes);
        if (!TryRead(ref reader, EntryEncoder.KeyTag, out ReadOnlySpan<byte> key)
            || !TryRead(ref reader, EntryEncoder.ValueTag, out ReadOnlySpan<byte> value) || !reader.AtEnd)
            return null;
        byte[] both = new byte[key.Length + value.Length];
        key.CopyTo(both);
        value.CopyTo(both.AsSpan(key.Length));
        return new PutRequest
        {
            Key = UnsafeByteOperations.UnsafeWrap(both.AsMemory(0, key.Length)),
            Value = UnsafeByteOperations.UnsafeWrap(both.AsMemory(key.Length)),
        };
    }

    private static bool TryRead(scoped ref FieldReader reader, uint wanted, out ReadOnlySpan<byte> value)
    {
        value = default;
        return reader.TryReadVarint(out ulong tag) && tag == wanted && reader.TryReadBytes(out value);
    }
}
