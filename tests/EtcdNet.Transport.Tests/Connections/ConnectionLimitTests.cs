using System.Buffers.Binary;
using System.Text;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing;
using EtcdNet.Transport.Connections;
using EtcdNet.Transport.Dispatch;
using Google.Protobuf;

namespace EtcdNet.Transport.Tests.Connections;

/// <summary>The limits of a connection, which both transports enforce.</summary>
public sealed class ConnectionLimitTests
{
    private const int FieldBytes = 4000;

    /// <summary>Refers to the newest entry of the HPACK table.</summary>
    private const byte NewestField = 0x80 | 62;

    [Fact]
    public async Task A_client_that_respects_the_stream_limit_is_never_refused()
    {
        await using EchoHost host = await EchoHost.StartAsync(new GrpcServerOptions { MaxConcurrentStreams = 1 });
        using RawHttp2 client = await RawHttp2.ConnectAsync(host.Port);
        for (int stream = 1; stream < 1000; stream += 2)
        {
            // An empty PutResponse is a valid RangeResponse.
            await client.SendAsync(Begin(EchoHost.Put, stream), Body(stream));
            Assert.Equal(1, (await client.ReadRangeAsync(stream)).Header.Revision);
        }
    }

    [Fact]
    public async Task Streams_whose_requests_are_not_read_do_not_stall_the_others()
    {
        await using EchoHost host = await EchoHost.StartAsync();
        using var client = new GrpcClient(host.Url);
        // The client reads none of the responses, so the handlers stop reading the requests.
        byte[] request =
            GrpcClient.Frame(new WatchRequest { CreateRequest = new() { WatchId = 1L << 60 } }.ToByteArray());
        byte[] requests = [.. Enumerable.Repeat(request, 100_000).SelectMany(static bytes => bytes)];
        List<GrpcStream> stalled = [];
        for (int i = 0; i < 4; i++)
        {
            stalled.Add(await client.OpenAsync(EchoHost.Watch).InTimeAsync());
            stalled[^1].WriteRaw(requests);
        }
        var put = new PutRequest { Key = ByteString.CopyFromUtf8("k"), Value = ByteString.CopyFrom(new byte[1 << 20]) };
        for (int i = 0; i < 20; i++)
            Assert.Equal(0, (await client.UnaryAsync(EchoHost.Put, put, PutResponse.Parser).InTimeAsync()).Code);
        Assert.Equal((4, 1), (host.OpenWatches, host.Connections));
        stalled.ForEach(static stream => stream.Cancel());
    }

    [Theory]
    [InlineData("cookie")]
    [InlineData("token")]
    public async Task Open_requests_share_a_budget_for_large_headers(string name)
    {
        const int Streams = 200, Repeats = 7;
        await using EchoHost host = await EchoHost.StartAsync();
        using RawHttp2 client = await RawHttp2.ConnectAsync(host.Port);
        await client.SendAsync(Begin(EchoHost.Range, 1, Indexed(name, FieldBytes)), Body(1));
        await client.ReadRangeAsync(1);
        byte[] references = [.. Enumerable.Repeat(NewestField, Repeats)];
        int fitting = HeaderBudget.SharedBytes / ((Repeats * FieldBytes) - HeaderBudget.BytesPerRequest);
        int accepted = 0;
        for (int i = 0; i < Streams; i++)
        {
            await client.SendAsync(Begin(EchoHost.Watch, 3 + (2 * i), references));
            Frame frame = (await client.ReadAsync(Frame.Headers, Frame.Reset))!;
            if (frame.Type == Frame.Headers)
                accepted++;
            else
                Assert.Equal(0xb, BinaryPrimitives.ReadInt32BigEndian(frame.Payload));
        }
        Assert.InRange(accepted, fitting - 5, fitting);

        // Ordinary requests are still served, and a request that ends returns its share.
        await client.SendAsync(Begin(EchoHost.Range, 501), Body(501));
        await client.ReadRangeAsync(501);
        await client.SendAsync(new Frame(Frame.Reset, 0, 3, [0, 0, 0, 8]));
        await Eventually.TrueAsync(() => host.OpenWatches < accepted, "the first call ends");
        for (int stream = 503; ; stream += 2)
        {
            Assert.InRange(stream, 0, 10_000);
            await client.SendAsync(Begin(EchoHost.Watch, stream, references));
            if ((await client.ReadAsync(Frame.Headers, Frame.Reset))!.Type == Frame.Headers)
                break;
        }
    }

    [Theory]
    [InlineData(":path", "unknown service")]
    [InlineData("grpc-timeout", "malformed grpc-timeout")]
    [InlineData("grpc-encoding", "Decompressor is not installed")]
    public async Task An_error_repeats_only_the_start_of_a_long_header(string name, string error)
    {
        await using EchoHost host = await EchoHost.StartAsync();
        using var client = new GrpcClient(host.Url);
        string text = new('x', FieldBytes);
        GrpcResult<RangeResponse> result = name == ":path"
            ? await client.UnaryAsync($"/{text}/{text}", new RangeRequest(), RangeResponse.Parser)
            : await client.UnaryAsync(EchoHost.Range, new RangeRequest(), RangeResponse.Parser, (name, text));
        Assert.Contains(error, result.Text, StringComparison.Ordinal);
        Assert.Contains($"{text[..ClientText.LengthMax]}...", result.Text, StringComparison.Ordinal);
        Assert.InRange(result.Text.Length, 1, 2 * ClientText.LengthMax);
    }

    [Fact]
    public async Task An_unfinished_header_block_closes_the_connection_after_a_timeout()
    {
        var time = new ManualTimeProvider();
        await using EchoHost host = await EchoHost.StartAsync(new GrpcServerOptions { TimeProvider = time });
        using RawHttp2 client = await RawHttp2.ConnectAsync(host.Port);
        await client.SendAsync(new Frame(Frame.Ping, 0, 0, new byte[8]), Begin(EchoHost.Range, 1) with { Flags = 0 });
        await client.ReadAsync(Frame.Ping);
        Task<Frame?> closed = client.ReadAsync(Frame.Headers);
        await Eventually.TrueAsync(
            () =>
            {
                time.Advance(TimeSpan.FromSeconds(31));
                return closed.IsCompleted;
            },
            "the connection closes");
        Assert.Null(await closed);
    }

    /// <summary>The Go client can send either frame after it has cancelled a call.</summary>
    [Theory]
    [InlineData(Frame.WindowUpdate)]
    [InlineData(Frame.Reset)]
    public async Task A_late_frame_for_a_cancelled_call_leaves_the_connection_open(byte type)
    {
        await using EchoHost host = await EchoHost.StartAsync();
        using RawHttp2 client = await RawHttp2.ConnectAsync(host.Port);
        for (int stream = 1; stream < 100; stream += 2)
        {
            await client.SendAsync(Begin(EchoHost.Watch, stream));
            Assert.Equal(Frame.Headers, (await client.ReadAsync(Frame.Headers, Frame.GoAway))?.Type);
            var reset = new Frame(Frame.Reset, 0, stream, [0, 0, 0, 8]);
            await client.SendAsync(reset, reset with { Type = type });
        }
    }

    /// <summary>A small compressed message can become a huge object, which must not wait for the client.</summary>
    [Fact]
    public async Task A_single_request_is_not_parsed_before_the_client_has_ended_it()
    {
        var observer = new Counter();
        await using EchoHost host = await EchoHost.StartAsync(new GrpcServerOptions { Observer = observer });
        using RawHttp2 client = await RawHttp2.ConnectAsync(host.Port);
        await client.SendAsync(Begin(EchoHost.Range, 1), Body(1) with { Flags = 0 });
        for (int stream = 3; stream <= 21; stream += 2)
        {
            await client.SendAsync(Begin(EchoHost.Range, stream), Body(stream));
            await client.ReadRangeAsync(stream);
        }
        Assert.Equal(10, observer.Received);
        await client.SendAsync(new Frame(Frame.Data, Frame.EndStream, 1, []));
        await client.ReadRangeAsync(1);
        Assert.Equal(11, observer.Received);
    }

    [Fact]
    public async Task A_second_message_is_rejected_without_waiting_for_the_end()
    {
        await using EchoHost host = await EchoHost.StartAsync();
        using RawHttp2 client = await RawHttp2.ConnectAsync(host.Port);
        await client.SendAsync(Begin(EchoHost.Range, 1), Body(1) with { Flags = 0 }, Body(1) with { Flags = 0 });
        string headers = Encoding.Latin1.GetString((await client.ReadAsync(Frame.Headers))!.Payload);
        Assert.Contains("cardinality violation", headers, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_first_of_two_headers_with_one_name_counts()
    {
        await using EchoHost host = await EchoHost.StartAsync();
        using RawHttp2 client = await RawHttp2.ConnectAsync(host.Port);
        byte[] tokens =
        [
            0, .. RawHttp2.PlainString("token"), .. RawHttp2.PlainString("first"),
            0, .. RawHttp2.PlainString("token"), .. RawHttp2.PlainString("second"),
        ];
        await client.SendAsync(Begin(EchoHost.Inspect, 1, tokens), Body(1));
        Assert.Equal("first", (await client.ReadRangeAsync(1)).Kvs[0].Key.ToStringUtf8());
    }

    private static Frame Begin(string path, int stream, byte[]? fields = null) => new(
        Frame.Headers, Frame.EndHeaders, stream,
        [.. RawHttp2.HeaderBlock(path, "localhost", huffman: false, representation: 0x01), .. fields ?? []]);

    private static Frame Body(int stream) => new(Frame.Data, Frame.EndStream, stream, RawHttp2.RangeBody("a"));

    /// <summary>A field that is added to the HPACK table, with a value of 255 to 16,510 bytes.</summary>
    private static byte[] Indexed(string name, int length) =>
    [
        0x40, .. RawHttp2.PlainString(name), 0x7f, (byte)(0x80 | ((length - 0x7f) & 0x7f)),
            (byte)((length - 0x7f) >> 7),
        .. Encoding.ASCII.GetBytes(new string('x', length)),
    ];

    private sealed class Counter : IGrpcObserver
    {
        private int _received;

        public int Received => Volatile.Read(ref _received);

        public void MessageReceived(GrpcMethod method, int bytes) => Interlocked.Increment(ref _received);
    }
}
