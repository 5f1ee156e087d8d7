using System.Net;
using System.Net.Sockets;
using EtcdNet.Memory;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;

namespace EtcdNet.Transport.Connections;

/// <summary>
/// Opens an account in the memory budget for each connection. While one waits for room, the others stay in the
/// kernel's backlog.
/// </summary>
internal sealed class BudgetedListener(IConnectionListener inner, HostState host, int connectionBytes)
    : IConnectionListener
{
    private const int TcpNotSentLowWatermark = 25;

    private readonly CancellationTokenSource _unbound = new();

    public EndPoint EndPoint => inner.EndPoint;

    public async ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default)
    {
        if (await inner.AcceptAsync(cancellationToken).ConfigureAwait(false) is not { } connection)
            return null;
        try
        {
            MemoryAccount account = await host.Options.Memory!
                .OpenAccountAsync(connectionBytes, () => Abort(connection), _unbound.Token).ConfigureAwait(false);
            MeteredMemory.Attach(connection, account);
            LimitKernelOutput(connection.Features.Get<IConnectionSocketFeature>()?.Socket);
            return connection;
        }
        catch (OperationCanceledException)
        {
            connection.Abort();
            await connection.DisposeAsync().ConfigureAwait(false);
            return null;
        }
    }

    public async ValueTask UnbindAsync(CancellationToken cancellationToken = default)
    {
        await inner.UnbindAsync(cancellationToken).ConfigureAwait(false);
        await _unbound.CancelAsync().ConfigureAwait(false);
    }

    public ValueTask DisposeAsync()
    {
        _unbound.Dispose();
        return inner.DisposeAsync();
    }

    private static void Abort(ConnectionContext connection)
    {
        try
        {
            // A reset also frees the kernel's buffers, which a normal close would keep for a client that does not read.
            connection.Features.Get<IConnectionSocketFeature>()?.Socket.LingerState = new LingerOption(true, 0);
        }
        catch (Exception error) when (error is SocketException or ObjectDisposedException)
        {
            // The socket has closed already.
        }
        (connection.Features.Get<AcceptedConnection>() ?? connection)
            .Abort(new ConnectionAbortedException("the connection was closed to free memory"));
    }

    private void LimitKernelOutput(Socket? socket)
    {
        if (host.Buffers.KernelOutput is not { } bytes || !OperatingSystem.IsLinux() || EndPoint is not IPEndPoint)
            return;
        try
        {
            socket?.SetRawSocketOption((int)ProtocolType.Tcp, TcpNotSentLowWatermark, BitConverter.GetBytes(bytes));
        }
        catch (Exception error) when (error is SocketException or ObjectDisposedException)
        {
            // The client has disconnected, or the kernel lacks the option.
        }
    }

    /// <summary>Wraps Kestrel's listeners.</summary>
    public sealed class Factory(IConnectionListenerFactory sockets, HostState host, Func<EndPoint, int> connectionBytes)
        : IConnectionListenerFactory
    {
        public async ValueTask<IConnectionListener> BindAsync(
            EndPoint endpoint, CancellationToken cancellationToken = default) => new BudgetedListener(
            await sockets.BindAsync(endpoint, cancellationToken).ConfigureAwait(false), host,
            connectionBytes(endpoint));
    }
}
