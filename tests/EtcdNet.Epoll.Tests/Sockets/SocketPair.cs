using System.Buffers;
using System.Net;
using System.Net.Sockets;
using EtcdNet.Epoll.Sockets;
using Microsoft.AspNetCore.Connections;

namespace EtcdNet.Epoll.Tests.Sockets;

/// <summary>A client socket and the corresponding server connection.</summary>
internal sealed record SocketPair(Socket Client, ConnectionContext Server) : IAsyncDisposable
{
    public static SocketTransport Transport(Func<EndPoint, Socket>? bind = null) =>
        new(bind ?? (static address => ListenSocket.Open(address, reusePort: false)), new PlainMemory());

    /// <summary>Opens a loopback connection.</summary>
    /// <param name="transport">The server's transport.</param>
    /// <param name="begin">Runs on the client socket before the server accepts it.</param>
    public static async Task<SocketPair> ConnectAsync(SocketTransport transport, Action<Socket>? begin = null)
    {
        await using IConnectionListener listener = await transport.BindAsync(new IPEndPoint(IPAddress.Loopback, 0));
        var client = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        await client.ConnectAsync(listener.EndPoint);
        begin?.Invoke(client);
        return new SocketPair(client, (await listener.AcceptAsync())!);
    }

    /// <summary>Sends until both socket buffers and the server's input buffer are full.</summary>
    public async Task SendUntilHeldBackAsync()
    {
        Client.Blocking = false;
        byte[] piece = new byte[64 << 10];
        long sent = 0;
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(5));
        for (int refused = 0; refused < 20;)
        {
            int count = Client.Send(piece, SocketFlags.None, out SocketError error);
            (sent, refused) = error == SocketError.WouldBlock ? (sent, refused + 1) : (sent + count, 0);
            if (error == SocketError.WouldBlock)
                await timer.WaitForNextTickAsync();
            Assert.InRange(sent, 0, 64 << 20);
        }
    }

    public async ValueTask DisposeAsync()
    {
        Client.Dispose();
        await Server.DisposeAsync();
    }

    private sealed class PlainMemory : IMemoryPoolFactory<byte>
    {
        public MemoryPool<byte> Create(MemoryPoolOptions? options = null) => MemoryPool<byte>.Shared;
    }
}
