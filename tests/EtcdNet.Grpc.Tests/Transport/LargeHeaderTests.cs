using System.Net;
using EtcdNet.Memory;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing;

namespace EtcdNet.Grpc.Tests.Transport;

/// <summary>Both transports accept 256 KiB of headers, and bound the memory that those take.</summary>
public sealed class LargeHeaderTests
{
    private static readonly byte[] s_request = RawHttp2.HeaderBlock(EchoHost.Range, "localhost", huffman: false, 0x01);

    /// <summary>240 kB of headers: a field that enters the dynamic table, and 59 references to it.</summary>
    private static readonly byte[] s_large =
    [
        0x40, .. RawHttp2.PlainString("x"), .. RawHttp2.Integer(0, 7, 4000), .. Enumerable.Repeat((byte)'x', 4000),
        .. Enumerable.Repeat((byte)0xbe, 59),
    ];

    [Theory]
    [InlineData(1, 250_000)]
    [InlineData(900, 200)]
    public async Task Calls_with_large_headers_succeed(int fields, int bytes)
    {
        await using EchoHost host = await EchoHost.StartAsync();
        using var client = new GrpcClient(host.Url);
        (string, string)[] headers = [.. Enumerable.Range(0, fields).Select(i => ($"x-{i}", new string('x', bytes)))];
        for (int round = 0; round < 5; round++)
        {
            GrpcResult<RangeResponse>[] results = await Task.WhenAll(Enumerable.Range(0, 7).Select(
                _ => client.UnaryAsync(EchoHost.Range, new RangeRequest(), RangeResponse.Parser, headers)));
            Assert.All(results, static result => Assert.Equal(0, result.Code));
        }
    }

    [Fact]
    public async Task Calls_that_arrive_together_wait_for_room_instead_of_failing()
    {
        const int Calls = 15;
        await using EchoHost host = await EchoHost.StartAsync();
        using RawHttp2 client = await RawHttp2.ConnectAsync(host.Port);
        await client.SendAsync([.. Enumerable.Range(0, Calls).SelectMany(static i => new Frame[]
        {
            new(Frame.Headers, Frame.EndHeaders, (2 * i) + 1, [.. s_request, .. s_large]),
            new(Frame.Data, Frame.EndStream, (2 * i) + 1, RawHttp2.RangeBody("k")),
        })]);
        for (int i = 0; i < Calls; i++)
            Assert.Equal(Frame.Data, (await client.ReadAsync(Frame.Data, Frame.Reset))?.Type);
    }

    [Fact]
    public async Task A_long_target_is_accepted_only_over_HTTP_2()
    {
        await using GrpcHost host = await StartAsync(new GrpcServerOptions { Transport = TestTransport.Current });
        string url = $"http://{host.BoundEndPoints[0]}", query = "?" + new string('x', 60_000);
        using var http = new HttpClient();
        using var grpc = new GrpcClient(url);

        using HttpResponseMessage response = await http.GetAsync(new Uri($"{url}/{query}"));
        GrpcResult<RangeResponse> call =
            await grpc.UnaryAsync("/a/b" + query, new RangeRequest(), RangeResponse.Parser);

        Assert.Equal(HttpStatusCode.RequestUriTooLong, response.StatusCode);
        Assert.Contains("unknown service", call.Text, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Headers_that_Kestrel_keeps_to_itself_count_and_finally_close_the_connection(bool areTrailers)
    {
        var time = new ManualTimeProvider();
        var budget = new MemoryBudget(1 << 30, time);
        await using GrpcHost host = await StartAsync(
            new GrpcServerOptions { Memory = budget, TimeProvider = time, Transport = GrpcTransport.Kestrel });
        using RawHttp2 client = await RawHttp2.ConnectAsync(((IPEndPoint)host.BoundEndPoints[0]).Port);
        List<Frame> frames = [];
        for (int id = 1; id < 30; id += 2)
        {
            // Without a request before it, the block is a request that lacks the mandatory fields.
            if (areTrailers)
                frames.Add(new Frame(Frame.Headers, Frame.EndHeaders, id, s_request));
            frames.Add(new Frame(Frame.Headers, Frame.EndHeaders | Frame.EndStream, id, s_large));
        }
        await client.SendAsync([.. frames, new Frame(Frame.Ping, 0, 0, new byte[8])]);

        await Eventually.TrueAsync(() => budget.Buffered > 2 << 20, "the headers count");
        Task<Frame?> pong = client.ReadAsync(Frame.Ping);
        await Eventually.TrueAsync(
            () =>
            {
                Assert.InRange(budget.Buffered, 0, 3 << 20);
                time.Advance(TimeSpan.FromSeconds(6));
                return pong.IsCompleted && budget.Buffered == 0;
            },
            "the connection closes");
        Assert.Null(await pong);
    }

    [Fact]
    public async Task After_oversized_headers_Kestrel_asks_the_client_for_a_new_connection()
    {
        string? reported = null;
        await using GrpcHost host = await StartAsync(
            new GrpcServerOptions { Transport = GrpcTransport.Kestrel, Http2LimitReached = text => reported = text });
        using RawHttp2 client = await RawHttp2.ConnectAsync(((IPEndPoint)host.BoundEndPoints[0]).Port);

        await client.SendAsync(
            new Frame(Frame.Headers, Frame.EndHeaders | Frame.EndStream, 1, [.. s_request, .. s_large, .. s_large]));

        Assert.Equal([0, 0, 0, 0], (await client.ReadAsync(Frame.GoAway))!.Payload[4..]);
        Assert.Contains("too large", reported, StringComparison.Ordinal);
    }

    private static async Task<GrpcHost> StartAsync(GrpcServerOptions options)
    {
        GrpcMethod waiting = GrpcMethod.ServerStreaming<RangeRequest, RangeResponse>(
            EchoHost.Range, RangeRequest.Parser,
            static async (_, call) => await new TaskCompletionSource().Task.WaitAsync(call.Cancellation));
        var host = new GrpcHost(
            options, [new GrpcEndpoint { Address = new IPEndPoint(IPAddress.Loopback, 0) }], [waiting]);
        await host.StartAsync();
        return host;
    }
}
