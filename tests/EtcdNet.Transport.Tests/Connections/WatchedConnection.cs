using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Net;
using System.Text;
using EtcdNet.Memory;
using EtcdNet.Transport.Connections.Http2;
using Microsoft.AspNetCore.Server.Kestrel.Https;

namespace EtcdNet.Transport.Tests.Connections;

/// <summary>A host, and a connection to it that has a watch on stream 1 beside the calls under test.</summary>
internal sealed class WatchedConnection : IAsyncDisposable
{
    public const string Ok = "status 0";

    private readonly HeaderDecoder _decoder = new();
    private readonly Dictionary<int, string> _results = [];
    private int _lastStream = -1;
    private int _watchResponses;

    public ConcurrentQueue<ProtocolError> Errors { get; } = new();

    public EchoHost Host { get; private set; } = null!;

    public RawHttp2 Client { get; private set; } = null!;

    /// <summary>The server's settings, by their identifiers.</summary>
    public Dictionary<int, int> Settings { get; } = [];

    /// <summary>The bytes that the server has added to the connection's window.</summary>
    public long Granted { get; private set; }

    public int PingsAcknowledged { get; private set; }

    /// <summary>The error code and the text of the server's GOAWAY frame.</summary>
    public (Http2Error Code, string Text)? GoAway { get; private set; }

    public static async Task<WatchedConnection> OpenAsync(
        int maxStreams = 1_000_000, bool tls = false, GrpcEndpointServes serves = GrpcEndpointServes.GrpcAndHttp,
        TimeProvider? time = null, MemoryBudget? memory = null)
    {
        var opened = new WatchedConnection();
        var options = new GrpcServerOptions
        {
            MaxConcurrentStreams = maxStreams,
            ProtocolErrorOccurred = opened.Errors.Enqueue,
            TimeProvider = time ?? TimeProvider.System,
            KeepaliveInterval = TimeSpan.Zero,
            Memory = memory,
        };
        opened.Host = await EchoHost.StartAsync(options, new GrpcEndpoint
        {
            Address = new IPEndPoint(IPAddress.Loopback, 0),
            Tls = tls ? new HttpsConnectionAdapterOptions { ServerCertificate = TestCertificate.Server } : null,
            Serves = serves,
        });
        return await opened.ConnectAsync(opened.Host.Port, tls);
    }

    /// <summary>Connects to another server with the same methods. The result has no <see cref="Host"/>.</summary>
    public static Task<WatchedConnection> OpenAtAsync(int port) => new WatchedConnection().ConnectAsync(port, false);

    /// <summary>A literal field that does not enter the dynamic table.</summary>
    public static byte[] Field(string name, string value) =>
    [
        0, .. RawHttp2.Integer(0, 7, name.Length), .. Encoding.Latin1.GetBytes(name),
        .. RawHttp2.Integer(0, 7, value.Length), .. Encoding.Latin1.GetBytes(value),
    ];

    public static Frame Open(int stream, string path = EchoHost.Range, params byte[] fields) => new(
        Frame.Headers, Frame.EndHeaders, stream, [.. RawHttp2.HeaderBlock(path, "localhost", false, 0x01), .. fields]);

    public static Frame Body(int stream, bool isLast = true) =>
        new(Frame.Data, isLast ? Frame.EndStream : (byte)0, stream, RawHttp2.RangeBody("k"));

    public static Frame Trailers(int stream) =>
        new(Frame.Headers, Frame.EndHeaders | Frame.EndStream, stream, Field("x", "1"));

    public static Frame Cancel(int stream) => new(Frame.Reset, 0, stream, [0, 0, 0, 8]);

    public static Frame WindowUpdate(int stream, int bytes) =>
        new(Frame.WindowUpdate, 0, stream, BitConverter.GetBytes(IPAddress.HostToNetworkOrder(bytes)));

    public int NextStream() => _lastStream += 2;

    /// <summary>Makes a unary call with additional fields, and returns its result.</summary>
    public async Task<string> CallAsync(params byte[] fields)
    {
        int stream = NextStream();
        await Client.SendAsync(Open(stream, EchoHost.Range, fields), Body(stream));
        return await ResultAsync(stream);
    }

    /// <summary>Returns how a stream has ended: its gRPC status, an HTTP error or its reset.</summary>
    public async Task<string> ResultAsync(int stream)
    {
        Assert.True(await ReadUntilAsync(() => _results.ContainsKey(stream)), $"the connection ended: {GoAway}");
        return _results[stream];
    }

    /// <summary>Checks that the watch and a new call still work.</summary>
    public async Task CheckAsync()
    {
        int before = _watchResponses;
        await Client.SendAsync(new Frame(Frame.Data, 0, 1, GrpcClient.Frame([])));
        Assert.True(await ReadUntilAsync(() => _watchResponses > before), $"the connection ended: {GoAway}");
        Assert.Equal(Ok, await CallAsync());
        Assert.Null(GoAway);
    }

    /// <summary>Reads frames until a condition holds. Returns false if the connection ends first.</summary>
    public async Task<bool> ReadUntilAsync(Func<bool> condition)
    {
        while (!condition())
        {
            if (await Client.ReadAsync() is not { } frame)
                return false;
            Take(frame);
        }
        return true;
    }

    public async ValueTask DisposeAsync()
    {
        Client.Dispose();
        if (Host is not null)
            await Host.DisposeAsync();
    }

    private static int Number(ReadOnlySpan<byte> bytes) => BinaryPrimitives.ReadInt32BigEndian(bytes);

    private async Task<WatchedConnection> ConnectAsync(int port, bool tls)
    {
        Client = await RawHttp2.ConnectAsync(port, tls);
        await Client.SendAsync(Open(NextStream(), EchoHost.Watch), WindowUpdate(0, 1 << 30));
        await CheckAsync();
        return this;
    }

    private void Take(Frame frame)
    {
        switch (frame)
        {
            case { Type: Frame.Data, Stream: 1 }:
                _watchResponses++;
                break;
            case { Type: Frame.Headers }:
                var fields = new Fields();
                _decoder.Decode(frame.Payload, fields);
                if (fields.TryGetValue("grpc-status", out string? status))
                    _results.TryAdd(frame.Stream, $"status {status}");
                else if (fields.TryGetValue(":status", out status) && status != "200")
                    _results.TryAdd(frame.Stream, $"HTTP {status}");
                break;
            case { Type: Frame.Reset }:
                Assert.InRange(frame.Stream, 3, _lastStream);
                _results.TryAdd(frame.Stream, $"reset {(Http2Error)Number(frame.Payload)}");
                break;
            case { Type: Frame.WindowUpdate, Stream: 0 }:
                Granted += Number(frame.Payload);
                break;
            case { Type: Frame.Settings }:
                foreach (byte[] setting in frame.Payload.Chunk(6))
                    Settings[setting[1]] = Number(setting.AsSpan(2));
                break;
            case { Type: Frame.Ping }:
                // Only the client's own pings are acknowledged.
                Assert.Equal(new byte[8], frame.Payload);
                PingsAcknowledged++;
                break;
            case { Type: Frame.GoAway }:
                GoAway = ((Http2Error)Number(frame.Payload.AsSpan(4)), Encoding.ASCII.GetString(frame.Payload[8..]));
                break;
        }
    }

    private sealed class Fields : Dictionary<string, string>, IHeaderReceiver
    {
        public void OnHeader(string name, string value) => this[name] = value;
    }
}
