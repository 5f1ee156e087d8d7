using System.IO.Pipelines;
using System.Net;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;

namespace EtcdNet.Transport.Connections;

/// <summary>
/// A socket's connection as Kestrel sees it. It can outlive its client's input, so it keeps its slot in the listener
/// and its account in the memory budget until it is disposed.
/// </summary>
internal sealed class AcceptedConnection : ConnectionContext
{
    /// <summary>
    /// How long a connection may still respond after its input has ended. It needs a limit, because a client that has
    /// left looks the same as one that has closed only its sending side.
    /// </summary>
    public static readonly TimeSpan HalfCloseGrace = TimeSpan.FromSeconds(5);

    private readonly ConnectionContext _socket;
    private readonly ConnectionLimiter _limiter;
    private readonly Lock _gate = new();
    private CancellationTokenSource? _closed;
    private ITimer? _grace;
    private int _isDisposed;

    /// <summary>Takes ownership of a connection and of one slot of the limiter.</summary>
    public AcceptedConnection(ConnectionContext socket, ConnectionLimiter limiter)
    {
        (_socket, _limiter, ConnectionClosed) = (socket, limiter, socket.ConnectionClosed);
        (LocalEndPoint, RemoteEndPoint) = (socket.LocalEndPoint, socket.RemoteEndPoint);
        // Logs, limits and client lists must show an IPv4 client of a dual-stack listener with its usual address.
        if (RemoteEndPoint is IPEndPoint { Address.IsIPv4MappedToIPv6: true } mapped)
            RemoteEndPoint = socket.RemoteEndPoint = new IPEndPoint(mapped.Address.MapToIPv4(), mapped.Port);
        socket.Features.Set(this);
    }

    public override string ConnectionId { get => _socket.ConnectionId; set => _socket.ConnectionId = value; }

    public override IFeatureCollection Features => _socket.Features;

    public override IDictionary<object, object?> Items { get => _socket.Items; set => _socket.Items = value; }

    public override IDuplexPipe Transport { get => _socket.Transport; set => _socket.Transport = value; }

    /// <summary>
    /// Delays <see cref="BaseConnectionContext.ConnectionClosed"/> after the end of the input, because it makes Kestrel
    /// discard the response. The token of <see cref="IConnectionLifetimeFeature"/> still fires at once.
    /// </summary>
    public void AllowHalfClose(TimeProvider time)
    {
        lock (_gate)
            ConnectionClosed = (_closed = new CancellationTokenSource()).Token;
        _socket.ConnectionClosed.UnsafeRegister(_ => OnInputEnded(time), null);
    }

    public override void Abort(ConnectionAbortedException abortReason)
    {
        _socket.Abort(abortReason);
        // The callbacks run on the thread pool, because the caller may hold locks.
        lock (_gate)
            _ = _closed?.CancelAsync();
    }

    public override async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _isDisposed, 1) != 0)
            return;
        MeteredMemory? memory = MeteredMemory.Of(this);
        try
        {
            // This waits until the output is sent, so the grace period must still be running.
            await _socket.DisposeAsync().ConfigureAwait(false);
        }
        finally
        {
            lock (_gate)
            {
                _grace?.Dispose();
                _closed?.Dispose();
                _closed = null;
            }
            memory?.Account.Dispose();
            _limiter.GiveBack();
        }
        await base.DisposeAsync().ConfigureAwait(false);
    }

    private void OnInputEnded(TimeProvider time)
    {
        // After a reset or an abort, no response can be sent.
        if (Features.Get<IConnectionSocketFeature>() is not { Socket.Connected: true })
        {
            Abort();
            return;
        }
        lock (_gate)
        {
            if (_closed is not null)
                _grace = time.CreateTimer(_ => Abort(), null, HalfCloseGrace, Timeout.InfiniteTimeSpan);
        }
    }
}
