using System.Net;
using EtcdNet.Memory;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing;

namespace EtcdNet.Transport.Tests.Connections;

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
        await using GrpcHost host = await StartAsync(new GrpcServerOptions());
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
    public async Task Large_trailers_and_rejected_headers_are_not_kept(bool areTrailers)
    {
        var budget = new MemoryBudget(1 << 30, () => false, new ManualTimeProvider());
        await using WatchedConnection connection = await WatchedConnection.OpenAsync(memory: budget);
        for (int i = 0; i < 50; i++)
        {
            int id = connection.NextStream();
            // Without a request before it, the block is a request that lacks the mandatory fields.
            if (areTrailers)
                await connection.Client.SendAsync(WatchedConnection.Open(id), WatchedConnection.Body(id, false));
            await connection.Client.SendAsync(WatchedConnection.Trailers(id) with { Payload = s_large });
            Assert.Equal(areTrailers ? WatchedConnection.Ok : "reset Protocol", await connection.ResultAsync(id));
        }

        await connection.CheckAsync();
        Assert.InRange(budget.Buffered, 0, 512 << 10);
    }

    [Fact]
    public async Task Oversized_headers_are_reported_as_a_limit()
    {
        string? reported = null;
        await using GrpcHost host =
            await StartAsync(new GrpcServerOptions { Http2LimitReached = text => reported = text });
        using RawHttp2 client = await RawHttp2.ConnectAsync(((IPEndPoint)host.BoundEndPoints[0]).Port);

        await client.SendAsync(
            new Frame(Frame.Headers, Frame.EndHeaders | Frame.EndStream, 1, [.. s_request, .. s_large, .. s_large]));

        Assert.Equal([0, 0, 0, 11], (await client.ReadAsync(Frame.Reset))!.Payload);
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
