using System.Buffers;
using System.Buffers.Binary;
using EtcdNet.Memory;
using EtcdNet.Raft;

namespace EtcdNet.Peer.Wire;

/// <summary>
/// The start of a snapshot request's body: an 8-byte big-endian length and a raftpb.Message. The rest of the body is
/// the state machine's data.
/// </summary>
internal static class SnapshotFrame
{
    /// <summary>etcd's limit for the message, which holds the configuration and the old v2 store, not the keys: 64 MiB.</summary>
    public const ulong MaxMessage = 64ul << 20;

    public static void Write(IBufferWriter<byte> output, Message message, WireEncoding form) =>
        output.WriteBlock(MessageCodec.ToProtobuf(message, form));

    /// <summary>Reads the message without consuming any of the data after it.</summary>
    /// <param name="body">The request body.</param>
    /// <param name="cancellation">Cancels the read.</param>
    /// <param name="progressed">Called after each chunk of the message.</param>
    /// <exception cref="InvalidDataException">The message is too large or malformed.</exception>
    /// <exception cref="EndOfStreamException">The body ended within the message.</exception>
    public static async Task<Message> ReadAsync(Stream body, CancellationToken cancellation, Action? progressed = null)
    {
        var head = new byte[sizeof(ulong)];
        await body.ReadExactlyAsync(head, cancellation).ConfigureAwait(false);
        var length = BinaryPrimitives.ReadUInt64BigEndian(head);
        if (length > MaxMessage || HeapCapacity.IsExceededBy(2 * (long)length))
            throw new InvalidDataException($"a snapshot message of {length} bytes");

        // Grow the buffer as bytes arrive, because the declared length is untrusted.
        using var message = new MemoryStream();
        var chunk = BoundedArrayPool.Instance.Rent(64 << 10);
        try
        {
            while ((ulong)message.Length < length)
            {
                var wanted = (int)Math.Min((ulong)chunk.Length, length - (ulong)message.Length);
                await body.ReadExactlyAsync(chunk.AsMemory(0, wanted), cancellation).ConfigureAwait(false);
                message.Write(chunk, 0, wanted);
                progressed?.Invoke();
            }
        }
        finally
        {
            BoundedArrayPool.Instance.Return(chunk);
        }

        return MessageCodec.Read(message.ToArray());
    }
}
