using EtcdNet.Epoll.Protocol;
using static EtcdNet.Epoll.Protocol.Http2Error;
using static EtcdNet.Epoll.Tests.TestApplication;
using static EtcdNet.Epoll.Tests.Wire;

namespace EtcdNet.Epoll.Tests.Rfc;

/// <summary>The requirements of RFC 9113, by section. Each case runs on a new connection.</summary>
public sealed class ConformanceTests
{
    private const Http2Error ProtocolError = Http2Error.Protocol;

    private static readonly Frame s_unfinished = new(Frame.Headers, Frame.EndStream, 1, Post(Echo));
    private static readonly Frame s_finish = new(Frame.Continuation, Frame.EndHeaders, 1, []);
    private static readonly Frame s_ping = new(Frame.Ping, 0, 0, new byte[8]);
    private static readonly Frame s_trailers = Headers(1, Fields("x=1"), end: true);

    private static readonly Case[] s_cases =
    [
        Served("4.1 unknown flags", Request(1) with { Flags = 0xd7 }),
        Served("4.1 reserved bit", Request(1 | int.MinValue)),
        Served("4.2 largest frame", Open(1), Data(1, 16_384, end: true)),
        Closed("4.2 frame too large", FrameSize, Open(1), Data(1, 16_385)),
        Closed("4.3 undecodable block", Compression, Headers(1, [0x80])),
        Closed("4.3 undecodable trailers", Compression, Open(1), Headers(1, [0x80], end: true)),
        Closed("4.3 PING within a block", ProtocolError, s_unfinished, s_ping),
        Closed("4.3 other stream within a block", ProtocolError, s_unfinished, s_finish with { Stream = 3 }),
        Served("5.1 deviation, idle: DATA", Data(3, 1), Request(1)),
        Served("5.1 deviation, idle: RST_STREAM", Cancel(3), Request(1)),
        Served("5.1 deviation, idle: WINDOW_UPDATE", WindowUpdate(3, 1), Request(1)),
        Served("5.1 deviation, idle: WINDOW_UPDATE, even stream", Request(1), Open(3), WindowUpdate(2, 1)),
        Served("5.1 idle: PRIORITY", Priority(2, 0), Priority(3, 0), Request(1)),
        Reset("5.1 half-closed: DATA", StreamClosed, Request(1, Wait), Data(1, 1)),
        Reset("5.1 half-closed: HEADERS", StreamClosed, Request(1, Wait), s_trailers),
        Served("5.1 half-closed: WINDOW_UPDATE and PRIORITY", Request(1), WindowUpdate(1, 1), Priority(1, 0)),
        Reset("5.1 reset: DATA", StreamClosed, Open(1), Cancel(1), Data(1, 1)),
        Served("5.1 deviation, reset: HEADERS", Request(1), Open(3), Cancel(3), s_trailers with { Stream = 3 }),
        Reset("5.1 skipped: DATA", StreamClosed, Open(3), Data(1, 1), Data(1, 1)),
        Reset("5.1 frames in flight after a reset", ProtocolError, Open(1, Echo, "X=1"), Data(1, 1), s_trailers),
        Closed("5.1.1 even stream", ProtocolError, Request(2)),
        Closed("5.1.1 lower stream", ProtocolError, Request(3), Request(1)),
        Served("5.3 deviation: PRIORITY depends on itself", Priority(1, 1), Request(1)),
        Served("5.3 deviation: HEADERS depends on itself", new Frame(1, 0x25, 1, [0, 0, 0, 1, 0, .. Post(Echo)])),
        Served("5.5 unknown frame", new Frame(UnknownType, 0xff, 0, [1]), Request(1)),
        Closed("5.5 unknown frame within a block", ProtocolError, s_unfinished, new Frame(UnknownType, 0, 1, [])),
        Closed("6.1 stream 0", ProtocolError, Data(0, 1)),
        Served("6.1 only padding", Open(1, Echo, "content-length=0"), new Frame(0, 9, 1, [2, 0, 0])),
        Closed("6.1 too much padding", ProtocolError, Open(1), new Frame(0, Frame.Padded, 1, [3, 0, 0])),
        Closed("6.1 no pad length", FrameSize, Open(1), new Frame(0, Frame.Padded, 1, [])),
        Closed("6.2 stream 0", ProtocolError, Request(0)),
        Served("6.2 padding and priority", new Frame(1, 0x2d, 1, [1, 0, 0, 0, 0, 9, .. Post(Echo), 0])),
        Closed("6.2 too much padding", ProtocolError, new Frame(1, 0x0d, 1, [200, .. Post(Echo)])),
        Closed("6.2 truncated priority", FrameSize, new Frame(1, 0x25, 1, [0, 0, 0, 0])),
        Closed("6.3 stream 0", ProtocolError, Priority(0, 1)),
        Closed("6.3 length", FrameSize, Priority(1, 0) with { Payload = new byte[4] }),
        Closed("6.4 stream 0", ProtocolError, Cancel(0)),
        Closed("6.4 length", FrameSize, Open(1), Cancel(1) with { Payload = new byte[3] }),
        Closed("6.5 acknowledgement with payload", FrameSize, Setting(3, 1) with { Flags = Frame.Ack }),
        Closed("6.5 on a stream", ProtocolError, Setting(3, 1) with { Stream = 1 }),
        Closed("6.5 length", FrameSize, Setting(3, 1) with { Payload = new byte[5] }),
        Closed("6.5.2 ENABLE_PUSH", ProtocolError, Setting(2, 2)),
        Closed("6.5.2 INITIAL_WINDOW_SIZE", FlowControl, Setting(4, 1L << 31)),
        Closed("6.5.2 small MAX_FRAME_SIZE", ProtocolError, Setting(5, 16_383)),
        Closed("6.5.2 large MAX_FRAME_SIZE", ProtocolError, Setting(5, 1 << 24)),
        Served("6.5.2 unknown setting", Setting(0xff, 1), Request(1)),
        Closed("6.6 PUSH_PROMISE", ProtocolError, Open(1), new Frame(PushPromiseType, 4, 1, Number(2))),
        Closed("6.7 on a stream", ProtocolError, s_ping with { Stream = 1 }),
        Closed("6.7 length", FrameSize, s_ping with { Payload = new byte[7] }),
        Served("6.8 GOAWAY with an open stream", Open(1), new Frame(7, 0, 0, new byte[8]), Data(1, 0, end: true)),
        Closed("6.8 on a stream", ProtocolError, new Frame(Frame.GoAway, 0, 1, new byte[8])),
        Closed("6.8 length", FrameSize, new Frame(Frame.GoAway, 0, 0, new byte[7])),
        Closed("6.9 no increment, connection", ProtocolError, WindowUpdate(0, 0)),
        Reset("6.9 no increment, stream", ProtocolError, Open(1), WindowUpdate(1, 0)),
        Reset("6.9 no increment, closed stream", ProtocolError, Open(3), WindowUpdate(1, 0)),
        Closed("6.9 length", FrameSize, WindowUpdate(0, 1) with { Payload = new byte[3] }),
        Closed("6.9.1 connection window overflow", FlowControl, WindowUpdate(0, int.MaxValue)),
        Reset("6.9.1 stream window overflow", FlowControl, Open(1), WindowUpdate(1, int.MaxValue)),
        Reset("6.9.1 stream window exceeded", FlowControl,
            [Open(1, Wait), .. Fill(1, Http2Connection.StreamWindowBytes), Data(1, 1)]),
        Closed("6.9.2 overflow by SETTINGS", FlowControl, Open(1), WindowUpdate(1, 1), Setting(4, int.MaxValue)),
        Served("6.10 several frames", s_unfinished, s_finish with { Flags = 0 }, s_finish),
        Closed("6.10 without a block", ProtocolError, Open(1), s_finish),
        Served("8.1 trailers", Open(1), Data(1, 1), s_trailers),
        Malformed("8.1 trailers without END_STREAM", Open(1), Headers(1, Fields("x=1"))),
        Malformed("8.1 pseudo-header in trailers", Open(1), Headers(1, Fields(":path=/"), end: true)),
        Malformed("8.1 invalid trailer", Open(1), Headers(1, Fields("X=1"), end: true)),
        Served("8.1.1 content-length", Open(1, Echo, "content-length=3"), Data(1, 1), Data(1, 2, end: true)),
        Malformed("8.1.1 long body", Open(1, Echo, "content-length=3"), Data(1, 2), Data(1, 2)),
        Malformed("8.1.1 short body", Open(1, Echo, "content-length=3"), Data(1, 2, end: true)),
        Malformed("8.1.1 short body with trailers", Open(1, Echo, "content-length=3"), Data(1, 2), s_trailers),
        BadField("8.1.1 no body", "content-length=1"),
        BadField("8.1.1 signed length", "content-length=+0"),
        BadField("8.1.1 two lengths", "content-length=1", "content-length=0"),
        BadField("8.2.1 uppercase name", "X-test=1"),
        BadField("8.2.1 empty name", "=1"),
        BadField("8.2.1 space in name", "x test=1"),
        BadField("8.2.1 colon in name", "x:test=1"),
        BadField("8.2.1 non-ASCII name", "x\u00e9=1"),
        BadField("8.2.1 CR in value", "x=a\rb"),
        BadField("8.2.1 LF in value", "x=a\nb"),
        BadField("8.2.1 NUL in value", "x=a\0b"),
        BadTarget("8.2.1 LF in path", ":method=GET", ":scheme=http", ":path=/a\nb"),
        BadTarget("8.2.1 LF in authority", ":method=GET", ":scheme=http", ":path=/", ":authority=a\nb"),
        Served("8.2.1 deviation: whitespace around a value", Request(1, Echo, "user-agent= a ")),
        BadField("8.2.2 connection", "connection=close"),
        Served("8.2.2 deviation: keep-alive", Request(1, Echo, "keep-alive=1")),
        Served("8.2.2 deviation: proxy-connection", Request(1, Echo, "proxy-connection=close")),
        Served("8.2.2 deviation: upgrade", Request(1, Echo, "upgrade=h2c")),
        Served("8.2.2 deviation: transfer-encoding", Headers(1, [.. Post(Echo), 0x80 | 57], end: true)),
        Served("8.2.2 deviation: te", Request(1, Echo, "te=gzip")),
        Served("8.2.2 te: trailers", Request(1, Echo, "te=trailers")),
        BadField("8.3 unknown pseudo-header", ":other=1"),
        BadField("8.3 response pseudo-header", ":status=200"),
        BadTarget("8.3 pseudo-header after a field", ":method=GET", ":scheme=http", "x=1", ":path=/"),
        BadField("8.3 two methods", ":method=POST"),
        BadField("8.3 two schemes", ":scheme=http"),
        BadField("8.3 two authorities", ":authority=localhost"),
        BadTarget("8.3 two paths", ":method=GET", ":scheme=http", ":path=", ":path=/"),
        BadTarget("8.3.1 no method", ":scheme=http", ":path=/"),
        BadTarget("8.3.1 no scheme", ":method=GET", ":path=/"),
        BadTarget("8.3.1 no path", ":method=GET", ":scheme=http"),
        BadTarget("8.3.1 invalid method", ":method=G T", ":scheme=http", ":path=/"),
        BadTarget("8.3.1 relative path", ":method=GET", ":scheme=http", ":path=a"),
        BadTarget("8.3.1 asterisk with GET", ":method=GET", ":scheme=http", ":path=*"),
        Target("8.3.1 asterisk with OPTIONS", ":method=OPTIONS", ":scheme=http", ":path=*"),
        Target("8.3.1 deviation: URL", ":method=GET", ":scheme=http", ":path=/", ":authority=http://127.0.0.1:1"),
        Target("8.3.1 deviation: socket path", ":method=GET", ":scheme=http", ":path=/", ":authority=/run/a.sock"),
        Target("8.5 CONNECT", ":method=CONNECT", ":authority=localhost:1"),
        BadTarget("8.5 CONNECT with a path", ":method=CONNECT", ":authority=localhost:1", ":path=/"),
    ];

    public static TheoryData<string> Names => [.. s_cases.Select(static one => one.Name)];

    [Theory]
    [MemberData(nameof(Names))]
    public async Task The_server_reacts_as_the_section_requires(string name)
    {
        Case test = s_cases.Single(one => one.Name == name);
        await using var server = new TestServer();
        using TestClient client = await server.ConnectAsync();
        await client.ExchangeAsync(test.Frames);
        Assert.Equal(test.Expected is null ? [] : [test.Expected], client.Rejections);
        if (test.Expected is null)
            Assert.Equal(":status=200", (await client.ReadResponseAsync(1)).Fields[0]);
        if (test.Expected is not { Stream: 0 })
        {
            await client.ExchangeAsync(Request(101));
            Assert.StartsWith("POST /echo", (await client.ReadResponseAsync(101)).Body);
        }
    }

    private static Case Served(string name, params Frame[] frames) => new(name, null, frames);

    private static Case Closed(string name, Http2Error code, params Frame[] frames) => new(name, new(0, code), frames);

    private static Case Reset(string name, Http2Error code, params Frame[] frames) => new(name, new(1, code), frames);

    private static Case Malformed(string name, params Frame[] frames) => Reset(name, ProtocolError, frames);

    private static Case BadField(string name, params string[] fields) => Malformed(name, Request(1, Echo, fields));

    private static Case Target(string name, params string[] all) => Served(name, Headers(1, Fields(all), end: true));

    private static Case BadTarget(string name, params string[] all) => Malformed(name, Target(name, all).Frames);

    /// <summary>Frames, and the only rejection that they cause. Without one, stream 1 gets a response.</summary>
    private sealed record Case(string Name, Rejection? Expected, Frame[] Frames);
}
