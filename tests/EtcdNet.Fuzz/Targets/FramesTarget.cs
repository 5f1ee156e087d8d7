using System.Buffers;
using System.Buffers.Binary;
using System.IO.Pipelines;
using EtcdNet.Epoll;
using EtcdNet.Epoll.Protocol;
using EtcdNet.Testing;
using Microsoft.AspNetCore.Connections;

namespace EtcdNet.Fuzz.Targets;

/// <summary>The HTTP/2 server on a connection in memory, with <see cref="EchoApplication"/> behind it.</summary>
/// <remarks>
/// Each part of the input is a frame: one byte each for type, flags and stream, and then the payload. The server runs
/// until it is idle after each frame, unless a flag below is set in the type.
/// </remarks>
internal sealed class FramesTarget : IFuzzTarget
{
    /// <summary>The frame arrives together with the next one.</summary>
    private const byte Batched = 0x40;

    /// <summary>The rest of the part is sent as it is.</summary>
    private const byte Raw = 0x80;

    private const byte Data = 0, Headers = 1, Priority = 2, Reset = 3, Settings = 4, Ping = 6, GoAway = 7;
    private const byte WindowUpdate = 8, Continuation = 9;
    private const int FrameHeaderBytes = 9;

    private Exception? _unexpected;

    public FramesTarget()
    {
        // With a single thread, the order of work and therefore the output are deterministic.
        Check.That(ThreadPool.SetMinThreads(1, 1) && ThreadPool.SetMaxThreads(1, 1), "the pool has one thread");
        // The server catches all exceptions and closes the connection, which would hide them.
        AppDomain.CurrentDomain.FirstChanceException += (_, thrown) =>
        {
            if (thrown.Exception is not (Http2ConnectionException or IOException or OperationCanceledException))
                _unexpected ??= thrown.Exception;
        };
    }

    public IEnumerable<string> Assemblies => ["EtcdNet.Epoll"];

    public static ReadOnlySpan<byte> Preface => "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8;

    public IEnumerable<byte[]> Seeds() => Connections();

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

    public bool Run(byte[] input)
    {
        List<byte[]> parts = Parts.Split(input);
        byte[] output = Serve(parts, segmentBytes: 1 << 16);
        Check.That(Serve(parts, segmentBytes: 16).SequenceEqual(output), "buffer boundaries do not change the output");
        return CheckOutput(output);
    }

    private byte[] Serve(List<byte[]> parts, int segmentBytes)
    {
        _unexpected = null;
        byte[] output = Task.Run(() => ServeAsync(parts, segmentBytes)).GetAwaiter().GetResult();
        return _unexpected is { } error ? throw new InvalidOperationException("the server threw", error) : output;
    }

    private static async Task<byte[]> ServeAsync(List<byte[]> parts, int segmentBytes)
    {
        Pipe input = NewPipe(segmentBytes), output = NewPipe(1 << 16);
        await using var connection = new DefaultConnectionContext();
        connection.Transport = new Duplex(input.Reader, output.Writer);
        var application = new EchoApplication();
        var options = new Http2ServerOptions
        {
            MaxConcurrentStreams = 3,
            TimeProvider = new ManualTimeProvider(),
            BandwidthProbe = "12345679"u8.ToArray(),
        };
        Task serving = Http2Server.ServeAsync(connection, application, options);
        input.Writer.Write(Preface);
        foreach (byte[] part in parts.Where(static part => part.Length >= 3))
        {
            WritePart(part, input.Writer);
            if ((part[0] & Batched) == 0)
                await input.Writer.FlushAsync();
            await RunUntilIdleAsync();
        }
        await input.Writer.CompleteAsync();
        await RunUntilIdleAsync();
        Check.That(serving.IsCompleted, "the connection ends when the client has closed it");
        await serving;
        Check.That(application.OpenContexts == 0, "each request's context is disposed once");
        await output.Writer.CompleteAsync();
        byte[] written = (await output.Reader.ReadAsync()).Buffer.ToArray();
        await output.Reader.CompleteAsync();
        await input.Reader.CompleteAsync();
        return written;
    }

    /// <summary>Checks the framing of the output. Returns false if the server reported a connection error.</summary>
    private static bool CheckOutput(ReadOnlySpan<byte> output)
    {
        Check.That(output is [_, _, _, Settings, ..], "the first frame is SETTINGS");
        var ended = new HashSet<int>();
        bool isAccepted = true;
        while (!output.IsEmpty)
        {
            int length = BinaryPrimitives.ReadInt32BigEndian(output) >>> 8;
            Check.That(length <= 1 << 14 && FrameHeaderBytes + length <= output.Length, "frames have valid lengths");
            (byte type, byte flags) = (output[3], output[4]);
            int stream = BinaryPrimitives.ReadInt32BigEndian(output[5..]);
            if (type is Data or Headers)
                Check.That(stream % 2 == 1 && !ended.Contains(stream), "responses are sent only on open streams");
            if (type == Reset || (type is Data or Headers && (flags & 1) != 0))
                ended.Add(stream);
            isAccepted &= type != GoAway || output[FrameHeaderBytes + 7] == 0;
            output = output[(FrameHeaderBytes + length)..];
        }
        return isAccepted;
    }

    private static async Task RunUntilIdleAsync()
    {
        while (ThreadPool.PendingWorkItemCount > 0)
            await Task.Yield();
    }

    private static byte[] Frame(byte type, byte flags, byte stream, ReadOnlySpan<byte> payload) =>
        [0, (byte)(payload.Length >> 8), (byte)payload.Length, type, flags, 0, 0, 0, stream, .. payload];

    private static Pipe NewPipe(int segmentBytes) =>
        new(new PipeOptions(pauseWriterThreshold: 0, minimumSegmentSize: segmentBytes));

    private sealed record Duplex(PipeReader Input, PipeWriter Output) : IDuplexPipe;
}
