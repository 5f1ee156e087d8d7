using System.Buffers;
using System.ComponentModel;
using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;

namespace EtcdNet.Epoll.Sockets;

/// <summary>Accepts connections and distributes them among the socket loops.</summary>
internal sealed class SocketListener(
    Socket socket, MemoryPool<byte> memory, SocketBuffers buffers, Func<SocketLoop> nextLoop) : IConnectionListener
{
    /// <summary>The delay before a retry when the system is out of file descriptors or memory.</summary>
    private static readonly TimeSpan s_shortage = TimeSpan.FromMilliseconds(100);

    /// <inheritdoc/>
    public EndPoint EndPoint { get; } = socket.LocalEndPoint!;

    /// <inheritdoc/>
    public async ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default)
    {
        while (true)
        {
            try
            {
                return Serve(await socket.AcceptAsync(cancellationToken).ConfigureAwait(false));
            }
            catch (Exception error) when (error is ObjectDisposedException or SocketException { SocketErrorCode: SocketError.OperationAborted })
            {
                return null;
            }
            catch (SocketException error) when (error.SocketErrorCode is SocketError.ConnectionAborted or SocketError.ConnectionReset)
            {
                // The client disconnected before it was accepted.
            }
            catch (Win32Exception)
            {
                await Task.Delay(s_shortage, cancellationToken).ConfigureAwait(false);
            }
        }
    }

    /// <inheritdoc/>
    public ValueTask UnbindAsync(CancellationToken cancellationToken = default) => DisposeAsync();

    /// <inheritdoc/>
    public ValueTask DisposeAsync()
    {
        socket.Dispose();
        return ValueTask.CompletedTask;
    }

    private SocketConnection Serve(Socket accepted)
    {
        try
        {
            if (accepted.AddressFamily != AddressFamily.Unix)
                accepted.NoDelay = true;
            SocketLoop loop = nextLoop();
            var connection = new SocketConnection(accepted, memory, loop, buffers);
            loop.Add(connection);
            return connection;
        }
        catch
        {
            accepted.Dispose();
            throw;
        }
    }
}
