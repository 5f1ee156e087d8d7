using System.Net.Security;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using Metadata = Grpc.Core.Metadata;

namespace EtcdNet.Client;

/// <summary>
/// A connection to one etcd endpoint, for concurrent calls. Calls fail only with <see cref="RpcException"/>.
/// </summary>
internal sealed class ClientConnection : IDisposable
{
    // After this silence, a member has to answer a check before it gets a write, or to keep a stalled call.
    private const int QuietMillisecondsMax = 1000;

    private static readonly TimeSpan s_connectTimeoutMax = TimeSpan.FromDays(24);
    private static readonly Metadata s_requireLeader = [new("hasleader", "true")];

    private readonly Lock _gate = new();
    private readonly CancellationTokenSource _closed = new();
    private readonly ClientSettings _options;
    private readonly GrpcChannel _channel;
    private readonly PendingCalls _pending;
    private volatile Token _token = new([]);
    private volatile string? _closeReason;
    private long _respondedAt;
    private Task _login = Task.CompletedTask;
    private Task _check = Task.CompletedTask;

    /// <param name="endpoint">The endpoint to connect to.</param>
    /// <param name="options">The timeouts and credentials.</param>
    /// <param name="tls">Used if the endpoint's scheme requires TLS.</param>
    public ClientConnection(EtcdUrl endpoint, ClientSettings options, SslClientAuthenticationOptions tls)
    {
        _options = options;
        _respondedAt = options.Time.GetTimestamp();
        Endpoint = endpoint;
        TimeSpan? dialTimeout = options.DialTimeout > TimeSpan.Zero && options.DialTimeout < s_connectTimeoutMax
            ? options.DialTimeout
            : null;
        var handler = new SocketsHttpHandler
        {
            // This limits the TLS handshake. The dialer's limit comes first, because gRPC reports this one as canceled.
            ConnectTimeout = (dialTimeout + TimeSpan.FromMilliseconds(500)) ?? Timeout.InfiniteTimeSpan,
            KeepAlivePingDelay = options.PingDelay,
            KeepAlivePingTimeout = options.PingTimeout,
            KeepAlivePingPolicy = HttpKeepAlivePingPolicy.WithActiveRequests,
            SslOptions = tls,
            UseProxy = false,
            UseCookies = false,
            AllowAutoRedirect = false,
            ActivityHeadersPropagator = null,
            ConnectCallback = options.DialerOf(endpoint, dialTimeout),
        };
        _channel = GrpcChannel.ForAddress(EndpointAddress.Of(endpoint)!, new GrpcChannelOptions
        {
            HttpHandler = handler,
            DisposeHttpClient = true,
            MaxReceiveMessageSize = options.ResponseBytesMax,
        });
        Calls = _channel.CreateCallInvoker();
        _pending = new PendingCalls(options.Time, () => CheckAsync(), Dispose);
    }

    /// <summary>The endpoint of this connection.</summary>
    public EtcdUrl Endpoint { get; }

    /// <inheritdoc cref="ClientSettings.Time"/>
    public TimeProvider Time => _options.Time;

    /// <summary>The invoker for streaming calls.</summary>
    public CallInvoker Calls { get; }

    /// <summary>The headers to send with every call, which hold the auth token.</summary>
    public Metadata Headers { get => _token.Headers; set => _token = new Token(value); }

    /// <summary>Whether the connection accepts no more calls.</summary>
    public bool IsClosed => _closeReason is not null;

    public string? CloseReason => _closeReason;

    private double QuietMilliseconds => _options.Time.GetElapsedTime(Volatile.Read(ref _respondedAt)).TotalMilliseconds;

    /// <summary>
    /// Obtains an auth token. Calls carry no token if there is no user or authentication is disabled.
    /// </summary>
    public async Task AuthenticateAsync(CancellationToken cancellation)
    {
        if (_options.Login is not var (user, password))
            return;
        try
        {
            IMessage request = new AuthenticateRequest { Name = user, Password = password };
            var options = new CallOptions(_options.ChecksMembers ? s_requireLeader : null, null, cancellation);
            IMessage answer = await InvokeAsync(EtcdMethods.Authenticate, request, options, _options.CallTimeout, false)
                .ConfigureAwait(false);
            Headers = [new("token", ((AuthenticateResponse)answer).Token)];
        }
        catch (RpcException error) when (error.StatusCode == StatusCode.FailedPrecondition)
        {
            // The server has authentication disabled, so continue without a token.
            Headers = [];
        }
    }

    /// <summary>Requires a login before the next call, unless one has already replaced these headers.</summary>
    public void Expire(Metadata headers)
    {
        if (_token is var token && token.Headers == headers && _options.LogsIn)
            token.IsExpired = true;
    }

    /// <summary>Renews an expired token, and checks a quiet member before a write. Callers share both.</summary>
    public Task PrepareAsync(bool isWrite)
    {
        if (!_token.IsExpired)
            return isWrite ? CheckAsync() : Task.CompletedTask;
        lock (_gate)
        {
            bool isFirst = _login.IsCompleted && _token.IsExpired;
            return isFirst ? _login = Task.Run(() => AuthenticateAsync(default)) : _login;
        }
    }

    /// <summary>Whether a call makes a member without a leader reject it, instead of waiting for one.</summary>
    public bool RequiresLeader(IMethod method, object? request) => _options.ChecksMembers
        && method.ServiceName is EtcdMethods.Kv or EtcdMethods.Lease
        && request is not RangeRequest { Serializable: true };

    /// <summary>Makes a unary call.</summary>
    public async Task<TResponse> CallAsync<TRequest, TResponse>(
        UnaryMethod<TRequest, TResponse> method, TRequest request, CancellationToken cancellation)
        where TRequest : class, IMessage, new()
        where TResponse : class, IMessage, new() =>
        (TResponse)await SendAsync(method, (IMessage)request, new(cancellationToken: cancellation), isWrite: false)
            .ConfigureAwait(false);

    /// <summary>Makes a unary call with the token. A deadline replaces the timeout.</summary>
    public Task<TResponse> SendAsync<TRequest, TResponse>(
        Method<TRequest, TResponse> method, TRequest request, CallOptions options, bool isWrite)
        where TRequest : class
        where TResponse : class
    {
        Metadata headers = RequiresLeader(method, request) ? _token.WithLeader : Headers;
        return InvokeAsync(
            method, request, options.WithHeaders(options.Headers is { } own ? [.. headers, .. own] : headers),
            options.Deadline is null ? _options.CallTimeout : TimeSpan.MaxValue, isWrite);
    }

    /// <summary>Opens a watch stream. A member that loses its leader ends the stream instead of going silent.</summary>
    public AsyncDuplexStreamingCall<WatchRequest, WatchResponse> OpenWatch(CancellationToken cancellation)
    {
        var call = Calls.AsyncDuplexStreamingCall(EtcdMethods.Watch, null, new(_token.WithLeader, null, cancellation));
        CancellationTokenRegistration closing = _closed.Token.Register(call.Dispose);
        return new(call.RequestStream, call.ResponseStream, _ => call.ResponseHeadersAsync, _ => call.GetStatus(),
            _ => call.GetTrailers(), _ => { closing.Unregister(); call.Dispose(); }, call);
    }

    /// <summary>Ends the reads and watches, and disposes the connection when the writes have ended.</summary>
    /// <param name="reason">The error message of the calls that this ends.</param>
    /// <param name="grace">How much longer writes may take; null for the rest of their timeout.</param>
    public void Close(string reason, TimeSpan? grace = null)
    {
        _closeReason ??= reason;
        _closed.Cancel();
        _pending.Close(new Status(StatusCode.Unavailable, reason), grace);
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _closeReason ??= "the connection is closed";
        _pending.Dispose();
        _channel.Dispose();
    }

    private async Task<TResponse> InvokeAsync<TRequest, TResponse>(
        Method<TRequest, TResponse> method, TRequest request, CallOptions options, TimeSpan timeout, bool isWrite)
        where TRequest : class
        where TResponse : class
    {
        if (options.Deadline is null && _options.CallDeadline is { } deadline)
            options = options.WithDeadline(deadline);
        PendingCalls.Call pending = _pending.Add(timeout, isWrite);
        try
        {
            using AsyncUnaryCall<TResponse> call = Calls.AsyncUnaryCall(method, null, options, request);
            pending.Handle = call;
            TResponse response = await call.ResponseAsync.ConfigureAwait(false);
            Volatile.Write(ref _respondedAt, _options.Time.GetTimestamp());
            return response;
        }
        catch (RpcException error) when (pending.IsOverdue && error.StatusCode == StatusCode.Cancelled)
        {
            throw new RpcException(pending.Error);
        }
        catch (RpcException error) when (!CallErrors.IsUnavailable(error))
        {
            Volatile.Write(ref _respondedAt, _options.Time.GetTimestamp());
            throw;
        }
        finally
        {
            _pending.Remove(pending);
        }
    }

    private Task CheckAsync()
    {
        if (!_options.ChecksMembers || QuietMilliseconds <= QuietMillisecondsMax)
            return Task.CompletedTask;
        lock (_gate)
            return _check.IsCompleted ? _check = Task.Run(CloseIfUnavailableAsync) : _check;
    }

    // This is a call instead of an HTTP/2 ping, because members close a connection that pings more than once in 5 s.
    private async Task CloseIfUnavailableAsync()
    {
        try
        {
            await InvokeAsync(EtcdMethods.Status, (IMessage)new StatusRequest(), new(_token.WithLeader),
                _options.DialTimeout, isWrite: false).ConfigureAwait(false);
        }
        catch (RpcException error) when (error.StatusCode == StatusCode.DeadlineExceeded)
        {
            if (QuietMilliseconds > _options.DialTimeout.TotalMilliseconds)
                Close("the member does not respond", _options.Endpoints.Count > 1 ? _options.DialTimeout : null);
        }
        catch (RpcException error)
        {
            if (CallErrors.IsUnavailable(error))
                Close($"the member is unavailable ({error.Status.DebugException?.Message ?? error.Status.Detail})");
        }
    }

    private sealed class Token(Metadata headers)
    {
        public volatile bool IsExpired;

        public Metadata Headers { get; } = headers;

        public Metadata WithLeader { get; } = [.. s_requireLeader, .. headers];
    }
}
