using System.Buffers.Binary;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Text;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Transport.Connections.Http2;
using Google.Protobuf;

namespace EtcdNet.Transport.Tests;

internal sealed record Frame(byte Type, byte Flags, int Stream, byte[] Payload)
{
    public const byte Data = 0, Headers = 1, Reset = 3, Settings = 4, Ping = 6, GoAway = 7, WindowUpdate = 8, Continuation = 9;
    public const byte EndStream = 1, Ack = 1, EndHeaders = 4, Padded = 8, Priority = 0x20;

    public byte[] Encode()
    {
        byte[] bytes = new byte[9 + Payload.Length];
        bytes[0] = (byte)(Payload.Length >> 16);
        BinaryPrimitives.WriteUInt16BigEndian(bytes.AsSpan(1), (ushort)Payload.Length);
        bytes[3] = Type;
        bytes[4] = Flags;
        BinaryPrimitives.WriteInt32BigEndian(bytes.AsSpan(5), Stream);
        Payload.CopyTo(bytes, 9);
        return bytes;
    }
}

/// <summary>An HTTP/2 client that sends exactly the given bytes.</summary>
internal sealed class RawHttp2 : IDisposable
{
    private readonly TcpClient _tcp;
    private readonly Stream _stream;

    private RawHttp2(TcpClient tcp, Stream stream)
    {
        _tcp = tcp;
        _stream = stream;
    }

    public static byte[] Preface => [.. "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8, .. new Frame(Frame.Settings, 0, 0, []).Encode()];

    /// <summary>Whether a read would return data immediately. Valid only without TLS.</summary>
    public bool HasData => _tcp.Available > 0;

    public static async Task<RawHttp2> ConnectAsync(int port, bool tls = false, bool preface = true)
    {
        var tcp = new TcpClient { NoDelay = true };
        await tcp.ConnectAsync(IPAddress.Loopback, port);
        Stream stream = tcp.GetStream();
        if (tls)
        {
            var secure = new SslStream(stream);
            await secure.AuthenticateAsClientAsync(new SslClientAuthenticationOptions
            {
                TargetHost = "localhost",
                ApplicationProtocols = [SslApplicationProtocol.Http2],
                RemoteCertificateValidationCallback = (_, certificate, _, _) => TestCertificate.IsServer(certificate),
            });
            stream = secure;
        }

        var client = new RawHttp2(tcp, stream);
        if (preface)
            await client.SendAsync(Preface);
        return client;
    }

    /// <summary>A POST for a gRPC method, with one literal :authority.</summary>
    public static byte[] HeaderBlock(string path, string authority, bool huffman, byte representation = 0x41) =>
    [
        0x83, 0x86, 0x04, .. PlainString(path), representation, .. huffman ? HuffmanString(authority) : PlainString(authority),
        0x0f, 0x10, .. PlainString("application/grpc"), 0x00, .. PlainString("te"), .. PlainString("trailers"),
    ];

    /// <summary>Encodes an HPACK integer that begins in the low bits of a byte.</summary>
    public static byte[] Integer(int highBits, int prefixBits, int value)
    {
        int mask = (1 << prefixBits) - 1;
        List<byte> bytes = [(byte)(highBits | Math.Min(value, mask))];
        for (int rest = value - mask; rest >= 0; rest = rest < 0x80 ? -1 : rest >> 7)
            bytes.Add((byte)(rest < 0x80 ? rest : 0x80 | (rest & 0x7f)));
        return [.. bytes];
    }

    public static byte[] PlainString(string text)
    {
        Assert.InRange(text.Length, 0, 126);
        return [(byte)text.Length, .. Encoding.Latin1.GetBytes(text)];
    }

    public static byte[] HuffmanString(string text)
    {
        byte[] coded = Huffman(text);
        Assert.InRange(coded.Length, 0, 126);
        return [(byte)(0x80 | coded.Length), .. coded];
    }

    /// <summary>
    /// Huffman-encodes a string. The code is canonical: codes are assigned by length, and then in symbol order.
    /// </summary>
    public static byte[] Huffman(string text)
    {
        string bits = string.Concat(text.Select(static c => CodeOf((byte)c)));
        return [.. bits.PadRight((bits.Length + 7) / 8 * 8, '1').Chunk(8).Select(static eight => Convert.ToByte(new string(eight), 2))];
    }

    private static string CodeOf(byte symbol)
    {
        int length = HuffmanCode.Lengths[symbol];
        long before = HuffmanCode.Lengths.Where((other, i) => other < length || (other == length && i < symbol)).Sum(other => 1L << (length - other));
        return Convert.ToString(before, 2).PadLeft(length, '0');
    }

    public static byte[] RangeBody(string key) =>
        GrpcClient.Frame(new RangeRequest { Key = ByteString.CopyFromUtf8(key) }.ToByteArray());

    public Task SendAsync(params byte[][] parts) => _stream.WriteAsync(parts.SelectMany(part => part).ToArray()).AsTask();

    public Task SendAsync(params Frame[] frames) => SendAsync(frames.Select(frame => frame.Encode()).ToArray());

    /// <summary>The next frame, or null when the server closed.</summary>
    public async Task<Frame?> ReadAsync()
    {
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(30));
        byte[] header = new byte[9];
        try
        {
            if (await _stream.ReadAtLeastAsync(header, 9, throwOnEndOfStream: false, limit.Token) < 9)
                return null;
            byte[] payload = new byte[(header[0] << 16) | BinaryPrimitives.ReadUInt16BigEndian(header.AsSpan(1))];
            await _stream.ReadExactlyAsync(payload, limit.Token);
            return new Frame(header[3], header[4], BinaryPrimitives.ReadInt32BigEndian(header.AsSpan(5)), payload);
        }
        catch (IOException)
        {
            return null;
        }
    }

    /// <summary>The next frame of one of these types; others are skipped.</summary>
    public async Task<Frame?> ReadAsync(params byte[] types)
    {
        while (true)
        {
            var frame = await ReadAsync();
            if (frame is null || types.Contains(frame.Type))
                return frame;
        }
    }

    /// <summary>Reads the response of a unary call, and fails if the stream is reset.</summary>
    public async Task<RangeResponse> ReadRangeAsync(int stream)
    {
        using var body = new MemoryStream();
        while (true)
        {
            var frame = await ReadAsync(Frame.Data, Frame.Headers, Frame.Reset, Frame.GoAway);
            Assert.NotNull(frame);
            Assert.True(frame.Type is Frame.Data or Frame.Headers, $"frame type {frame.Type} code {frame.Payload[^1]}");
            Assert.Equal(stream, frame.Stream);
            if (frame.Type == Frame.Data)
                body.Write(frame.Payload);
            if ((frame.Flags & Frame.EndStream) != 0)
                return RangeResponse.Parser.ParseFrom(body.ToArray().AsSpan(5));
        }
    }

    public void Dispose()
    {
        _stream.Dispose();
        _tcp.Dispose();
    }
}
