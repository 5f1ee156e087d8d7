using System.IO.Pipelines;
using EtcdNet.Grpc.Transport.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;

namespace EtcdNet.Grpc.Http2;

/// <summary>How bytes leave. Without TLS they go to the socket itself: the transport's pipe would cost a copy and a turn of the thread pool.</summary>
internal static class ConnectionSender
{
    public static Func<ReadOnlyMemory<byte>, ValueTask> For(ConnectionContext connection, bool isCleartext)
    {
        if (isCleartext && connection.Features.Get<IConnectionSocketFeature>()?.Socket is { } socket)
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
