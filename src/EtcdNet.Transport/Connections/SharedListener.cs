using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using System.Threading.Channels;
using Microsoft.AspNetCore.Connections;

namespace EtcdNet.Transport.Connections;

/// <summary>One listening socket whose connections are distributed among several Kestrel endpoints.</summary>
internal sealed class SharedListener(GrpcEndpoint endpoint, int maxConnections, TimeProvider time)
{
    /// <summary>
    /// The time after which a connection that has sent no preface is closed: grpc-go's handshake timeout.
    /// </summary>
    private static readonly TimeSpan SilenceMax = TimeSpan.FromSeconds(120);

    private static readonly TimeSpan AcceptRetryDelay = TimeSpan.FromMilliseconds(100);

    private readonly ConnectionLimiter _limiter = new(maxConnections, time);
    private readonly Lock _sync = new();
    private readonly ConcurrentDictionary<ConnectionContext, byte> _sniffing = new();
    private readonly Dictionary<ListenerShare, Channel<ConnectionContext>> _shares = [];
    private IConnectionListener? _socket;
    private Task? _opening;
    private Task? _unbinding;
    private Task _accepting = Task.CompletedTask;
    private int _taken;
    private int _disposals;
    private volatile bool _unbound;

    public GrpcEndpoint Endpoint { get; } = endpoint;

    /// <summary>Receives the first of consecutive failures to accept a connection.</summary>
    public Action<Exception>? AcceptFailed { get; set; }

    /// <inheritdoc cref="ConnectionLimiter.Reached"/>
    public Action<string>? LimitReached
    {
        init => _limiter.Reached = value;
    }

    /// <summary>The address listened on, with the real port.</summary>
    public EndPoint BoundTo => _socket?.EndPoint ?? Endpoint.Address;

    /// <summary>Formats an address as Go does, with the network first: <c>tcp 127.0.0.1:2379</c>.</summary>
    public static string Describe(EndPoint address) =>
        address is UnixDomainSocketEndPoint ? $"unix {address}" : $"tcp {address}";

    /// <summary>
    /// Creates the endpoint that Kestrel binds for one protocol. All endpoints must be created before the first one is
    /// bound.
    /// </summary>
    public SniffedEndPoint Share(ListenerShare share)
    {
        _shares.Add(share, Channel.CreateUnbounded<ConnectionContext>());
        return new SniffedEndPoint(this, share);
    }

    /// <summary>Opens the socket on the first call. Later calls return the same task.</summary>
    /// <exception cref="GrpcBindException">The address cannot be bound.</exception>
    public Task OpenAsync(IConnectionListenerFactory sockets, CancellationToken cancellationToken)
    {
        lock (_sync)
            return _opening ??= BindAsync(sockets, cancellationToken);
    }

    public IConnectionListener TakeShare(SniffedEndPoint share)
    {
        Interlocked.Increment(ref _taken);
        return new ListenerOfShare(this, share, _shares[share.Share].Reader);
    }

    private async Task BindAsync(IConnectionListenerFactory sockets, CancellationToken cancellationToken)
    {
        try
        {
            if (Endpoint.Socket is null)
                StaleSocketFile.Remove(Endpoint.Address);
            _socket = await sockets.BindAsync(Endpoint.Address, cancellationToken).ConfigureAwait(false);
            _accepting = AcceptLoopAsync(_socket);
        }
        catch (AddressInUseException error)
        {
            throw new GrpcBindException(Describe(Endpoint.Address), "address already in use", error);
        }
        catch (SocketException error)
        {
            throw new GrpcBindException(Describe(Endpoint.Address), error.Message, error);
        }
    }

    private async Task AcceptLoopAsync(IConnectionListener socket)
    {
        // Take a slot before accepting, so that excess connections stay in the kernel's backlog.
        while (await _limiter.TakeAsync().ConfigureAwait(false)
            && await AcceptAsync(socket).ConfigureAwait(false) is { } accepted)
        {
            var connection = new AcceptedConnection(accepted, _limiter);
            if (_shares.TryGetValue(ListenerShare.All, out var all))
                Dispatch(all, connection);
            else
                _ = SniffAsync(connection);
        }

        foreach (var share in _shares.Values)
            share.Writer.TryComplete();
    }

    // Retries until the listener is closed. A server that has stopped accepting would still look healthy.
    private async ValueTask<ConnectionContext?> AcceptAsync(IConnectionListener socket)
    {
        for (bool isFirst = true; !_unbound; isFirst = false)
        {
            try
            {
                return await socket.AcceptAsync().ConfigureAwait(false);
            }
            catch (Exception error)
            {
                if (isFirst)
                    AcceptFailed?.Invoke(error);
            }

            if (!isFirst)
                await Task.Delay(AcceptRetryDelay, time).ConfigureAwait(false);
        }

        return null;
    }

    private async Task SniffAsync(ConnectionContext connection)
    {
        _sniffing.TryAdd(connection, 0);
        try
        {
            using var silence = new CancellationTokenSource(SilenceMax, time);
            var verdict = _unbound ? null : await DetectProtocolAsync(connection, silence.Token).ConfigureAwait(false);
            _sniffing.TryRemove(connection, out _);
            if (verdict is { } share)
                Dispatch(_shares[share], connection);
            else
                await DropAsync(connection).ConfigureAwait(false);
        }
        catch (Exception)
        {
            // The connection was reset, timed out or was aborted at shutdown. There is nothing to report.
            _sniffing.TryRemove(connection, out _);
            await DropAsync(connection).ConfigureAwait(false);
        }
    }

    private static async ValueTask<ListenerShare?> DetectProtocolAsync(
        ConnectionContext connection, CancellationToken cancellationToken)
    {
        var input = connection.Transport.Input;
        while (true)
        {
            var read = await input.ReadAsync(cancellationToken).ConfigureAwait(false);
            var verdict = Http2Preface.Judge(read.Buffer);
            bool decided = verdict != PrefaceVerdict.Undecided;
            bool empty = read.Buffer.IsEmpty;
            // Leave all bytes in the pipe for Kestrel. Once the protocol is known, do not mark them as examined either,
            // so that Kestrel's first read returns at once.
            input.AdvanceTo(read.Buffer.Start, decided ? read.Buffer.Start : read.Buffer.End);
            if (decided)
                return verdict == PrefaceVerdict.Http2 ? ListenerShare.Http2 : ListenerShare.Http1;
            if (read.IsCompleted)
                return empty ? null : ListenerShare.Http1;
        }
    }

    private static void Dispatch(Channel<ConnectionContext> share, ConnectionContext connection)
    {
        if (!share.Writer.TryWrite(connection))
            _ = DropAsync(connection).AsTask();
    }

    private static async ValueTask DropAsync(ConnectionContext connection)
    {
        connection.Abort();
        await connection.DisposeAsync().ConfigureAwait(false);
    }

    private Task UnbindAsync()
    {
        lock (_sync)
            return _unbinding ??= CloseAsync();
    }

    private async Task CloseAsync()
    {
        _unbound = true;
        _limiter.Close();
        await _socket!.UnbindAsync().ConfigureAwait(false);
        await _accepting.ConfigureAwait(false);
        foreach (var connection in _sniffing.Keys)
            connection.Abort();
    }

    private async ValueTask DisposeShareAsync()
    {
        if (Interlocked.Increment(ref _disposals) != _taken)
            return;
        await UnbindAsync().ConfigureAwait(false);
        await _socket!.DisposeAsync().ConfigureAwait(false);
        StaleSocketFile.Remove(Endpoint.Address);
        foreach (var share in _shares.Values)
        {
            while (share.Reader.TryRead(out var connection))
                await DropAsync(connection).ConfigureAwait(false);
        }
    }

    private sealed class ListenerOfShare(
        SharedListener owner, SniffedEndPoint endpoint, ChannelReader<ConnectionContext> connections) : IConnectionListener
    {
        private int _disposed;

        public EndPoint EndPoint => endpoint;

        public async ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default)
        {
            while (await connections.WaitToReadAsync(cancellationToken).ConfigureAwait(false))
            {
                if (connections.TryRead(out var connection))
                    return connection;
            }

            return null;
        }

        public ValueTask UnbindAsync(CancellationToken cancellationToken = default) =>
            // Ignore the token: Kestrel passes a cancelled one after a failed startup, and closing a listener is quick.
            new(owner.UnbindAsync());

        public ValueTask DisposeAsync() =>
            Interlocked.Exchange(ref _disposed, 1) == 0 ? owner.DisposeShareAsync() : ValueTask.CompletedTask;
    }
}
