using System.Buffers.Binary;
using System.Text;
using EtcdNet.Epoll.Protocol;

namespace EtcdNet.Epoll.Tests;

/// <summary>An error that a server has sent: GOAWAY if the stream is 0, otherwise RST_STREAM.</summary>
internal sealed record Rejection(int Stream, Http2Error Code)
{
    public override string ToString() => Stream == 0 ? $"GOAWAY {Code}" : $"RST_STREAM {Stream} {Code}";
}

/// <summary>A response as far as it has arrived.</summary>
internal sealed class Response : IHeaderReceiver
{
    public List<string> Fields { get; } = [];

    public string Body { get; set; } = "";

    public bool IsComplete { get; set; }

    public void OnHeader(string name, string value) => Fields.Add($"{name}={value}");
}

/// <summary>Sends raw frames and records what the server returns.</summary>
internal sealed class TestClient(RawHttp2 connection) : IDisposable
{
    private static readonly Frame s_barrier = new(Frame.Ping, 0, 0, [.. "barrier!"u8]);

    private readonly HeaderDecoder _decoder = new();
    private readonly Dictionary<int, Response> _responses = [];
    private int _pingsInFlight;

    public RawHttp2 Raw => connection;

    /// <summary>All RST_STREAM and GOAWAY frames that were read.</summary>
    public List<Rejection> Rejections { get; } = [];

    /// <summary>The credit that the server has granted on the connection, including the initial window.</summary>
    public long Granted { get; private set; } = 65_535;

    /// <summary>Whether the server has sent GOAWAY or closed the connection.</summary>
    public bool IsClosed { get; private set; }

    public static async Task<TestClient> ConnectAsync(int port) => new(await RawHttp2.ConnectAsync(port));

    public Response ResponseOf(int stream) =>
        _responses.TryGetValue(stream, out Response? response) ? response : _responses[stream] = new Response();

    /// <summary>Sends frames and waits until the server has processed them. Returns the first new rejection.</summary>
    public async Task<Rejection?> ExchangeAsync(params IEnumerable<Frame> frames)
    {
        int known = Rejections.Count;
        _pingsInFlight++;
        await connection.SendAsync([.. frames, s_barrier]);
        await ReadUntilAsync(() => _pingsInFlight == 0);
        return Rejections.ElementAtOrDefault(known);
    }

    /// <summary>Waits for a complete response, and fails if the stream ends otherwise.</summary>
    public async Task<Response> ReadResponseAsync(int stream)
    {
        Response response = ResponseOf(stream);
        await ReadUntilAsync(() => response.IsComplete || Rejections.Exists(one => one.Stream == stream));
        Assert.True(response.IsComplete, $"stream {stream} has no response: {string.Join(", ", Rejections)}");
        return response;
    }

    /// <summary>Reads until a condition holds or the connection ends.</summary>
    public async Task ReadUntilAsync(Func<bool> condition)
    {
        while (!IsClosed && !condition())
        {
            if (await connection.ReadAsync() is { } frame)
                Record(frame);
            else
                IsClosed = true;
        }
    }

    public void Dispose() => connection.Dispose();

    private void Record(Frame frame)
    {
        switch (frame.Type)
        {
            case Frame.Headers:
                _decoder.Decode(frame.Payload, ResponseOf(frame.Stream));
                break;
            case Frame.Data:
                ResponseOf(frame.Stream).Body += Encoding.Latin1.GetString(frame.Payload);
                break;
            case Frame.Reset:
                Rejections.Add(new Rejection(frame.Stream, (Http2Error)frame.Payload[3]));
                break;
            case Frame.GoAway:
                Rejections.Add(new Rejection(0, (Http2Error)frame.Payload[7]));
                IsClosed = true;
                break;
            case Frame.WindowUpdate when frame.Stream == 0:
                Granted += BinaryPrimitives.ReadInt32BigEndian(frame.Payload);
                break;
            case Frame.Ping when frame.Flags == Frame.Ack && frame.Payload.SequenceEqual(s_barrier.Payload):
                _pingsInFlight--;
                break;
        }
        if (frame.Type is Frame.Headers or Frame.Data && (frame.Flags & Frame.EndStream) != 0)
            ResponseOf(frame.Stream).IsComplete = true;
    }
}
