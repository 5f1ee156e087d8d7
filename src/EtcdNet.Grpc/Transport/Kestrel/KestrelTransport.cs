using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.DependencyInjection;

namespace EtcdNet.Grpc.Transport.Kestrel;

/// <summary>Kestrel's sockets and HTTP/2, with the shims of <see cref="KestrelConnection"/>.</summary>
internal sealed class KestrelTransport() : GrpcTransport("kestrel")
{
    internal override ITransportServer CreateServer(HostState host) => new Server(host);

    private sealed class Server(HostState host) : ITransportServer
    {
        /// <summary>
        /// Kestrel's default. It keeps trailers, and the headers of requests that it rejects itself, outside of the
        /// <see cref="HeaderBudget"/>, so this is their only limit.
        /// </summary>
        private const int HeaderBytesMax = 32 << 10;

        /// <summary>What a client may send on one stream before its handler reads.</summary>
        private const int StreamWindowBytes = 256 << 10;

        /// <summary>
        /// The same for all streams together. Kestrel returns this credit only for data that was read, so streams that
        /// are not read stall the connection once they hold half of it.
        /// </summary>
        private const int ConnectionWindowBytes = 64 << 20;

        /// <summary>A client that does not read must not delay the shutdown for the others.</summary>
        private static readonly TimeSpan s_goAwayTimeout = TimeSpan.FromSeconds(1);

        private readonly ConcurrentDictionary<KestrelConnection, bool> _connections = new();

        public Func<IServiceProvider, IConnectionListenerFactory> AddSockets(
            IServiceCollection services, Func<EndPoint, Socket> bind)
        {
            services.Configure<SocketTransportOptions>(sockets =>
            {
                sockets.CreateBoundListenSocket = bind;
                // As long as the system allows: a client that finds the queue full retries only a second later.
                sockets.Backlog = int.MaxValue;
            });
            services.AddSingleton<SocketTransportFactory>();
            return static provider => provider.GetRequiredService<SocketTransportFactory>();
        }

        public void Configure(KestrelServerLimits limits)
        {
            GrpcServerOptions options = host.Options;
            limits.MaxRequestHeadersTotalSize = limits.Http2.MaxRequestHeaderFieldSize = HeaderBytesMax;
            limits.Http2.MaxStreamsPerConnection = options.MaxConcurrentStreams;
            limits.Http2.InitialStreamWindowSize = StreamWindowBytes;
            limits.Http2.InitialConnectionWindowSize = ConnectionWindowBytes;
            limits.Http2.KeepAlivePingDelay = options.KeepaliveInterval == TimeSpan.Zero
                ? TimeSpan.MaxValue
                : AtLeastOneSecond(options.KeepaliveInterval);
            limits.Http2.KeepAlivePingTimeout = AtLeastOneSecond(options.KeepaliveTimeout);
        }

        public async Task ServeHttp2Async<TContext>(
            ConnectionContext connection, ConnectionState state, IHttpApplication<TContext> application,
            ConnectionDelegate kestrel)
            where TContext : notnull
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

        public async Task SendGoAwayAsync() =>
            await Task.WhenAll(_connections.Keys.Select(static connection => connection.SendGoAwayAsync()))
                .WaitAsync(s_goAwayTimeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        private static TimeSpan AtLeastOneSecond(TimeSpan time) =>
            time < TimeSpan.FromSeconds(1) ? TimeSpan.FromSeconds(1) : time;
    }
}
