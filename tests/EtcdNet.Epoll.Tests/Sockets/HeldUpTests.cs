using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;

namespace EtcdNet.Epoll.Tests.Sockets;

/// <summary>
/// Requests run on the socket loop's thread. A request that blocks this thread must not delay other requests.
/// </summary>
public sealed class HeldUpTests
{
    [Theory]
    [InlineData(1)]
    [InlineData(7)]
    public async Task Requests_that_keep_their_threads_delay_no_others(int number)
    {
        await using EchoHost host = await EchoHost.StartAsync();
        GrpcClient[] clients = [.. Enumerable.Range(0, number).Select(_ => new GrpcClient(host.Url))];
        var blocked = new List<Task<GrpcResult<RangeResponse>>>();
        foreach (GrpcClient client in clients)
        {
            blocked.Add(CallAsync(client, EchoHost.Block));
            await Eventually.TrueAsync(() => host.OpenWaits == blocked.Count, "the request that keeps a thread");
            // Call on the same connection, on the connections blocked earlier, and on a new connection.
            using var other = new GrpcClient(host.Url);
            GrpcResult<RangeResponse>[] answers = await Task.WhenAll(clients.Append(other).Select(static client => CallAsync(client, EchoHost.Range))).InTimeAsync();
            Assert.All(answers, static answer => Assert.Equal(0, answer.Code));
        }
        Assert.DoesNotContain(blocked, static call => call.IsCompleted);
        host.Gate.SetResult();
        Assert.All(await Task.WhenAll(blocked).InTimeAsync(), static answer => Assert.Equal(7, answer.Message!.Count));
        foreach (GrpcClient client in clients)
            client.Dispose();
    }

    [Fact]
    public async Task What_came_together_with_such_a_request_is_answered_before_it()
    {
        await using EchoHost host = await EchoHost.StartAsync();
        using RawHttp2 client = await RawHttp2.ConnectAsync(host.Port);
        await client.SendAsync([.. Call(EchoHost.Block, 1), .. Call(EchoHost.Range, 3), .. Call(EchoHost.Range, 5)]);
        HashSet<int> answered = [];
        while (answered.Count < 2)
        {
            Frame frame = (await client.ReadAsync(Frame.Headers))!;
            if ((frame.Flags & Frame.EndStream) != 0)
                answered.Add(frame.Stream);
        }
        Assert.Equal([3, 5], answered.Order());
        await Eventually.TrueAsync(() => host.OpenWaits == 1, "the request that keeps a thread");
        host.Gate.SetResult();
    }

    private static Task<GrpcResult<RangeResponse>> CallAsync(GrpcClient client, string path) =>
        client.UnaryAsync(path, new RangeRequest { Key = ByteString.CopyFromUtf8("a") }, RangeResponse.Parser);

    private static Frame[] Call(string path, int stream) =>
    [
        new Frame(Frame.Headers, Frame.EndHeaders, stream, RawHttp2.HeaderBlock(path, "localhost", huffman: false)),
        new Frame(Frame.Data, Frame.EndStream, stream, RawHttp2.RangeBody("a")),
    ];
}
