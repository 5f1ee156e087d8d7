using System.Collections.Immutable;
using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;

namespace EtcdNet.Transport.Connections.Kestrel;

/// <summary>
/// Runs Kestrel's HTTP/2 server on one connection, and adds what gRPC clients need: a <see cref="FrameFilter"/> and an
/// ordered shutdown.
/// </summary>
internal sealed class KestrelConnection : IDuplexPipe, IConnectionHeartbeatFeature
{
    private static readonly TimeSpan s_shutdownHeartbeat = TimeSpan.FromMilliseconds(50);

    private readonly ConnectionContext _connection;
    private readonly HostState _host;
    private readonly IDuplexPipe _transport;
    private readonly IConnectionHeartbeatFeature? _heartbeat;
    private readonly IConnectionLifetimeNotificationFeature? _lifetime;
    private readonly KestrelStreams _streams;
    private readonly IncomingFrames _input;
    private readonly OutgoingFrames _output;
    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private ImmutableArray<(Action<object> Callback, object State)> _heartbeatCallbacks = [];

    public KestrelConnection(ConnectionContext connection, ConnectionState state, HostState host)
    {
        (_connection, _host, _transport) = (connection, host, connection.Transport);
        _heartbeat = connection.Features.Get<IConnectionHeartbeatFeature>();
        _lifetime = connection.Features.Get<IConnectionLifetimeNotificationFeature>();
        _streams = new KestrelStreams(host.StreamsMax, host.Buffers.StreamWindow, state.Account);
        _output = new OutgoingFrames(_transport.Output, host, state, _streams);
        _input = new IncomingFrames(_transport.Input, host, state, _streams, _output);
        state.HeaderBudget = new HeaderBudget(request => _streams.OnHandlerStarted(StreamOf(request), request));
        state.HandlerEnded = request => _streams.OnHandlerEnded(StreamOf(request));
        OnHeartbeat(static self => ((KestrelConnection)self).Beat(), this);
    }

    public PipeReader Input => _input;

    public PipeWriter Output => _output;

    /// <summary>Serves the connection until it closes.</summary>
    public async Task RunAsync(ConnectionDelegate kestrel)
    {
        _connection.Transport = this;
        _connection.Features.Set<IConnectionHeartbeatFeature>(this);
        try
        {
            await kestrel(_connection).ConfigureAwait(false);
        }
        finally
        {
            _connection.Transport = _transport;
            _ended.SetResult();
        }
        // During shutdown, keep the connection open until the client or the host closes it. A .NET client loses a
        // call's final status if it reads it together with the end of the connection. A connection that was drained, or
        // whose client has sent GOAWAY, only pauses.
        if (_lifetime is { ConnectionClosedRequested.IsCancellationRequested: true })
        {
            using var closed =
                CancellationTokenSource.CreateLinkedTokenSource(_host.Closing, _connection.ConnectionClosed);
            await Task.Delay(_host.IsShuttingDown ? Timeout.InfiniteTimeSpan : s_shutdownHeartbeat, closed.Token)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Starts a graceful close, and completes when Kestrel has written its GOAWAY frame.</summary>
    public async Task SendGoAwayAsync()
    {
        try
        {
            _lifetime?.RequestClose();
        }
        catch (ObjectDisposedException)
        {
            return;
        }
        _ = BeatUntilEndAsync();
        await Task.WhenAny(_output.GoAwaySent, _ended.Task).ConfigureAwait(false);
    }

    public void OnHeartbeat(Action<object> action, object state)
    {
        ImmutableInterlocked.Update(ref _heartbeatCallbacks, static (all, one) => all.Add(one), (action, state));
        _heartbeat?.OnHeartbeat(action, state);
    }

    // In the native build, the indexer is much cheaper than the generic virtual method Get.
    private static int StreamOf(IFeatureCollection request) =>
        ((IHttp2StreamIdFeature)request[typeof(IHttp2StreamIdFeature)]!).StreamId;

    private void Beat()
    {
        _streams.OnHeartbeat();
        _input.OnHeartbeat();
    }

    /// <summary>
    /// Runs Kestrel's heartbeat callbacks until the connection ends. Kestrel notices that the last stream has ended
    /// only when the client sends something or at the next heartbeat, but it stops its heartbeat when the shutdown
    /// begins. A silent client would delay the shutdown by the grace period.
    /// </summary>
    private async Task BeatUntilEndAsync()
    {
        while (true)
        {
            await _ended.Task.WaitAsync(s_shutdownHeartbeat).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (_ended.Task.IsCompleted)
                return;
            foreach ((Action<object> callback, object state) in _heartbeatCallbacks)
                callback(state);
        }
    }
}
