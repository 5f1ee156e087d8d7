using System.IO.Pipelines;
using EtcdNet.Epoll.Sockets;
using Microsoft.AspNetCore.Connections;

namespace EtcdNet.Epoll.Protocol;

/// <summary>
/// Selects how a connection sends bytes. Without TLS they go directly to the socket, because the transport's pipe would
/// cost a copy and a thread pool dispatch.
/// </summary>
internal static class ConnectionSender
{
    public static Func<ReadOnlyMemory<byte>, ValueTask> For(ConnectionContext connection)
    {
        if (connection.Transport is SocketConnection { Socket: var socket })
            return bytes => socket.SendAllAsync(bytes);
        PipeWriter output = connection.Transport.Output;
        return bytes => WriteAsync(output, bytes);
    }

    private static async ValueTask WriteAsync(PipeWriter output, ReadOnlyMemory<byte> bytes)
    {
        if ((await output.WriteAsync(bytes).ConfigureAwait(false)).IsCompleted)
            throw new ConnectionAbortedException("the connection has ended");
    }
}
