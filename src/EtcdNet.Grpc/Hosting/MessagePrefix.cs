using System.Buffers;
using System.Buffers.Binary;
using Google.Protobuf;

namespace EtcdNet.Grpc.Hosting;

/// <summary>What stands before each message: one flag byte (1 = compressed) and four bytes of length, big endian.</summary>
internal readonly record struct MessagePrefix(byte Flag, uint Length)
{
    public const int Size = 5;

    /// <summary>Up to this size a message is written in one piece with its prefix.</summary>
    private const int SmallBytesMax = 1 << 10;

    /// <summary>Null when it is not complete.</summary>
    public static MessagePrefix? Read(in ReadOnlySequence<byte> buffer) => buffer.FirstSpan is { Length: >= Size } first ? Read(first) : ReadPieces(buffer);

    /// <summary>Begins a message that is not compressed.</summary>
    public static void Write(IBufferWriter<byte> writer, int length)
    {
        Write(writer.GetSpan(Size), length);
        writer.Advance(Size);
    }

    /// <summary>Writes a prefix and its message; gives the size of the message.</summary>
    public static int WriteWith(IBufferWriter<byte> writer, IMessage message)
    {
        int length = message.CalculateSize();
        if (length > SmallBytesMax)
        {
            Write(writer, length);
            message.WriteTo(writer);
            return length;
        }
        Span<byte> both = writer.GetSpan(Size + length);
        Write(both, length);
        message.WriteTo(both.Slice(Size, length));
        writer.Advance(Size + length);
        return length;
    }

    /// <summary>Of at least <see cref="Size"/> bytes.</summary>
    public static MessagePrefix Read(ReadOnlySpan<byte> prefix) => new(prefix[0], BinaryPrimitives.ReadUInt32BigEndian(prefix[1..]));

    private static MessagePrefix? ReadPieces(in ReadOnlySequence<byte> buffer)
    {
        if (buffer.Length < Size)
            return null;
        Span<byte> prefix = stackalloc byte[Size];
        buffer.Slice(0, Size).CopyTo(prefix);
        return Read(prefix);
    }

    /// <summary>That of a message that is not compressed.</summary>
    public static void Write(Span<byte> prefix, int length)
    {
        prefix[0] = 0;
        BinaryPrimitives.WriteInt32BigEndian(prefix[1..], length);
    }
}
