using System.Globalization;
using System.Net;
using System.Net.Sockets;
using EtcdNet.Epoll.Sockets;
using Microsoft.AspNetCore.Connections;

namespace EtcdNet.Epoll.Tests.Sockets;

/// <summary>Tests repeated startup and shutdown of the transport, and failures to listen.</summary>
public sealed class TransportTests
{
    [Fact]
    public async Task An_address_that_cannot_be_listened_on_is_given_back()
    {
        // Both sockets can bind the address until one listens.
        using Socket first = ListenSocket.Open(new IPEndPoint(IPAddress.Loopback, 0), reusePort: false);
        using Socket second = ListenSocket.Open(first.LocalEndPoint!, reusePort: false);
        first.Listen();
        using SocketTransport transport = SocketPair.Transport(_ => second);
        await Assert.ThrowsAsync<AddressInUseException>(async () => await transport.BindAsync(first.LocalEndPoint!));
        Assert.True(second.SafeHandle.IsClosed);
    }

    [Fact]
    public async Task A_thousand_clients_may_wait_to_be_accepted()
    {
        using Socket listening = ListenSocket.Open(new IPEndPoint(IPAddress.Loopback, 0), reusePort: false);
        using SocketTransport transport = SocketPair.Transport(_ => listening);
        await using IConnectionListener listener = await transport.BindAsync(listening.LocalEndPoint!);
        int allowed = int.Parse(await File.ReadAllTextAsync("/proc/sys/net/core/somaxconn"), CultureInfo.InvariantCulture);
        for (int i = 0; i < Math.Min(1000, allowed); i++)
        {
            // A closed connection keeps its slot in the listen backlog.
            using var client = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
            await client.ConnectAsync(listener.EndPoint).WaitAsync(TimeSpan.FromSeconds(30));
            Assert.True(client.Connected);
        }
    }

    [Fact]
    public void A_loop_may_end_before_its_threads_have_begun()
    {
        for (int i = 0; i < 2000; i++)
            new SocketLoop("ends-at-once").Dispose();
    }
}
