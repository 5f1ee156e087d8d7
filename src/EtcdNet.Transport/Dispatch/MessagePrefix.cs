using System.Buffers;
using System.Buffers.Binary;
using Google.Protobuf;

namespace EtcdNet.Transport.Dispatch;

/// <summary>The prefix of a gRPC message: one flag byte (1 = compressed) and a four-byte big-endian length.</summary>
internal readonly record struct MessagePrefix(byte Flag, uint Length)
{
    public const int Size = 5;

    /// <summary>Reads a prefix, or returns null if it is incomplete.</summary>
    public static MessagePrefix? Read(in ReadOnlySequence<byte> buffer) => buffer.FirstSpan is { Length: >= Size } first ? Read(first) : ReadPieces(buffer);

    /// <summary>Writes an uncompressed message with its prefix.</summary>
    public static void WriteWith(IBufferWriter<byte> writer, IMessage message)
    {
        Span<byte> prefix = writer.GetSpan(Size);
        prefix[0] = 0;
        BinaryPrimitives.WriteInt32BigEndian(prefix[1..], message.CalculateSize());
        writer.Advance(Size);
        message.WriteTo(writer);
    }

    /// <summary>Reads a prefix from a span of at least <see cref="Size"/> bytes.</summary>
    private static MessagePrefix Read(ReadOnlySpan<byte> prefix) =>
        new(prefix[0], BinaryPrimitives.ReadUInt32BigEndian(prefix[1..]));

    private static MessagePrefix? ReadPieces(in ReadOnlySequence<byte> buffer)
    {
        if (buffer.Length < Size)
            return null;
        Span<byte> prefix = stackalloc byte[Size];
        buffer.Slice(0, Size).CopyTo(prefix);
        return Read(prefix);
    }
}
