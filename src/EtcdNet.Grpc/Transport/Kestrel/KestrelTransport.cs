using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.DependencyInjection;

namespace EtcdNet.Grpc.Transport.Kestrel;

/// <summary>
/// The transport that uses Kestrel's sockets and HTTP/2, adapted to gRPC clients by <see cref="KestrelConnection"/>.
/// </summary>
internal sealed class KestrelTransport() : GrpcTransport("kestrel")
{
    public override double SessionScale => 1.4;

    /// <summary>
    /// Kestrel does not tell which requests arrived together, so a handler runs its batch at once. It then does work
    /// for which it would otherwise wake a thread.
    /// </summary>
    public override WorkQueues CurrentQueues { get; } = new(Post: null, PostLast: static work => work.Execute());

    public override IOutgoingSockets CreateOutgoingSockets(string threadName) => new OutgoingSockets(threadName);

    internal override int CallBytes => 11 << 10;

    internal override ITransportServer CreateServer(HostState host) => new Server(host);

    private sealed class OutgoingSockets(string threadName) : IOutgoingSockets
    {
        public Action<IThreadPoolWorkItem>? PostLast => null;

        public Stream Open(Socket socket) => new ReaderThreadStream(socket, threadName);

        public void Dispose()
        {
            // Each thread ends with its stream.
        }
    }

    private sealed class Server(HostState host) : ITransportServer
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

        public int ConnectionBytes => 40 << 10;

        public Func<IServiceProvider, IConnectionListenerFactory> AddSockets(
            IServiceCollection services, Func<EndPoint, Socket> bind)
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
            return static provider => provider.GetRequiredService<SocketTransportFactory>();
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
