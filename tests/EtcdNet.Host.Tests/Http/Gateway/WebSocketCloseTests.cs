using System.Net.Sockets;
using System.Net.WebSockets;
using System.Text;

namespace EtcdNet.Host.Tests.Http.Gateway;

/// <summary>The closing handshake keeps a TCP reset from discarding the end of a response.</summary>
public sealed class WebSocketCloseTests : IDisposable
{
    private static readonly byte[] s_upgrade = Encoding.ASCII.GetBytes(
        "GET /v3/watch HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
        + $"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: {Convert.ToBase64String(new byte[16])}\r\n\r\n");

    private readonly CancellationTokenSource _limit = new(TimeSpan.FromSeconds(60));

    public void Dispose() => _limit.Dispose();

    [Theory]
    [InlineData("/v3/watch")]
    [InlineData("/v3/unknown")]
    public async Task Input_is_discarded_until_the_client_closes(string path)
    {
        await using GatewayServer server = await GatewayServer.StartAsync(static _ => Task.CompletedTask);
        using ClientWebSocket socket = await server.ConnectAsync(path).WaitAsync(_limit.Token);
        byte[] buffer = new byte[1 << 20];
        while (socket.State == WebSocketState.Open)
            await socket.ReceiveAsync(buffer, _limit.Token);

        // This is more than the socket buffers hold, so it succeeds only if the server is still reading.
        for (int i = 0; i < 32; i++)
            await socket.SendAsync(buffer, WebSocketMessageType.Text, endOfMessage: true, _limit.Token);
        await socket.CloseAsync(WebSocketCloseStatus.NormalClosure, null, _limit.Token);

        Assert.Equal((WebSocketState.Closed, WebSocketCloseStatus.NormalClosure), (socket.State, socket.CloseStatus));
    }

    [Fact]
    public async Task A_close_frame_from_the_client_is_acknowledged_and_ends_the_call()
    {
        TaskCompletionSource started = new(), canceled = new();
        await using GatewayServer server = await GatewayServer.StartAsync(
            call =>
            {
                call.Cancellation.Register(canceled.SetResult);
                started.SetResult();
                return canceled.Task;
            });
        using ClientWebSocket socket = await server.ConnectAsync("/v3/watch").WaitAsync(_limit.Token);
        await started.Task.WaitAsync(_limit.Token);

        await socket.CloseAsync(WebSocketCloseStatus.NormalClosure, null, _limit.Token);

        Assert.Equal((WebSocketState.Closed, WebSocketCloseStatus.NormalClosure), (socket.State, socket.CloseStatus));
        await canceled.Task.WaitAsync(_limit.Token);
    }

    [Fact]
    public async Task The_acknowledgement_is_not_followed_by_a_reset()
    {
        await using GatewayServer server = await GatewayServer.StartAsync(
            static call => new TaskCompletionSource().Task.WaitAsync(call.Cancellation));
        using var client = new TcpClient();
        await client.ConnectAsync(server.Cleartext, _limit.Token);
        byte[] closeFrame = [0x88, 0x82, 0, 0, 0, 0, 0x03, 0xE8];
        await client.GetStream().WriteAsync((byte[])[.. s_upgrade, .. closeFrame], _limit.Token);

        using var received = new MemoryStream();
        await client.GetStream().CopyToAsync(received, _limit.Token);

        Assert.Equal([0x88, 2, 0x03, 0xE8], received.ToArray()[^4..]);
    }

    [Fact]
    public async Task A_client_that_ignores_the_close_frame_is_disconnected()
    {
        await using GatewayServer server = await GatewayServer.StartAsync(
            static _ => Task.CompletedTask, closeTimeout: TimeSpan.FromMilliseconds(1));
        using var client = new TcpClient();
        await client.ConnectAsync(server.Cleartext, _limit.Token);
        await client.GetStream().WriteAsync(s_upgrade, _limit.Token);

        using var received = new MemoryStream();
        await client.GetStream().CopyToAsync(received, _limit.Token);

        byte[] normalClosureFrame = [0x88, 2, 0x03, 0xE8];
        Assert.Equal(normalClosureFrame, received.ToArray()[^normalClosureFrame.Length..]);
    }
}
