using System.Net.Security;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Options;
using EtcdNet.Peer.Transport;
using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using Metadata = Grpc.Core.Metadata;

namespace EtcdNet.CommandClient;

/// <summary>A client connection to one etcd endpoint. Calls fail only with <see cref="RpcException"/>.</summary>
internal sealed class ClientConnection : IDisposable
{
    // The keepalive minimums are those of grpc-go, because servers close connections that ping too often.
    private static readonly TimeSpan s_keepAliveTimeMin = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan s_keepAliveTimeoutMin = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_connectTimeoutMax = TimeSpan.FromDays(24);

    private readonly ClientOptions _options;
    private readonly GrpcChannel _channel;

    /// <param name="endpoint">The endpoint to connect to.</param>
    /// <param name="options">The timeouts and credentials.</param>
    /// <param name="tls">Used if the endpoint's scheme requires TLS.</param>
    public ClientConnection(EtcdUrl endpoint, ClientOptions options, SslClientAuthenticationOptions tls)
    {
        _options = options;
        Endpoint = endpoint;
        TimeSpan? dialTimeout = options.DialTimeout > TimeSpan.Zero && options.DialTimeout < s_connectTimeoutMax
            ? options.DialTimeout
            : null;
        var handler = new SocketsHttpHandler
        {
            // This limits the TLS handshake. The dialer's limit comes first, because gRPC reports this one as canceled.
            ConnectTimeout = (dialTimeout + TimeSpan.FromMilliseconds(500)) ?? Timeout.InfiniteTimeSpan,
            KeepAlivePingDelay = options.KeepAliveTime > TimeSpan.Zero ? Max(s_keepAliveTimeMin, options.KeepAliveTime) : Timeout.InfiniteTimeSpan,
            KeepAlivePingTimeout = Max(s_keepAliveTimeoutMin, options.KeepAliveTimeout),
            KeepAlivePingPolicy = HttpKeepAlivePingPolicy.WithActiveRequests,
            SslOptions = tls,
            UseProxy = false,
            UseCookies = false,
            ActivityHeadersPropagator = null,
            ConnectCallback = BoundDialer.CallbackFor(endpoint, dialTimeout),
        };
        Uri address = EndpointAddress.Of(endpoint) ?? throw new ConfigurationException($"invalid host in {endpoint}");
        _channel = GrpcChannel.ForAddress(address, new GrpcChannelOptions
        {
            HttpHandler = handler,
            DisposeHttpClient = true,
            MaxReceiveMessageSize = options.ResponseBytesMax,
        });
        Calls = _channel.CreateCallInvoker();
    }

    /// <summary>The endpoint of this connection.</summary>
    public EtcdUrl Endpoint { get; }

    /// <summary>The invoker for streaming calls.</summary>
    public CallInvoker Calls { get; }

    /// <summary>The headers to send with every call, which hold the auth token.</summary>
    public Metadata Headers { get; set; } = [];

    /// <summary>
    /// Obtains an auth token. Calls carry no token if there is no user or authentication is disabled.
    /// </summary>
    public async Task AuthenticateAsync(CancellationToken cancellation)
    {
        Headers = [];
        if (!_options.LogsIn)
            return;
        try
        {
            var request = new AuthenticateRequest { Name = _options.User, Password = _options.Password };
            AuthenticateResponse answer =
                await CallAsync(EtcdMethods.Authenticate, request, cancellation).ConfigureAwait(false);
            Headers = new Metadata { { "token", answer.Token } };
        }
        catch (RpcException error) when (error.StatusCode == StatusCode.FailedPrecondition)
        {
            // The server has authentication disabled, so continue without a token.
        }
    }

    /// <summary>Makes a unary call.</summary>
    public async Task<TResponse> CallAsync<TRequest, TResponse>(
        UnaryMethod<TRequest, TResponse> method, TRequest request, CancellationToken cancellation)
        where TRequest : class, IMessage, new()
        where TResponse : class, IMessage, new() =>
        (TResponse)await SendAsync(method, request, cancellation).ConfigureAwait(false);

    /// <summary>Makes a unary call without checking the types of its messages.</summary>
    public async Task<IMessage> SendAsync(
        Method<IMessage, IMessage> method, IMessage request, CancellationToken cancellation)
    {
        using var limit =
            new CallTimeout(_options.DialTimeout + _options.RequestTimeout, TimeProvider.System, cancellation);
        using var call = Calls.AsyncUnaryCall(method, null, limit.Options(Headers), request);
        return await call.ResponseAsync.ConfigureAwait(false);
    }

    /// <summary>Opens a watch stream. A member that loses its leader ends the stream instead of going silent.</summary>
    public AsyncDuplexStreamingCall<WatchRequest, WatchResponse> OpenWatch(CancellationToken cancellation)
    {
        Metadata headers = [new("hasleader", "true"), .. Headers];
        return Calls.AsyncDuplexStreamingCall(EtcdMethods.Watch, null, new CallOptions(headers, null, cancellation));
    }

    /// <inheritdoc/>
    public void Dispose() => _channel.Dispose();

    private static TimeSpan Max(TimeSpan a, TimeSpan b) => a > b ? a : b;
}
