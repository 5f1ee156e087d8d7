using System.Net.Security;
using Google.Protobuf;
using Grpc.Core;

namespace EtcdNet.Client;

/// <summary>
/// Sends concurrent requests to a cluster on one shared connection, and holds the policy for failover, login and
/// waiting. A read moves to the next endpoint if a member is unavailable. A write is sent again only after a failure
/// that shows that it had no effect. Failures throw <see cref="ClientCallException"/>.
/// </summary>
internal sealed class ClusterClient(ClientSettings options) : IDisposable
{
    private const int RepeatsMax = 3;
    private const int PauseMillisecondsMax = 500;
    private const string UnknownOutcome = "The write may have been applied. Check its effect before you repeat it.";

    private readonly Lock _gate = new();
    private readonly CancellationTokenSource _closing = new();

    // In the order of preference. An endpoint that fails moves to the end.
    private volatile EtcdUrl[] _endpoints = [.. options.Endpoints];
    private volatile ClientConnection? _connection;
    private Task<ClientConnection>? _dialing;
    private SslClientAuthenticationOptions? _tls;

    /// <summary>The <see cref="WaitForLimits"/> of commands that send many requests.</summary>
    public static TimeSpan BulkWait { get; } = TimeSpan.FromSeconds(45);

    public ClientSettings Options => options;

    /// <summary>Is canceled when the client is disposed.</summary>
    public CancellationToken Closing => _closing.Token;

    /// <summary>The headers of another login, for an endpoint that must not see the password.</summary>
    public Metadata? Token { get; init; }

    /// <summary>Receives each member that the client leaves, and the reason.</summary>
    public Action<EtcdUrl, string>? Left { get; init; }

    /// <summary>How long to repeat a request that a rate limit or a busy member rejects.</summary>
    public TimeSpan WaitForLimits { get; set; }

    /// <summary>How long to try again after all endpoints have been unavailable.</summary>
    public TimeSpan WaitForMembers { get; set; }

    /// <summary>Creates a client with the same settings and its own connection, optionally for one endpoint.</summary>
    public ClusterClient Fork(EtcdUrl? only = null, TimeSpan? requestTimeout = null) => ForkWith(options with
    {
        Endpoints = only is null ? _endpoints : [only],
        RequestTimeout = requestTimeout ?? options.RequestTimeout,
    });

    /// <summary>Creates a client that waits for another time before it tries the next endpoint.</summary>
    public ClusterClient ForkWithDialTimeout(TimeSpan timeout) =>
        ForkWith(options with { Endpoints = _endpoints, DialTimeout = timeout });

    /// <summary>Creates one of many clients. Consecutive numbers prefer consecutive endpoints.</summary>
    public ClusterClient ForkFrom(int number)
    {
        (EtcdUrl[] all, int first) = (_endpoints, number % options.Endpoints.Count);
        return ForkWith(options with { Endpoints = [.. all[first..], .. all[..first]] });
    }

    /// <summary>Reads the TLS files, which may have been renewed. Throws only if they have never been usable.</summary>
    public SslClientAuthenticationOptions LoadTls()
    {
        try
        {
            return _tls = options.LoadTls();
        }
        catch (Exception) when (_tls is not null)
        {
            // A file is being replaced, was temporary, or is a pipe.
            return _tls;
        }
    }

    /// <summary>Makes a call that is safe to repeat.</summary>
    public async Task<TResponse> ReadAsync<TRequest, TResponse>(
        UnaryMethod<TRequest, TResponse> method, TRequest request, CancellationToken cancellation = default)
        where TRequest : class, IMessage, new()
        where TResponse : class, IMessage, new() =>
        (TResponse)await SendAsync(method, request, isWrite: false, cancellation).ConfigureAwait(false);

    /// <summary>Makes a call that must take effect at most once.</summary>
    public async Task<TResponse> WriteAsync<TRequest, TResponse>(
        UnaryMethod<TRequest, TResponse> method, TRequest request, CancellationToken cancellation = default)
        where TRequest : class, IMessage, new()
        where TResponse : class, IMessage, new() =>
        (TResponse)await SendAsync(method, request, isWrite: true, cancellation).ConfigureAwait(false);

    /// <summary>Makes a read or a write without checking the types of its messages.</summary>
    public Task<IMessage> SendAsync(
        Method<IMessage, IMessage> method, IMessage request, bool isWrite, CancellationToken cancellation) =>
        SendAsync(method, request, new CallOptions(cancellationToken: cancellation), isWrite);

    /// <summary>Makes a read or a write with the options of a generated client.</summary>
    public Task<TResponse> SendAsync<TRequest, TResponse>(
        Method<TRequest, TResponse> method, TRequest request, CallOptions call, bool isWrite)
        where TRequest : class
        where TResponse : class => WaitAsync(
            member => member.SendAsync(method, request, call, isWrite), isWrite ? method : null, null,
            call.CancellationToken);

    /// <summary>Runs an operation that is safe to repeat from its start on another connection.</summary>
    public Task<T> RunAsync<T>(Func<ClientConnection, Task<T>> operation, CancellationToken cancellation = default) =>
        WaitAsync(operation, write: null, null, cancellation);

    /// <summary>Runs an operation that is safe to repeat, with its own <see cref="WaitForMembers"/>.</summary>
    public Task<T> RunAsync<T>(
        Func<ClientConnection, Task<T>> operation, TimeSpan waitForMembers, CancellationToken cancellation) =>
        WaitAsync(operation, write: null, waitForMembers, cancellation);

    /// <summary>Closes a connection once its writes have ended, and prefers the other endpoints from now on.</summary>
    public void Leave(ClientConnection member, string reason = "the connection was interrupted")
    {
        lock (_gate)
        {
            if (_connection != member)
                return;
            _connection = null;
            Demote([member.Endpoint]);
        }
        member.Close(reason);
        Left?.Invoke(member.Endpoint, member.CloseReason ?? reason);
    }

    /// <summary>Closes the connection.</summary>
    public void Dispose()
    {
        _closing.Cancel();
        ClientConnection? last;
        lock (_gate)
            (last, _connection) = (_connection, null);
        last?.Dispose();
    }

    private static string Advice(string detail, bool isUnknown) => detail switch
    {
        CallErrors.Unhealthy =>
            ". Members must be connected for 5 s before a change: check 'etcdnet status', and retry",
        CallErrors.NotEnoughStarted =>
            ". Check 'etcdnet member list', and first start or remove any member that is unstarted",
        _ => isUnknown ? "\n" + UnknownOutcome : "",
    };

    // Members reject a write of keys or leases for the lack of a leader before they propose it.
    private static bool IsRedirected(string detail, IMethod? write, ClientConnection member) =>
        CallErrors.IsRedirection(detail)
        || (write is not null && detail == CallErrors.NoLeader && member.RequiresLeader(write, null));

    // etcd applies the write that exceeds its quota, and then reports the lack of space.
    private bool MayHaveApplied(RpcException error, bool isUnavailable) => !CallErrors.IsUnsent(error)
        && (isUnavailable || error.StatusCode is StatusCode.Unknown or StatusCode.Internal
            || (options.ChecksMembers && error.Status.Detail == CallErrors.NoSpace));

    private ClusterClient ForkWith(ClientSettings changed) => new(changed)
    {
        _tls = _tls ?? LoadTls(),
        Left = Left,
        WaitForLimits = WaitForLimits,
        WaitForMembers = WaitForMembers,
    };

    private void Demote(EtcdUrl[] failed) => _endpoints = [.. _endpoints.Except(failed), .. failed];

    /// <summary>Returns the connection. If there is none, all callers wait for one attempt to connect.</summary>
    private async Task<ClientConnection> ConnectAsync(EtcdUrl[] candidates, CancellationToken cancellation)
    {
        Task<ClientConnection> dialing;
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_closing.IsCancellationRequested, typeof(EtcdClient));
            if (_connection is { } open)
                return open;
            dialing = _dialing ??= Task.Run(() => DialAsync(candidates), CancellationToken.None);
        }
        return await dialing.WaitAsync(cancellation).ConfigureAwait(false);
    }

    private async Task<ClientConnection> DialAsync(EtcdUrl[] candidates)
    {
        ClientConnection? member = null;
        try
        {
            member = await ClientDialer.ConnectAsync(options, candidates, LoadTls(), Closing).ConfigureAwait(false);
            if (Token is not null)
                member.Headers = Token;
            return member;
        }
        catch (OperationCanceledException)
        {
            throw new ObjectDisposedException(typeof(EtcdClient).FullName);
        }
        finally
        {
            lock (_gate)
            {
                (_dialing, _connection) = (null, _closing.IsCancellationRequested ? null : member);
                if (_connection is null)
                    member?.Dispose();
                else
                    Demote(candidates[..Array.IndexOf(candidates, member!.Endpoint)]);
            }
        }
    }

    private async Task<T> WaitAsync<T>(
        Func<ClientConnection, Task<T>> operation, IMethod? write, TimeSpan? waitForMembers,
        CancellationToken cancellation)
    {
        long start = options.Time.GetTimestamp();
        for (int pause = 20; ; pause = Math.Min(2 * pause, PauseMillisecondsMax))
        {
            try
            {
                return await TryEndpointsAsync(operation, write, start, cancellation).ConfigureAwait(false);
            }
            catch (ClientCallException error) when (options.Time.GetElapsedTime(start) is var waited
                && ((CallErrors.IsThrottled(error) && waited < WaitForLimits)
                    || (error.IsTransient && waited < (waitForMembers ?? WaitForMembers))))
            {
                await Task.Delay(TimeSpan.FromMilliseconds(pause), options.Time, cancellation).ConfigureAwait(false);
            }
        }
    }

    private async Task<T> TryEndpointsAsync<T>(
        Func<ClientConnection, Task<T>> operation, IMethod? write, long start, CancellationToken cancellation)
    {
        EtcdUrl[] untried = _endpoints;
        for (int repeats = 0; ;)
        {
            cancellation.ThrowIfCancellationRequested();
            if (_connection is { IsClosed: true } closed)
                Leave(closed);
            ClientConnection? member = _connection;
            bool isReused = member is not null, isSent = false;
            if (member is null)
            {
                untried = [.. _endpoints.Intersect(untried)];
                member = await ConnectAsync(untried, cancellation).ConfigureAwait(false);
                // The endpoints before that of a new connection have just failed.
                untried = untried[Math.Max(0, Array.IndexOf(untried, member.Endpoint))..];
            }
            Metadata? token = null;
            try
            {
                await member.PrepareAsync(write is not null).WaitAsync(cancellation).ConfigureAwait(false);
                (token, isSent) = (member.Headers, true);
                return await operation(member).ConfigureAwait(false);
            }
            catch (Exception failure) when (
                failure is RpcException || (failure is ObjectDisposedException && member.IsClosed))
            {
                var error = failure as RpcException ?? new RpcException(Status.DefaultCancelled);
                string detail = error.Status.Detail;
                bool isRedirected = IsRedirected(detail, write, member);
                bool isUnavailable = !isRedirected && CallErrors.IsUnavailable(error);
                bool isUnknown = write is not null && isSent && MayHaveApplied(error, isUnavailable);
                if (isUnknown && cancellation.IsCancellationRequested)
                {
                    throw new OperationCanceledException(
                        UnknownOutcome, new UnknownOutcomeException(error.StatusCode, UnknownOutcome), cancellation);
                }
                cancellation.ThrowIfCancellationRequested();
                bool needsLogin = isSent && (options.LogsIn || (isReused && repeats == 0))
                    && (error.StatusCode == StatusCode.Unauthenticated || CallErrors.NeedsLogin(detail));
                if (needsLogin)
                    member.Expire(token!);
                // These two calls can lose their token while they wait, after they have written a key.
                needsLogin &= write?.Name is not ("Lock" or "Campaign");
                if ((needsLogin || (write is null && detail == CallErrors.LeaderChanged)) && repeats++ < RepeatsMax)
                    continue;
                if (isRedirected || isUnavailable)
                {
                    Leave(member, error.StatusCode == StatusCode.Cancelled ? "no response in time"
                        : error.Status.DebugException?.GetBaseException().Message ?? detail);
                }
                untried = untried.Contains(member.Endpoint) ? [.. untried.Except([member.Endpoint])] : untried[1..];
                bool mayRepeat = isRedirected || (isUnavailable && !isUnknown);
                if (untried.Length > 0 && mayRepeat
                    && !(options.ChecksMembers && options.Time.GetElapsedTime(start) > options.RequestTimeout))
                    continue;
                throw new ClientCallException(
                    error.StatusCode, options.Describe(error, member.Endpoint) + Advice(detail, isUnknown))
                {
                    Cause = error,
                    IsLogin = !isSent,
                    IsOutcomeUnknown = isUnknown,
                    IsTransient = needsLogin || (mayRepeat && (_endpoints.Length > 1 || detail != CallErrors.Learner)),
                };
            }
        }
    }
}
