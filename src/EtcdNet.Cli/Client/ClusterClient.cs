using System.Diagnostics;
using System.Net.Security;
using EtcdNet.CommandClient;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Options;
using EtcdNet.Core.Consensus;
using EtcdNet.Core.Consensus.Stalls;
using EtcdNet.Core.Policies;
using EtcdNet.Core.Serving;
using EtcdNet.Memory;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf;
using Grpc.Core;

namespace EtcdNet.Cli.Client;

/// <summary>
/// Sends requests to a cluster, one at a time, and holds the commands' policy for failover, login and waiting. A read
/// moves to the next endpoint if a member is unavailable. A write is sent again only after a rejection that shows that
/// it had no effect. Failures throw <see cref="ClientCallException"/>.
/// </summary>
internal sealed class ClusterClient(ClientOptions options) : IDisposable
{
    private const int RepeatsMax = 3;
    private const int PauseMillisecondsMax = 500;

    // A member returns these errors before it executes a call.
    private static readonly string[] s_redirections =
    [
        EtcdError.NotSupportedForLearner.Message, MemberServing.KeptOutError.Message, Divergence.Error.Message,
        MemberProgress.Error.Message, MemoryBudgetException.Text,
    ];

    // In the order of preference. An endpoint that fails moves to the end.
    private readonly List<EtcdUrl> _endpoints = [.. options.Endpoints];
    private ClientConnection? _connection;
    private SslClientAuthenticationOptions? _tls;

    /// <summary>The <see cref="WaitForLimits"/> of commands that send many requests.</summary>
    public static TimeSpan BulkWait { get; } = TimeSpan.FromSeconds(45);

    public ClientOptions Options => options;

    /// <summary>The headers of another login, for an endpoint that must not see the password.</summary>
    public Metadata? Token { get; init; }

    /// <summary>How long to repeat a request that a rate limit or a busy member rejects.</summary>
    public TimeSpan WaitForLimits { get; set; }

    /// <summary>How long to try again after all endpoints have been unavailable.</summary>
    public TimeSpan WaitForMembers { get; set; }

    /// <summary>Whether a rate limit or a busy member has rejected a request.</summary>
    public static bool IsThrottled(ClientCallException error) => error.Cause?.Status.Detail is { } detail
        && (detail == EtcdError.RequestTooManyRequests.Message || LimitErrors.NamesRate(detail)
            || detail.Contains(MemoryBudgetException.Text, StringComparison.Ordinal));

    /// <summary>Whether an error message says that the client's token is missing or no longer valid.</summary>
    public static bool NeedsLogin(string message) => Array.Exists(
        [EtcdError.InvalidAuthToken, EtcdError.AuthOldRevision, EtcdError.UserEmpty],
        known => message.EndsWith(known.Message, StringComparison.Ordinal));

    /// <summary>Creates a client with the same settings for concurrent use, optionally for one endpoint.</summary>
    public ClusterClient Fork(EtcdUrl? only = null, TimeSpan? requestTimeout = null) => ForkWith(options with
    {
        Endpoints = only is null ? [.. _endpoints] : [only],
        RequestTimeout = requestTimeout ?? options.RequestTimeout,
    });

    /// <summary>Creates a client that waits for another time before it tries the next endpoint.</summary>
    public ClusterClient ForkWithDialTimeout(TimeSpan timeout) =>
        ForkWith(options with { Endpoints = [.. _endpoints], DialTimeout = timeout });

    /// <summary>Creates one of many clients. Consecutive numbers prefer consecutive endpoints.</summary>
    public ClusterClient ForkFrom(int number)
    {
        int first = number % _endpoints.Count;
        return ForkWith(options with { Endpoints = [.. _endpoints[first..], .. _endpoints[..first]] });
    }

    /// <summary>Reads the TLS files, which may have been renewed since the last connection.</summary>
    /// <exception cref="ConfigurationException">A file has never been usable.</exception>
    public SslClientAuthenticationOptions LoadTls()
    {
        try
        {
            return _tls = ClientTls.Load(options);
        }
        catch (ConfigurationException) when (_tls is not null)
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
        UnaryMethod<TRequest, TResponse> method, TRequest request)
        where TRequest : class, IMessage, new()
        where TResponse : class, IMessage, new() =>
        (TResponse)await SendAsync(method, request, isWrite: true, default).ConfigureAwait(false);

    /// <summary>Makes a read or a write without checking the types of its messages.</summary>
    public Task<IMessage> SendAsync(
        Method<IMessage, IMessage> method, IMessage request, bool isWrite, CancellationToken cancellation) =>
        WaitAsync(member => member.SendAsync(method, request, cancellation), isWrite, cancellation);

    /// <summary>Runs an operation that is safe to repeat from its start on another connection.</summary>
    public Task<T> RunAsync<T>(Func<ClientConnection, Task<T>> operation, CancellationToken cancellation = default) =>
        WaitAsync(operation, isWrite: false, cancellation);

    /// <summary>Closes the connection, and prefers the other endpoints from now on.</summary>
    public void LeaveMember()
    {
        if (_connection is { Endpoint: var endpoint })
            Demote(endpoint);
        Dispose();
    }

    /// <summary>Closes the connection.</summary>
    public void Dispose()
    {
        _connection?.Dispose();
        _connection = null;
    }

    private ClusterClient ForkWith(ClientOptions changed) => new(changed)
    {
        _tls = _tls ?? LoadTls(),
        WaitForLimits = WaitForLimits,
        WaitForMembers = WaitForMembers,
    };

    private void Demote(EtcdUrl endpoint)
    {
        _endpoints.Remove(endpoint);
        _endpoints.Add(endpoint);
    }

    private async Task<T> WaitAsync<T>(
        Func<ClientConnection, Task<T>> operation, bool isWrite, CancellationToken cancellation)
    {
        var waited = Stopwatch.StartNew();
        for (int pause = 20; ; pause = Math.Min(2 * pause, PauseMillisecondsMax))
        {
            try
            {
                return await TryEndpointsAsync(operation, isWrite, cancellation).ConfigureAwait(false);
            }
            catch (ClientCallException error) when ((IsThrottled(error) && waited.Elapsed < WaitForLimits)
                || (error.IsTransient && waited.Elapsed < WaitForMembers))
            {
                await Task.Delay(pause, cancellation).ConfigureAwait(false);
            }
        }
    }

    private async Task<T> TryEndpointsAsync<T>(
        Func<ClientConnection, Task<T>> operation, bool isWrite, CancellationToken cancellation)
    {
        List<EtcdUrl> untried = [.. _endpoints];
        for (int repeats = 0; ;)
        {
            bool isReused = _connection is not null;
            _connection ??= await ClientDialer.ConnectAsync(options with { Endpoints = untried }, LoadTls(),
                cancellation)
                .ConfigureAwait(false);
            _connection.Headers = Token ?? _connection.Headers;
            EtcdUrl endpoint = _connection.Endpoint;
            // The endpoints before that of a new connection have just failed.
            for (; !isReused && untried[0] != endpoint; untried.RemoveAt(0))
                Demote(untried[0]);
            try
            {
                return await operation(_connection).ConfigureAwait(false);
            }
            catch (RpcException error)
            {
                cancellation.ThrowIfCancellationRequested();
                string detail = error.Status.Detail;
                bool needsLogin = (isReused || options.LogsIn)
                    && (error.StatusCode == StatusCode.Unauthenticated || NeedsLogin(detail));
                if (needsLogin)
                    Dispose();
                if ((needsLogin || (!isWrite && detail == EtcdError.LeaderChanged.Message)) && repeats++ < RepeatsMax)
                    continue;
                bool isRedirected = s_redirections.Contains(detail);
                bool isUnavailable = !isRedirected && ClientFailure.IsUnavailable(error);
                if (isRedirected || isUnavailable)
                    LeaveMember();
                untried.Remove(endpoint);
                bool mayRepeat = isRedirected || (isUnavailable && !isWrite);
                if (untried.Count > 0 && mayRepeat)
                    continue;
                string advice = Advice(error, isWrite, isUnavailable);
                throw new ClientCallException(
                    error.StatusCode, ClientFailure.Describe(error, endpoint, options) + advice)
                {
                    Cause = error,
                    IsTransient = needsLogin
                        || (mayRepeat && (_endpoints.Count > 1 || detail != EtcdError.NotSupportedForLearner.Message)),
                };
            }
        }
    }

    private static string Advice(RpcException error, bool isWrite, bool isUnavailable)
    {
        if (error.Status.Detail == EtcdError.Unhealthy.Message)
            return ". Members must be connected for 5 s before a change: check 'etcdnet status', and retry";
        if (error.Status.Detail == EtcdError.MemberNotEnoughStarted.Message)
            return ". Check 'etcdnet member list', and first start or remove any member that is unstarted";
        return isWrite && (isUnavailable || error.StatusCode is StatusCode.Unknown or StatusCode.Internal)
            ? "\nThe write may have been applied. Check its effect before you repeat it."
            : "";
    }
}
