using System.Buffers;
using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;

namespace EtcdNet.Http2.Sockets;

/// <summary>Kestrel's transport: one set of loops for all listeners of a host.</summary>
/// <param name="bind">Opens the socket of an address.</param>
/// <param name="memory">For what clients have sent and nobody has used yet.</param>
/// <param name="onError">Receives the unexpected exceptions that close a connection. It must not throw.</param>
public sealed class SocketTransport(
    Func<EndPoint, Socket> bind, IMemoryPoolFactory<byte> memory, Action<Exception>? onError = null)
    : IConnectionListenerFactory, IDisposable
{
    // The other processors are for what the requests set going.
    private readonly SocketLoop?[] _loops = new SocketLoop?[Math.Max(1, Environment.ProcessorCount / 2)];
    private readonly MemoryPool<byte> _memory = memory.Create();
    private readonly Lock _gate = new();
    private int _dealt;

    /// <inheritdoc/>
    /// <exception cref="AddressInUseException">Somebody else listens there.</exception>
    public ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellationToken = default)
    {
        try
        {
            return ValueTask.FromResult<IConnectionListener>(Listen(bind(endpoint)));
        }
        catch (SocketException error) when (error.SocketErrorCode == SocketError.AddressAlreadyInUse)
        {
            throw new AddressInUseException(error.Message, error);
        }
    }

    /// <summary>Ends the loops; after the last connection.</summary>
    public void Dispose()
    {
        foreach (SocketLoop? loop in _loops)
            loop?.Dispose();
        _memory.Dispose();
    }

    private SocketListener Listen(Socket socket)
    {
        try
        {
            // As many may wait as the system allows: one that finds no room tries again only a second later.
            socket.Listen();
            return new SocketListener(socket, _memory, NextLoop);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    private SocketLoop NextLoop()
    {
        lock (_gate)
            return _loops[_dealt++ % _loops.Length] ??= new SocketLoop("sockets", onError);
    }
}
