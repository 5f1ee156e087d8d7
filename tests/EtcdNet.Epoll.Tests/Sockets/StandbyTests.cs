using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;

namespace EtcdNet.Epoll.Tests.Sockets;

/// <summary>Checks that new requests are read regardless of how many requests block their threads.</summary>
public sealed class StandbyTests
{
    [Fact]
    public async Task Requests_that_keep_their_threads_may_come_all_at_once()
    {
        await using EchoHost host = await EchoHost.StartAsync();
        // Several for each loop.
        GrpcClient[] clients = [.. Enumerable.Range(0, Math.Max(8, Environment.ProcessorCount * 3)).Select(_ => new GrpcClient(host.Url))];
        await CallAllAsync(clients, EchoHost.Range).InTimeAsync();
        Task<GrpcResult<RangeResponse>[]> blocked = CallAllAsync(clients, EchoHost.Block);
        await Eventually.TrueAsync(() => host.OpenWaits == clients.Length, "all requests that keep a thread");
        await CallAllAsync(clients, EchoHost.Range).InTimeAsync();
        host.Gate.SetResult();
        Assert.All(await blocked.InTimeAsync(), static answer => Assert.Equal(7, answer.Message!.Count));
        foreach (GrpcClient client in clients)
            client.Dispose();
    }

    private static Task<GrpcResult<RangeResponse>[]> CallAllAsync(IEnumerable<GrpcClient> clients, string path) =>
        Task.WhenAll(clients.Select(client => client.UnaryAsync(path, new RangeRequest { Key = ByteString.CopyFromUtf8("a") }, RangeResponse.Parser)));
}
