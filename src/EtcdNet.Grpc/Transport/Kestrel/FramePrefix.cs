using System.Buffers.Binary;

namespace EtcdNet.Grpc.Transport.Kestrel;

/// <summary>
/// The fields of an HTTP/2 frame header (RFC 9113, section 4.1) that are needed to inspect the frames that Kestrel
/// reads and writes.
/// </summary>
internal readonly record struct FramePrefix(int Length, byte Type, byte Flags, int Stream)
{
    public const int Size = 9;

    /// <summary>Kestrel closes a connection that sends a larger frame.</summary>
    public const int LengthMax = 16 << 10;

    public const byte Data = 0, Headers = 1, Reset = 3, Ping = 6, GoAway = 7, Continuation = 9;

    public const byte Ack = 0x1, EndHeaders = 0x4, Padded = 0x8, Priority = 0x20;

    public static FramePrefix Read(ReadOnlySpan<byte> bytes) => new(
        (int)(BinaryPrimitives.ReadUInt32BigEndian(bytes) >> 8), bytes[3], bytes[4],
        BinaryPrimitives.ReadInt32BigEndian(bytes[5..]) & int.MaxValue);

    public bool Has(byte flag) => (Flags & flag) != 0;
}
