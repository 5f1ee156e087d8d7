using System.Collections.Concurrent;
using System.Net;
using EtcdNet.Epoll.Protocol;
using EtcdNet.Epoll.Sockets;
using EtcdNet.Epoll.Tests.Sockets;
using EtcdNet.Testing;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;

namespace EtcdNet.Epoll.Tests;

/// <summary>The server under test on a loopback port, with a manual clock and a manual heartbeat.</summary>
internal sealed class TestServer : IAsyncDisposable, IConnectionHeartbeatFeature
{
    private readonly SocketTransport _transport = SocketPair.Transport();
    private readonly ConcurrentQueue<Action> _heartbeats = new();
    private readonly ConcurrentQueue<Task> _connections = new();
    private readonly Http2ServerOptions _options;
    private readonly IConnectionListener _listener;
    private readonly Task _accepting;

    public TestServer(int maxStreams = 100)
    {
        _options = new Http2ServerOptions
        {
            MaxConcurrentStreams = maxStreams,
            TimeProvider = Clock,
            OnError = Errors.Enqueue,
        };
        _listener = _transport.BindAsync(new IPEndPoint(IPAddress.Loopback, 0)).AsTask().Result;
        _accepting = Task.Run(AcceptAsync);
    }

    public TestApplication Application { get; } = new();

    public ManualTimeProvider Clock { get; } = new();

    public ConcurrentQueue<Exception> Errors { get; } = new();

    public int Port => ((IPEndPoint)_listener.EndPoint).Port;

    public Task<TestClient> ConnectAsync() => TestClient.ConnectAsync(Port);

    public void OnHeartbeat(Action<object> action, object state) => _heartbeats.Enqueue(() => action(state));

    /// <summary>Advances the clock and then runs the heartbeat of every connection.</summary>
    public void Advance(TimeSpan time)
    {
        Clock.Advance(time);
        foreach (Action heartbeat in _heartbeats)
            heartbeat();
    }

    /// <summary>Fails if a connection outlives its client, or an error was reported that no test has taken.</summary>
    public async ValueTask DisposeAsync()
    {
        Application.Gate.TrySetResult();
        await _listener.DisposeAsync();
        await _accepting;
        await Task.WhenAll(_connections).WaitAsync(TimeSpan.FromSeconds(30));
        _transport.Dispose();
        Assert.Empty(Errors);
    }

    private async Task AcceptAsync()
    {
        while (await _listener.AcceptAsync() is { } connection)
            _connections.Enqueue(ServeAsync(connection));
    }

    private async Task ServeAsync(ConnectionContext connection)
    {
        await using (connection)
        {
            connection.Features.Set<IConnectionHeartbeatFeature>(this);
            await Http2Server.ServeAsync(connection, Application, _options);
        }
    }
}
