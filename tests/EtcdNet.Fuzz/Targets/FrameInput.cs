using System.Buffers;
using System.IO.Pipelines;

namespace EtcdNet.Fuzz.Targets;

/// <summary>The format of an input that stands for an HTTP/2 connection.</summary>
/// <remarks>Each part is a frame: one byte each for type, flags and stream, and then the payload.</remarks>
internal static class FrameInput
{
    /// <summary>The frame arrives together with the next one.</summary>
    private const byte Batched = 0x40;

    /// <summary>The rest of the part is sent as it is.</summary>
    private const byte Raw = 0x80;

    private const byte Data = 0, Headers = 1, Priority = 2, Reset = 3, Settings = 4, Ping = 6, GoAway = 7;
    private const byte WindowUpdate = 8, Continuation = 9;

    public static ReadOnlySpan<byte> Preface => "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8;

    /// <summary>Writes the bytes that a part of an input stands for.</summary>
    public static void WritePart(byte[] part, PipeWriter input)
    {
        if (part.Length < 3)
            return;
        if ((part[0] & Raw) != 0)
            input.Write(part.AsSpan(1));
        else
            input.Write(Frame((byte)(part[0] & ~Batched), part[1], part[2], part.AsSpan(3)));
    }

    /// <summary>Valid inputs.</summary>
    public static IEnumerable<byte[]> Connections()
    {
        byte[] start = [Settings, 0, 0, 0, 4, 0, 1, 0, 0, 0, 1, 0, 0, 0x10, 0];
        byte[] post = [0x83, 0x86, 0x01, 1, .. "a"u8, 0x84];
        byte[] large = [0x82, 0x86, 0x41, 1, .. "a"u8, 0x44, 6, .. "/large"u8];
        byte[] fields = [0x00, 2, .. "te"u8, 8, .. "trailers"u8, 0x5c, 1, .. "2"u8, 0x60, 3, .. "a=b"u8, 0xbe];
        byte[] ping = [Ping, 0, 0, .. "12345678"u8];
        yield return Parts.Join(
            start, [Settings, 1, 0], [Headers | Batched, 4, 1, .. post, .. fields], [Data, 1, 1, 1, 2], ping,
            [Headers, 4, 3, .. post], [Data, 8, 3, 1, 7, 0], [Headers, 5, 3, 0x00, 1, .. "k"u8, 0],
            [GoAway, 0, 0, .. new byte[8]]);
        yield return Parts.Join(
            start, [Headers, 0x29, 1, 1, 0, 0, 0, 0, 9, .. large[..3], 0], [Continuation, 4, 1, .. large[3..]],
            [WindowUpdate, 0, 0, 0, 1, 0, 0], [WindowUpdate, 0, 1, 0, 1, 0, 0], [Priority, 0, 5, 0, 0, 0, 0, 1]);
        yield return Parts.Join(
            start, [Headers, 4, 1, .. post], [Headers, 4, 3, .. large], [Reset, 0, 1, 0, 0, 0, 8],
            [Settings, 0, 0, 0, 4, 0, 0, 0, 9, 0, 1, 0, 0, 0, 0], [Headers, 4, 5, .. post], [Headers, 4, 7, .. post],
            [Raw, 0, 0, 1, Data, 1, 0, 0], [Raw, 0, 5, 42]);
    }

    private static byte[] Frame(byte type, byte flags, byte stream, ReadOnlySpan<byte> payload) =>
        [0, (byte)(payload.Length >> 8), (byte)payload.Length, type, flags, 0, 0, 0, stream, .. payload];
}
