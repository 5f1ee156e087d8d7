using System.Net.WebSockets;
using System.Text;
using EtcdNet.Protocol.Etcdserverpb;

namespace EtcdNet.Host.Tests.Http.Gateway;

/// <summary>Kestrel advertises WebSockets over HTTP/2, so the gateway has to accept them.</summary>
public sealed class Http2WebSocketTests
{
    [Fact]
    public async Task A_watch_is_served_through_extended_connect()
    {
        await using GatewayServer server = await GatewayServer.StartAsync(
            static call => call.Output.WriteAsync(new WatchResponse { WatchId = 7 }, call.Cancellation).AsTask());
        using ClientWebSocket socket = await server.ConnectAsync("/v3/watch", isHttp2: true);
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(30));
        byte[] buffer = new byte[1024];
        WebSocketReceiveResult received = await socket.ReceiveAsync(buffer, limit.Token);
        Assert.Equal("""{"result":{"watch_id":"7"}}""", Encoding.UTF8.GetString(buffer, 0, received.Count));
    }
}
