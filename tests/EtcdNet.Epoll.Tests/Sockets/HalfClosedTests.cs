using System.Net;
using System.Net.Sockets;

namespace EtcdNet.Epoll.Tests.Sockets;

/// <summary>
/// Tests clients that half-close the connection after the request and wait for the response, as many tools do.
/// </summary>
public sealed class HalfClosedTests
{
    [Fact]
    public async Task A_client_that_has_ended_its_side_is_answered()
    {
        await using EchoHost host = await EchoHost.StartAsync();
        for (int i = 0; i < 50; i++)
        {
            using var client = new Socket(SocketType.Stream, ProtocolType.Tcp);
            await client.ConnectAsync(IPAddress.Loopback, host.Port);
            await client.SendAsync("GET /version HTTP/1.1\r\nHost: a\r\n\r\n"u8.ToArray());
            using var answer = new StreamReader(new NetworkStream(client));
            client.Shutdown(SocketShutdown.Send);
            Assert.StartsWith("HTTP/1.1 200", await answer.ReadToEndAsync().InTimeAsync());
        }
    }
}
