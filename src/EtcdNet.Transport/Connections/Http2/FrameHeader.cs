using System.Buffers;
using System.Buffers.Binary;

namespace EtcdNet.Transport.Connections.Http2;

/// <summary>The frame types of RFC 9113, section 6. Unknown types are ignored.</summary>
internal enum FrameType : byte
{
    Data = 0,
    Headers = 1,
    Priority = 2,
    Reset = 3,
    Settings = 4,
    PushPromise = 5,
    Ping = 6,
    GoAway = 7,
    WindowUpdate = 8,
    Continuation = 9,
}

/// <summary>The frame flags. The meaning of a bit depends on the frame type.</summary>
internal static class FrameFlags
{
    public const byte EndStream = 0x1;
    public const byte Ack = 0x1;
    public const byte EndHeaders = 0x4;
    public const byte Padded = 0x8;
    public const byte Priority = 0x20;
}

/// <summary>The nine bytes before the payload of each frame.</summary>
internal readonly record struct FrameHeader(int Length, FrameType Type, byte Flags, int Stream)
{
    public const int Size = 9;

    /// <summary>The default maximum frame payload. This server never announces or sends a larger one.</summary>
    public const int PayloadBytesMax = 16 * 1024;

    /// <summary>The size of a priority. Priorities are ignored.</summary>
    public const int PriorityBytes = 5;

    public bool Has(byte flag) => (Flags & flag) != 0;

    public static FrameHeader Read(ReadOnlySpan<byte> bytes) => new(
        (bytes[0] << 16) | BinaryPrimitives.ReadUInt16BigEndian(bytes[1..]),
        (FrameType)bytes[3],
        bytes[4],
        BinaryPrimitives.ReadInt32BigEndian(bytes[5..]) & int.MaxValue);

    /// <summary>Reads the header of a client's frame.</summary>
    /// <exception cref="Http2ConnectionException">The frame is too large.</exception>
    public static FrameHeader ReadChecked(ReadOnlySpan<byte> bytes)
    {
        FrameHeader header = Read(bytes);
        return header.Length <= PayloadBytesMax ? header : throw header.WrongSize();
    }

    /// <summary>Like <see cref="ReadChecked"/>, but returns false if the header is incomplete.</summary>
    public static bool TryPeek(in ReadOnlySequence<byte> buffer, out FrameHeader header)
    {
        header = default;
        if (buffer.Length < Size)
            return false;
        Span<byte> bytes = stackalloc byte[Size];
        buffer.Slice(0, Size).CopyTo(bytes);
        header = ReadChecked(bytes);
        return true;
    }

    /// <summary>Returns the payload of a DATA, HEADERS or CONTINUATION frame without padding and priority.</summary>
    /// <exception cref="Http2ConnectionException">The payload is too short.</exception>
    public ReadOnlySpan<byte> ContentOf(ReadOnlySpan<byte> payload)
    {
        bool isPadded = Type != FrameType.Continuation && Has(FrameFlags.Padded);
        int start = (isPadded ? 1 : 0) + (Type == FrameType.Headers && Has(FrameFlags.Priority) ? PriorityBytes : 0);
        if (payload.Length < start)
            throw WrongSize();
        int padding = isPadded ? payload[0] : 0;
        return start + padding <= payload.Length
            ? payload[start..^padding]
            : throw new Http2ConnectionException(Http2Error.Protocol, "the padding is longer than its frame");
    }

    public Http2ConnectionException WrongSize() => new(Http2Error.FrameSize, $"a {Type} frame of {Length} bytes");

    public void Write(Span<byte> bytes)
    {
        BinaryPrimitives.WriteInt32BigEndian(bytes, (Length << 8) | (byte)Type);
        bytes[4] = Flags;
        BinaryPrimitives.WriteInt32BigEndian(bytes[5..], Stream);
    }
}
