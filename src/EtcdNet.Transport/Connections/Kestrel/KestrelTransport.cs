using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.DependencyInjection;

namespace EtcdNet.Transport.Connections.Kestrel;

/// <summary>
/// Configures Kestrel's sockets and HTTP/2 for a host, and serves each HTTP/2 connection through a
/// <see cref="KestrelConnection"/>, which adapts it to gRPC clients.
/// </summary>
internal sealed class KestrelTransport(HostState host)
{
    /// <summary>
    /// How far Kestrel's stream limit exceeds the one that <see cref="FrameFilter"/> enforces. Kestrel closes a
    /// connection that has twice its limit, including the ended streams that it has not removed yet.
    /// </summary>
    private const int SpareStreams = 500;

    /// <summary>
    /// How long a shutdown waits for GOAWAY to be sent, so that a client that does not read cannot delay the
    /// shutdown for the others.
    /// </summary>
    private static readonly TimeSpan s_goAwayTimeout = TimeSpan.FromSeconds(1);

    private readonly ConcurrentDictionary<KestrelConnection, bool> _connections = new();

    /// <summary>Registers <see cref="SocketTransportFactory"/>.</summary>
    /// <param name="services">The services of the host, including Kestrel's.</param>
    /// <param name="bind">Returns the bound socket for an address.</param>
    public void AddSockets(IServiceCollection services, Func<EndPoint, Socket> bind)
    {
        services.Configure<SocketTransportOptions>(sockets =>
        {
            sockets.CreateBoundListenSocket = bind;
            sockets.MaxReadBufferSize = host.Buffers.SocketInput;
            sockets.MaxWriteBufferSize = host.Buffers.SocketOutput;
            // Use the longest backlog that the system allows. A client that finds it full waits a second to retry.
            sockets.Backlog = int.MaxValue;
            // This is safe for handlers that block, because .NET's event loop still passes all work to the pool.
            sockets.UnsafePreferInlineScheduling = host.Options.SendsInline;
        });
        services.AddSingleton<SocketTransportFactory>();
    }

    public void Configure(KestrelServerLimits limits)
    {
        GrpcServerOptions options = host.Options;
        limits.Http2.MaxRequestHeaderFieldSize = limits.MaxRequestLineSize = KestrelLimits.HeaderBytesMax;
        limits.Http2.MaxStreamsPerConnection = Math.Min(host.StreamsMax, int.MaxValue / 8) + SpareStreams;
        limits.Http2.InitialStreamWindowSize = host.Buffers.StreamWindow;
        limits.Http2.InitialConnectionWindowSize = host.Buffers.ConnectionWindow;
        limits.Http2.KeepAlivePingDelay = options.KeepaliveInterval == TimeSpan.Zero
            ? TimeSpan.MaxValue
            : AtLeastOneSecond(options.KeepaliveInterval);
        limits.Http2.KeepAlivePingTimeout = AtLeastOneSecond(options.KeepaliveTimeout);
    }

    /// <summary>Serves an HTTP/2 connection until it closes.</summary>
    /// <param name="connection">The connection, above TLS if there is any.</param>
    /// <param name="state">The state of the connection.</param>
    /// <param name="kestrel">Kestrel's HTTP server.</param>
    public async Task ServeHttp2Async(ConnectionContext connection, ConnectionState state, ConnectionDelegate kestrel)
    {
        var served = new KestrelConnection(connection, state, host);
        _connections[served] = true;
        try
        {
            await served.RunAsync(kestrel).ConfigureAwait(false);
        }
        finally
        {
            _connections.TryRemove(served, out _);
        }
    }

    /// <summary>Sends GOAWAY on all HTTP/2 connections. The listeners have closed already.</summary>
    public async Task SendGoAwayAsync() =>
        await Task.WhenAll(_connections.Keys.Select(static connection => connection.SendGoAwayAsync()))
            .WaitAsync(s_goAwayTimeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    private static TimeSpan AtLeastOneSecond(TimeSpan time) =>
        time < TimeSpan.FromSeconds(1) ? TimeSpan.FromSeconds(1) : time;
}
