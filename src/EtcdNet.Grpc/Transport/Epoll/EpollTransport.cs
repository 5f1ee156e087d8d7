using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Net.Sockets;
using EtcdNet.Epoll;
using EtcdNet.Epoll.Protocol;
using EtcdNet.Epoll.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Net.Http.Headers;

namespace EtcdNet.Grpc.Transport.Epoll;

/// <summary>The socket loop and HTTP/2 server of EtcdNet.Epoll.</summary>
internal sealed class EpollTransport() : GrpcTransport("epoll")
{
    public override bool IsSupported => OperatingSystem.IsLinux();

    public override WorkQueues CurrentQueues =>
        LoopQueues.Current is { } queues ? new WorkQueues(queues.Post, queues.PostLast) : default;

    public override TimeSpan FullTime => LoopLoad.FullTime;

    public override IOutgoingSockets CreateOutgoingSockets(string threadName) => new OutgoingSockets(threadName);

    internal override int CallBytes => 7 << 10;

    internal override ITransportServer CreateServer(HostState host) => new Server(host);

    [SuppressMessage("Design", "CA1001", Justification = "A CancellationTokenSource without a timer holds nothing.")]
    private sealed class Server : ITransportServer
    {
        private readonly CancellationTokenSource _draining = new();
        private readonly GrpcServerOptions _grpc;
        private readonly SocketBuffers _sockets;
        private readonly Http2ServerOptions _options;

        public Server(HostState host)
        {
            _grpc = host.Options;
            _sockets = new SocketBuffers(host.Buffers.SocketInput, host.Buffers.SocketOutput);
            _options = new Http2ServerOptions
            {
                MaxConcurrentStreams = host.StreamsMax,
                StreamWindowBytes = host.Buffers.StreamWindow,
                ConnectionWindowBytes = host.Buffers.ConnectionWindow,
                SpareStreams = host.Buffers.SpareStreams,
                OnLimit = _grpc.Http2LimitReached,
                OnProtocolError = (client, reason, closesConnection) =>
                    _grpc.ProtocolErrorOccurred?.Invoke(new ProtocolError(client, reason, closesConnection)),
                KeepaliveInterval = _grpc.KeepaliveInterval,
                KeepaliveTimeout = _grpc.KeepaliveTimeout,
                TimeProvider = _grpc.TimeProvider,
                Draining = _draining.Token,
                Closing = host.Closing,
                OnError = host.RequestFailed,
                FrequentHeader = new FrequentField(HeaderNames.ContentType, GrpcHost.ContentType),
                FrequentTrailer = new FrequentField(HeaderNames.GrpcStatus, "0"),
                // The payload of the ping that grpc-go sends after nearly every response to size its flow-control
                // windows.
                BandwidthProbe = new byte[] { 2, 4, 16, 16, 9, 14, 7, 7 },
            };
        }

        public int ConnectionBytes => 20 << 10;

        public Func<IServiceProvider, IConnectionListenerFactory> AddSockets(
            IServiceCollection services, Func<EndPoint, Socket> bind)
        {
            services.AddSingleton(provider =>
                new SocketTransport(bind, provider.GetRequiredService<IMemoryPoolFactory<byte>>(), _options.OnError)
                { Buffers = _sockets });
            return static provider => provider.GetRequiredService<SocketTransport>();
        }

        public Task ServeHttp2Async<TContext>(
            ConnectionContext connection, ConnectionState state, IHttpApplication<TContext> application,
            ConnectionDelegate kestrel)
            where TContext : notnull =>
            Http2Server.ServeAsync(
                connection, application, _options, new Pings(new PingPolicy(_grpc, state), state),
                state.Pool is null ? null : state.Account.AddBuffered);

        public Task SendGoAwayAsync() => _draining.CancelAsync();
    }

    private sealed class Pings(PingPolicy policy, ConnectionState state) : IPingPolicy
    {
        public void OnResponseSent() => state.ServerSent();

        public string? OnPing() => policy.PingArrived() ? PingPolicy.TooManyPings : null;
    }

    private sealed class OutgoingSockets(string threadName) : IOutgoingSockets
    {
        private readonly SocketStreams _streams = new(threadName);

        public Stream Open(Socket socket) => _streams.Open(socket);

        public Action<IThreadPoolWorkItem> PostLast => _streams.PostLast;

        public void Dispose() => _streams.Dispose();
    }
}
