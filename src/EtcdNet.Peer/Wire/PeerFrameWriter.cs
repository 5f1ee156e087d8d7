using System.Buffers;
using System.Buffers.Binary;
using Google.Protobuf;

namespace EtcdNet.Peer.Wire;

/// <summary>Writes what <see cref="PeerFrameReader"/> reads. Each method returns the number of bytes written.</summary>
internal static class PeerFrameWriter
{
    // A block of up to this size is written with one buffer, because Kestrel takes a lock for each.
    private const int ContiguousBytesMax = 1024;

    public static long WriteByte(this IBufferWriter<byte> output, byte value)
    {
        output.Write([value]);
        return 1;
    }

    public static long WriteUInt64(this IBufferWriter<byte> output, ulong value)
    {
        BinaryPrimitives.WriteUInt64BigEndian(output.GetSpan(sizeof(ulong)), value);
        output.Advance(sizeof(ulong));
        return sizeof(ulong);
    }

    /// <summary>Writes a message's length, and then the message.</summary>
    public static long WriteBlock(this IBufferWriter<byte> output, IMessage message)
    {
        var size = message.CalculateSize();
        if (size > ContiguousBytesMax)
        {
            output.WriteUInt64((ulong)size);
            message.WriteTo(output);
        }
        else
        {
            var block = output.GetSpan(sizeof(ulong) + size);
            BinaryPrimitives.WriteUInt64BigEndian(block, (ulong)size);
            message.WriteTo(block.Slice(sizeof(ulong), size));
            output.Advance(sizeof(ulong) + size);
        }

        return sizeof(ulong) + (long)size;
    }
}
