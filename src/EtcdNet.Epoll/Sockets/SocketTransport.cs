using System.Buffers;
using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;

namespace EtcdNet.Epoll.Sockets;

/// <summary>A Kestrel transport with one set of socket loops for all listeners of a host.</summary>
/// <param name="bind">Returns the bound socket for an address.</param>
/// <param name="memory">Provides the buffers for received bytes that have not been consumed yet.</param>
/// <param name="onError">Receives the unexpected exceptions that close a connection. It must not throw.</param>
public sealed class SocketTransport(
    Func<EndPoint, Socket> bind, IMemoryPoolFactory<byte> memory, Action<Exception>? onError = null)
    : IConnectionListenerFactory, IDisposable
{
    // One loop per two processors, which leaves half of the processors for the work that requests trigger.
    private readonly SocketLoop?[] _loops = new SocketLoop?[Math.Max(1, Environment.ProcessorCount / 2)];
    private readonly MemoryPool<byte> _memory = memory.Create();
    private readonly Lock _gate = new();
    private int _next;

    /// <summary>The buffer sizes of the accepted connections.</summary>
    public SocketBuffers Buffers { get; init; } = new();

    /// <summary>Binds an address and starts listening.</summary>
    /// <exception cref="AddressInUseException">The address is already in use.</exception>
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

    /// <summary>Stops the loops. Call this after the last connection has closed.</summary>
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
            // Use the largest backlog that the system allows: a client that finds it full retries only a second later.
            socket.Listen();
            return new SocketListener(socket, _memory, Buffers, NextLoop);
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
        {
            _next = (_next + 1) % _loops.Length;
            return _loops[_next] ??= new SocketLoop("sockets", onError);
        }
    }
}
