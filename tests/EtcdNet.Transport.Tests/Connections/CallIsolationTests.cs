using System.Net;
using EtcdNet.Memory;
using EtcdNet.Testing;
using EtcdNet.Transport.Connections.Http2;
using static EtcdNet.Transport.Tests.Connections.WatchedConnection;

namespace EtcdNet.Transport.Tests.Connections;

/// <summary>A problem of one call ends only that call, as in grpc-go.</summary>
public sealed class CallIsolationTests
{
    private const string Malformed = "reset Protocol";
    private const string Missing = "/etcdserverpb.Watch/Missing";
    private const int FrameBytes = 16 << 10;

    [Theory]
    [InlineData("cancelled")]
    [InlineData("answered")]
    [InlineData("rejected")]
    [InlineData("failed")]
    [InlineData("skipped")]
    [InlineData("idle")]
    [InlineData("even")]
    public async Task Frames_for_a_stream_that_is_not_open_are_harmless(string state)
    {
        await using WatchedConnection connection = await OpenAsync();
        int stream = connection.NextStream() + state switch { "idle" => 1000, "even" => 1, _ => 0 };
        Frame[] start = state switch
        {
            "cancelled" => [Open(stream), Cancel(stream), Body(stream)],
            "answered" => [Open(stream), Body(stream)],
            "rejected" => [Open(stream, EchoHost.Range, Field("connection", "close"))],
            "failed" => [Open(stream, Missing)],
            _ => [],
        };
        await connection.Client.SendAsync(start);
        if (state is "answered" or "rejected" or "failed")
            await connection.ResultAsync(stream);
        // On an idle or even stream, a header block is an attempt to open it.
        Frame[] trailers = state is "idle" or "even" ? [] : [Trailers(stream)];
        Frame[] late =
        [
            Body(stream, isLast: false), WindowUpdate(stream, 1), WindowUpdate(stream, 0), Body(stream), .. trailers,
            new(2, 0, stream, [.. WindowUpdate(0, stream).Payload, 0]), new(0x42, 0, stream, []), Cancel(stream),
        ];

        foreach (Frame frame in (Frame[])[.. late, .. late])
        {
            await connection.CheckAsync();
            await connection.Client.SendAsync(frame);
        }

        await connection.CheckAsync();
        Assert.DoesNotContain(connection.Errors, static error => error.ClosesConnection);
    }

    [Fact]
    public async Task Data_that_is_ignored_returns_to_the_window_of_the_connection()
    {
        const int Streams = 100, Frames = 32;
        await using WatchedConnection connection = await OpenAsync();
        long before = connection.Granted;
        for (int i = 0; i < Streams; i++)
        {
            int stream = connection.NextStream();
            var data = new Frame(Frame.Data, 0, stream, new byte[FrameBytes]);
            await connection.Client.SendAsync([Open(stream), Cancel(stream), .. Enumerable.Repeat(data, Frames)]);
        }

        // No call is in progress, so no response can carry the credit.
        const long Sent = Streams * Frames * FrameBytes;
        Assert.True(await connection.ReadUntilAsync(() => connection.Granted - before > Sent - (1 << 20)));
        await connection.CheckAsync();
        Assert.InRange(connection.Granted - before, 0, Sent + 1000);
        Assert.Empty(connection.Errors);
    }

    [Theory]
    [InlineData("connection", "keep-alive", Malformed)]
    [InlineData("token", "secret\n", Malformed)]
    [InlineData("Token", "secret", Malformed)]
    [InlineData("", "secret", Malformed)]
    [InlineData(":path", "/", Malformed)]
    [InlineData(":status", "200", Malformed)]
    [InlineData("keep-alive", "timeout=5", Ok)]
    [InlineData("te", "gzip", Ok)]
    [InlineData("transfer-encoding", "chunked", Ok)]
    [InlineData("content-length", "many", Ok)]
    [InlineData("content-length", "1", Ok)]
    [InlineData("host", "a/b", Ok)]
    [InlineData("content-type", "text/plain", Ok)]
    [InlineData("grpc-timeout", "", Ok)]
    [InlineData("token", " secret\t", Ok)]
    public async Task An_odd_field_affects_only_its_call_and_a_rejection_is_reported(
        string name, string value, string expected)
    {
        await using WatchedConnection connection = await OpenAsync();

        // The second call takes the field from the dynamic table.
        Assert.Equal(expected, await connection.CallAsync([0x40, .. Field(name, value)[1..]]));
        Assert.Equal(expected, await connection.CallAsync(0xbe));

        await connection.CheckAsync();
        Assert.Equal(expected == Ok ? 0 : 2, connection.Errors.Count);
        Assert.All(connection.Errors, error =>
        {
            Assert.False(error.ClosesConnection);
            Assert.Equal(IPAddress.Loopback, Assert.IsType<IPEndPoint>(error.Client).Address);
            Assert.Contains($"\"{name}\"", error.Reason, StringComparison.Ordinal);
            Assert.DoesNotContain("secret", error.Reason, StringComparison.Ordinal);
        });
    }

    /// <summary>This fails if a new version of Kestrel rejects more than the filter in front of it does.</summary>
    [Fact]
    public async Task No_byte_in_a_field_ends_the_connection()
    {
        await using WatchedConnection connection = await OpenAsync();
        for (char c = '\0'; c <= byte.MaxValue; c++)
        {
            string expected = c is '\0' or '\r' or '\n' ? Malformed : Ok;
            Assert.Equal(expected, await connection.CallAsync([.. Field("x", $"{c}"), .. Field("cookie", $"a{c}b")]));
            bool isName = c is > ' ' and <= '~' and not (':' or (>= 'A' and <= 'Z'));
            Assert.Equal(isName ? Ok : Malformed, await connection.CallAsync(Field($"x{c}", "1")));
            foreach (string authority in (string[])[$"{c}", $"a{c}:1", $"a:{c}", $"[::{c}]", $"[::1]{c}"])
            {
                int stream = connection.NextStream();
                byte[] block = RawHttp2.HeaderBlock(EchoHost.Range, authority, huffman: true);
                await connection.Client.SendAsync(Open(stream) with { Payload = block }, Body(stream));
                Assert.Equal(expected, await connection.ResultAsync(stream));
            }
            int last = connection.NextStream();
            await connection.Client.SendAsync(Open(last, $"/a{c}/%{(int)c:x2}"), Body(last));
            Assert.Contains(await connection.ResultAsync(last), (string[])["status 12", Malformed]);
        }
        await connection.CheckAsync();
    }

    [Theory]
    [InlineData(1001, 0)]
    [InlineData(500, 4000)]
    public async Task Headers_that_exceed_the_limits_fail_only_their_call(int count, int bytes)
    {
        await using WatchedConnection connection = await OpenAsync();
        byte[] fields = [0x40, .. Field("x", new string('x', bytes))[1..], .. Enumerable.Repeat((byte)0xbe, count)];

        Assert.Equal("reset EnhanceYourCalm", await connection.CallAsync(fields));

        await connection.CheckAsync();
        Assert.Contains("too large", Assert.Single(connection.Errors).Reason, StringComparison.Ordinal);
    }

    /// <summary>The filter adds a scheme to these requests, so Kestrel rejects them and runs no handler.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Requests_that_never_reach_a_handler_leave_nothing_behind(bool isCancelled)
    {
        await using WatchedConnection connection = await OpenAsync(maxStreams: 10);
        byte[] block =
        [
            0x83, .. Field(":path", EchoHost.Range), .. Field("content-type", "application/grpc"),
            .. Enumerable.Repeat(Field("x", "1"), 997).SelectMany(static field => field),
        ];
        for (int i = 0; i < 80; i++)
        {
            int stream = connection.NextStream();
            Frame request = Trailers(stream) with { Payload = block };
            await connection.Client.SendAsync(isCancelled ? [request, Cancel(stream)] : [request]);
            if (!isCancelled)
                Assert.NotEqual(Ok, await connection.ResultAsync(stream));
        }

        await connection.CheckAsync();
    }

    [Theory]
    [InlineData("data after the end", "reset StreamClosed")]
    [InlineData("trailers after the end", "reset StreamClosed")]
    [InlineData("headers twice", Malformed)]
    [InlineData("no increment", Malformed)]
    public async Task A_violation_on_an_open_stream_cancels_its_call(string violation, string expected)
    {
        await using WatchedConnection connection = await OpenAsync();
        int stream = connection.NextStream();
        await connection.Client.SendAsync(Open(stream, EchoHost.Wait), Body(stream));
        await Eventually.TrueAsync(() => connection.Host.OpenWaits == 1, "the call has started");

        await connection.Client.SendAsync(violation switch
        {
            "data after the end" => Body(stream),
            "trailers after the end" => Trailers(stream),
            "headers twice" => Open(stream),
            _ => WindowUpdate(stream, 0),
        });

        Assert.Equal(expected, await connection.ResultAsync(stream));
        await Eventually.TrueAsync(() => connection.Host.OpenWaits == 0, "the call is cancelled");
        await connection.CheckAsync();
        Assert.False(Assert.Single(connection.Errors).ClosesConnection);
    }

    [Fact]
    public async Task Many_failed_or_cancelled_streams_do_not_count_against_the_limit()
    {
        const int Streams = 3000;
        await using WatchedConnection connection = await OpenAsync(maxStreams: 10);
        for (int i = 0; i < Streams; i++)
        {
            int stream = connection.NextStream();
            await connection.Client.SendAsync(Open(stream, Missing), Body(stream, isLast: false));
            Assert.Equal("status 12", await connection.ResultAsync(stream));
        }
        await connection.Client.SendAsync([.. Enumerable.Range(0, 1000).Select(_ => connection.NextStream())
            .SelectMany(static stream => (Frame[])[Open(stream, EchoHost.Wait), Body(stream), Cancel(stream)])]);

        await connection.CheckAsync();
        Assert.Empty(connection.Errors);
    }

    [Fact]
    public async Task The_announced_stream_limit_is_enforced()
    {
        await using WatchedConnection connection = await OpenAsync(maxStreams: 2);
        Assert.Equal(2, connection.Settings[3]);
        int waiting = connection.NextStream();
        await connection.Client.SendAsync(Open(waiting, EchoHost.Wait), Body(waiting));

        Assert.Equal("reset RefusedStream", await connection.CallAsync());

        await connection.Client.SendAsync(Cancel(waiting));
        await connection.CheckAsync();
    }

    [Theory]
    [InlineData(Frame.Headers, "a header block is malformed")]
    [InlineData(Frame.Settings, "frame")]
    public async Task A_connection_error_is_reported_once(byte type, string reason)
    {
        await using WatchedConnection connection = await OpenAsync();

        await connection.Client.SendAsync(
            new Frame(type, Frame.EndHeaders, type == Frame.Headers ? connection.NextStream() : 0, [0x80]));

        Assert.False(await connection.ReadUntilAsync(static () => false));
        Assert.Equal(type == Frame.Headers ? Http2Error.Compression : Http2Error.FrameSize, connection.GoAway?.Code);
        ProtocolError error = Assert.Single(connection.Errors);
        Assert.True(error.ClosesConnection);
        Assert.Contains(reason, error.Reason, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_unfinished_header_block_ends_the_connection_after_its_timeout(bool tls)
    {
        var time = new ManualTimeProvider();
        await using WatchedConnection connection = await OpenAsync(tls: tls, time: time);
        await connection.Client.SendAsync(Open(connection.NextStream()).Encode()[..^1]);

        await Eventually.TrueAsync(
            () =>
            {
                time.Advance(HeaderBlockBuffer.Timeout);
                return !connection.Errors.IsEmpty;
            },
            "the block times out");

        Assert.False(await connection.ReadUntilAsync(static () => false));
        Assert.Equal((Http2Error.EnhanceYourCalm, HeaderBlockBuffer.TimedOut), connection.GoAway);
    }

    [Theory]
    [InlineData(false, GrpcEndpointServes.GrpcAndHttp, 4)]
    [InlineData(true, GrpcEndpointServes.Grpc, 4)]
    [InlineData(true, GrpcEndpointServes.GrpcAndHttp, 1000)]
    public async Task Pings_are_limited_where_etcd_limits_them_and_a_flood_is_stopped_everywhere(
        bool tls, GrpcEndpointServes serves, int allowed)
    {
        var ping = new Frame(Frame.Ping, 0, 0, new byte[8]);
        await using WatchedConnection connection =
            await OpenAsync(tls: tls, serves: serves, time: new ManualTimeProvider());

        await connection.Client.SendAsync([.. Enumerable.Repeat(ping, allowed - 1)]);
        Assert.True(await connection.ReadUntilAsync(() => connection.PingsAcknowledged == allowed - 1));
        await connection.Client.SendAsync(ping, ping);

        Assert.False(await connection.ReadUntilAsync(static () => false));
        Assert.Equal((Http2Error.EnhanceYourCalm, "too_many_pings"), connection.GoAway);
        Assert.Equal("too_many_pings", Assert.Single(connection.Errors).Reason);
    }

    [Fact]
    public async Task With_enough_memory_the_largest_request_fits_into_the_first_window()
    {
        var budget = new MemoryBudget(2L << 30, () => false, TimeProvider.System);
        await using WatchedConnection connection = await OpenAsync(memory: budget);

        Assert.Equal(2 << 20, connection.Settings[4]);
        Assert.True(connection.Granted > 128 * connection.Settings[4], "unread streams do not stall the connection");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Random_frames_of_other_streams_never_end_the_watch(bool tls)
    {
        var random = new Random(TestSeed.Next());
        await using WatchedConnection connection = await OpenAsync(tls: tls);
        string[] paths = [EchoHost.Range, EchoHost.Wait, EchoHost.Watch, EchoHost.Snapshot, Missing, "/%00"];
        for (int round = 0; round < 100; round++)
        {
            List<Frame> frames = [];
            List<int> streams = [];
            for (int step = 0; step < 50; step++)
            {
                int stream = streams.Count == 0 ? 0 : streams[random.Next(streams.Count)];
                int kind = stream == 0 ? 0 : random.Next(7);
                if (kind == 0)
                    streams.Add(stream = connection.NextStream());
                frames.Add(kind switch
                {
                    0 => Open(stream, paths[random.Next(paths.Length)], Field(random.Next(9) == 0 ? "X" : "x", "1")),
                    1 or 2 => Body(stream, isLast: kind == 1),
                    3 => Cancel(stream),
                    4 => Trailers(stream),
                    _ => WindowUpdate(stream, random.GetItems([0, 1, 1, int.MaxValue], 1)[0]),
                });
            }
            byte[] bytes = [.. frames.Concat(streams.Select(Cancel)).SelectMany(static frame => frame.Encode())];
            foreach (byte[] piece in bytes.Chunk(random.Next(1, 500)))
                await connection.Client.SendAsync(piece);
            await connection.CheckAsync();
        }
    }
}
