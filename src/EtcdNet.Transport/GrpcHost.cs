using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Text;
using EtcdNet.Memory;
using EtcdNet.Runtime;
using EtcdNet.Transport.Connections;
using EtcdNet.Transport.Connections.Kestrel;
using EtcdNet.Transport.Dispatch;
using Grpc.AspNetCore.Server;
using Grpc.AspNetCore.Server.Model;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace EtcdNet.Transport;

/// <summary>
/// Serves a table of gRPC methods on Kestrel, and passes other requests to a delegate.
/// Several hosts may live in one process.
/// </summary>
public sealed class GrpcHost : IAsyncDisposable
{
    /// <summary>
    /// The factor for the sessions' part of the memory budget. Kestrel's connections and streams are large, and need it
    /// to hold enough TLS connections and watch streams.
    /// </summary>
    public const double SessionScale = 1.4;

    internal const string ContentType = "application/grpc";

    private static readonly TimeSpan FinalResponseDelay = TimeSpan.FromSeconds(1);

    private readonly GrpcServerOptions _options;
    private readonly HostState _state;
    private readonly KestrelTransport _transport;
    private readonly List<SharedListener> _listeners = [];
    private readonly GrpcMethod[] _methods;
    private readonly IHost _host;
    private readonly IServer _server;
    private readonly GrpcApplication _application;
    private int _started;
    private readonly Lock _sync = new();
    private Task? _stop;

    /// <summary>Creates a host. No address is bound before <see cref="StartAsync"/>.</summary>
    /// <exception cref="ArgumentException">
    /// A limit is out of range, a path is duplicated, or there is no address.
    /// </exception>
    public GrpcHost(
        GrpcServerOptions options,
        IEnumerable<GrpcEndpoint> endpoints,
        IEnumerable<GrpcMethod> methods,
        RequestDelegate? fallback = null)
    {
        ArgumentNullException.ThrowIfNull(options);
        options.Validate();
        _options = options;
        foreach (var endpoint in endpoints)
            _listeners.Add(new SharedListener(endpoint, options.MaxConnections, options.TimeProvider)
            {
                LimitReached = options.ConnectionLimitReached,
            });
        if (_listeners.Count == 0)
            throw new ArgumentException("no address to listen on", nameof(endpoints));
        _state = new HostState(options);
        _listeners.ForEach(listener => listener.AcceptFailed = _state.AcceptFailed);
        _transport = new KestrelTransport(_state);
        _methods = [.. methods];
        if (_methods.GroupBy(static method => method.Path, StringComparer.Ordinal).FirstOrDefault(static rows => rows.Count() > 1) is { } twice)
            throw new ArgumentException($"{twice.Key} is registered twice", nameof(methods));
        // The host is built but never run: the server is started directly, without a middleware pipeline. ASPNETCORE_*
        // variables are ignored, because they belong to the embedding application.
        _host = new HostBuilder().ConfigureWebHost(ConfigureWeb, static web => web.SuppressEnvironmentConfiguration = true).Build();
        _server = _host.Services.GetRequiredService<IServer>();
        var calls = new Calls(_state, new MethodTable(_methods, _host.Services));
        _application = new GrpcApplication(
            calls, new GrpcLoopback(calls, options.MaxReceiveMessageSize), fallback, _state.Buffers,
            _host.Services.GetRequiredService<IServiceScopeFactory>())
        { LimitReached = options.Http2LimitReached };
    }

    /// <summary>The addresses listened on, in the order given, with real ports. Valid after <see cref="StartAsync"/>.</summary>
    public IReadOnlyList<EndPoint> BoundEndPoints => [.. _listeners.Select(listener => listener.BoundTo)];

    /// <summary>Opens the listeners and starts serving.</summary>
    /// <exception cref="GrpcBindException">
    /// An address cannot be bound. Listeners that were opened are closed.
    /// </exception>
    public async Task StartAsync(CancellationToken cancellationToken = default)
    {
        if (Interlocked.Exchange(ref _started, 1) != 0)
            throw new InvalidOperationException("a host can be started only once");
        try
        {
            await _server.StartAsync(_application, cancellationToken).ConfigureAwait(false);
        }
        catch
        {
            await StopAsync(CancellationToken.None).ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>
    /// Shuts down gracefully: stops listening, sends GOAWAY, ends long-lived calls with Unavailable and lets the other
    /// calls finish. Connections that are still open after <see cref="GrpcServerOptions.ShutdownGrace"/>, or when the
    /// token is cancelled, are aborted.
    /// </summary>
    /// <remarks>Later calls wait for the first one.</remarks>
    public Task StopAsync(CancellationToken cancellationToken = default)
    {
        lock (_sync)
            return _stop ??= StopOnceAsync(cancellationToken);
    }

    /// <summary>Stops the host if it is running, and releases its resources.</summary>
    public async ValueTask DisposeAsync()
    {
        await StopAsync().ConfigureAwait(false);
        if (_host is IAsyncDisposable disposable)
            await disposable.DisposeAsync().ConfigureAwait(false);
        else
            _host.Dispose();
        _state.Dispose();
    }

    private async Task StopOnceAsync(CancellationToken cancellationToken)
    {
        // StopAsync calls this method under a lock. Yield so that the shutdown runs outside it.
        await Task.Yield();
        using var grace = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        grace.CancelAfter(_options.ShutdownGrace);
        _state.IsShuttingDown = true;
        // The listeners close first, or clients would reconnect to this host when they receive GOAWAY.
        Task stopped = _server.StopAsync(grace.Token);
        // Send GOAWAY before cancelling calls, so that a client that reopens a stream at once already knows that it
        // needs another connection.
        await _transport.SendGoAwayAsync().WaitAsync(grace.Token).ConfigureAwait(
            ConfigureAwaitOptions.SuppressThrowing);
        await _state.StopCallsAsync().ConfigureAwait(false);
        // Give clients time to close their connections, as they do after GOAWAY and their last call. A .NET client
        // loses a call's final status if it reads the status together with the end of the connection.
        await stopped.WaitAsync(FinalResponseDelay, grace.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _state.CloseAsync().ConfigureAwait(false);
        await stopped.ConfigureAwait(false);
    }

    private void ConfigureWeb(IWebHostBuilder web)
    {
        web.UseSockets().UseKestrelCore().UseKestrelHttpsConfiguration();
        web.ConfigureKestrel(ConfigureKestrel);
        web.ConfigureServices(services =>
        {
            services.AddSingleton<ILoggerFactory>(new KestrelLog(_options.LoggerFactory ?? NullLoggerFactory.Instance));
            ConnectionMemory.PutBefore(services);
            _transport.AddSockets(services, Bind);
            services.RemoveAll<IConnectionListenerFactory>();
            services.AddSingleton<IConnectionListenerFactory>(provider =>
            {
                var sockets = provider.GetRequiredService<SocketTransportFactory>();
                return new SniffingListenerFactory(
                    _options.Memory is null ? sockets : new BudgetedListener.Factory(sockets, _state, ConnectionBytes));
            });
            if (_methods.Length > 0)
                AddGrpc(services);
        });
    }

    private void AddGrpc(IServiceCollection services)
    {
        services.AddGrpc(grpc =>
        {
            grpc.MaxReceiveMessageSize = _options.MaxReceiveMessageSize;
            grpc.CompressionProviders = [new LimitedGzip(_options.MaxReceiveMessageSize)];
            // Unknown methods are rejected before they reach Grpc.AspNetCore.
            grpc.IgnoreUnknownServices = true;
        });
        var provider = new MethodProvider(_methods, _state);
        services.AddSingleton<IServiceMethodProvider<GrpcCall>>(provider);
        services.AddSingleton<IGrpcServiceActivator<GrpcCall>>(provider);
    }

    private int ConnectionBytes(EndPoint address) => BufferSizes.ConnectionBytes
        + (_listeners.Find(listener => ReferenceEquals(listener.Endpoint.Address, address))!.Endpoint.IsCleartext
            ? 0
            : BufferSizes.TlsBytes);

    private Socket Bind(EndPoint address) =>
        _listeners.Find(listener => ReferenceEquals(listener.Endpoint.Address, address))?.Endpoint.Socket?.Take() ?? ListenSocket.Open(address, _options.ReusePort);

    private void ConfigureKestrel(KestrelServerOptions kestrel)
    {
        kestrel.AddServerHeader = false;
        // Decode headers as Latin-1. With UTF-8, one invalid header would close the connection and all its calls.
        kestrel.RequestHeaderEncodingSelector = static _ => Encoding.Latin1;
        // Proxies and TLS terminators send a scheme and a host of their own; nothing here reads either.
        kestrel.AllowAlternateSchemes = true;
        kestrel.AllowHostHeaderOverride = true;
        KestrelLimits.Apply(kestrel.Limits, _options.ReadTimeout);
        _transport.Configure(kestrel.Limits);
        foreach (var listener in _listeners)
            Listen(kestrel, listener);
    }

    private void Listen(KestrelServerOptions kestrel, SharedListener listener)
    {
        var endpoint = listener.Endpoint;
        if (!endpoint.IsCleartext)
        {
            var protocols = endpoint.Serves == GrpcEndpointServes.Grpc ? HttpProtocols.Http2 : HttpProtocols.Http1AndHttp2;
            Listen(kestrel, listener, ListenerShare.All, protocols);
            return;
        }

        switch (endpoint.Serves)
        {
            case GrpcEndpointServes.Grpc:
                Listen(kestrel, listener, ListenerShare.All, HttpProtocols.Http2);
                break;
            case GrpcEndpointServes.Http:
                Listen(kestrel, listener, ListenerShare.All, HttpProtocols.Http1);
                break;
            case GrpcEndpointServes.GrpcAndHttp:
                Listen(kestrel, listener, ListenerShare.Http2, HttpProtocols.Http2);
                Listen(kestrel, listener, ListenerShare.Http1, HttpProtocols.Http1);
                break;
            default:
                throw new ArgumentOutOfRangeException(nameof(listener), endpoint.Serves, "an endpoint must serve something");
        }
    }

    private void Listen(
        KestrelServerOptions kestrel, SharedListener listener, ListenerShare share, HttpProtocols protocols)
    {
        var endpoint = listener.Endpoint;
        kestrel.Listen(listener.Share(share), listen =>
        {
            listen.Protocols = protocols;
            if (_options.ReadTimeout is { } timeout)
                listen.Use(new SilentConnections(timeout, _options.TimeProvider).Wrap);
            if (endpoint.Tls is { } tls)
                listen.UseHttps(tls);
            endpoint.Secure?.Invoke(listen);
            listen.Use(next => connection => ServeAsync(connection, endpoint, protocols, next));
        });
    }

    /// <summary>
    /// Connection middleware that runs after any TLS handshake. It passes HTTP/2 connections to Kestrel through the
    /// frame filter, and HTTP/1.1 connections directly.
    /// </summary>
    private async Task ServeAsync(
        ConnectionContext connection, GrpcEndpoint endpoint, HttpProtocols protocols, ConnectionDelegate kestrel)
    {
        MeteredMemory? memory = MeteredMemory.Of(connection);
        var state = new ConnectionState(endpoint, connection.RemoteEndPoint)
        {
            Tls = connection.Features.Get<ITlsConnectionFeature>(),
            Lifetime = connection.Features.Get<IConnectionLifetimeNotificationFeature>(),
            Account = memory?.Account ?? MemoryBudget.Unlimited.Internal,
            Pool = memory,
            OpenedAt = WallClock.Now(_options.TimeProvider),
            OpenedTimestamp = _options.TimeProvider.GetTimestamp(),
        };
        connection.Features.Set(state);
        ReadOnlyMemory<byte> chosen =
            connection.Features.Get<ITlsApplicationProtocolFeature>()?.ApplicationProtocol ?? default;
        bool isHttp2 = protocols == HttpProtocols.Http2
            || chosen.Span.SequenceEqual(SslApplicationProtocol.Http2.Protocol.Span);
        if (memory is not null && endpoint.IsCleartext && !isHttp2)
            connection.Transport = new MeteredPipes(connection.Transport, memory.Account);
        if (endpoint.IsCleartext && !isHttp2)
            connection.Transport = new LateEndPipes(connection.Transport);
        if (!isHttp2)
            connection.Features.GetRequiredFeature<AcceptedConnection>().AllowHalfClose(_options.TimeProvider);
        try
        {
            await (isHttp2 ? _transport.ServeHttp2Async(connection, state, kestrel) : kestrel(connection))
                .ConfigureAwait(false);
        }
        finally
        {
            state.MarkClosed();
            _state.Observer?.ConnectionClosed(state);
        }
    }
}
