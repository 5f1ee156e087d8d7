using EtcdNet.Hosting.Client;
using EtcdNet.Hosting.Configuration.Options;
using EtcdNet.Memory;
using EtcdNet.Server.Consensus;
using EtcdNet.Server.Consensus.Stalls;
using EtcdNet.Server.Policies;
using EtcdNet.Server.Serving;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf;
using Grpc.Core;

namespace EtcdNet.Host.Client;

/// <summary>
/// Sends requests to a cluster, one at a time, and keeps its connection between them. A read moves to the next endpoint
/// if a member is unavailable. A write is sent again only after a rejection that shows that it had no effect.
/// Methods are named as in <c>KV/Range</c>. Failures throw <see cref="ClientCallException"/>.
/// </summary>
internal sealed class ClusterClient(ClientOptions options) : IDisposable
{
    private static readonly Marshaller<byte[]> s_bytes = new(static bytes => bytes, static bytes => bytes);

    // A member returns these errors before it executes a unary call.
    private static readonly string[] s_redirections =
    [
        EtcdError.NotSupportedForLearner.Message, MemberServing.KeptOutError.Message, Divergence.Error.Message,
        MemberProgress.Error.Message, MemoryBudgetException.Text,
    ];

    private ClientConnection? _connection;

    /// <summary>Makes a call that is safe to repeat. A timeout further limits the wait for each endpoint.</summary>
    public Task<TResponse> ReadAsync<TResponse>(string method, IMessage request, TimeSpan? timeout = null)
        where TResponse : IMessage, new() => CallAsync<TResponse>(method, request, isWrite: false, timeout);

    /// <summary>Makes a call that must take effect at most once.</summary>
    public Task<TResponse> WriteAsync<TResponse>(string method, IMessage request)
        where TResponse : IMessage, new() => CallAsync<TResponse>(method, request, isWrite: true, timeout: null);

    /// <summary>Closes the connection.</summary>
    public void Dispose()
    {
        _connection?.Dispose();
        _connection = null;
    }

    private async Task<TResponse> CallAsync<TResponse>(string name, IMessage request, bool isWrite, TimeSpan? timeout)
        where TResponse : IMessage, new()
    {
        string[] parts = name.Split('/');
        Method<byte[], byte[]> method = new(MethodType.Unary, $"etcdserverpb.{parts[0]}", parts[1], s_bytes, s_bytes);
        ClientOptions remaining = options;
        for (bool isReused = _connection is not null; ; isReused = false)
        {
            _connection ??= await ClientDialer.ConnectAsync(remaining, CancellationToken.None).ConfigureAwait(false);
            EtcdUrl endpoint = _connection.Endpoint;
            using var limit = new CancellationTokenSource(timeout ?? Timeout.InfiniteTimeSpan);
            try
            {
                byte[] bytes = await _connection.CallAsync(method, request.ToByteArray(), limit.Token)
                    .ConfigureAwait(false);
                var response = new TResponse();
                response.MergeFrom(bytes);
                return response;
            }
            catch (RpcException error)
            {
                string detail = error.Status.Detail;
                // A caller that waits for its rate limit must not need a handshake and a login for each attempt.
                if (!LimitErrors.NamesRate(detail))
                    Dispose();
                if (isReused && (error.StatusCode == StatusCode.Unauthenticated
                    || detail == EtcdError.AuthOldRevision.Message || detail == EtcdError.UserEmpty.Message))
                    continue;
                // The endpoints before that of a new connection have just failed.
                IEnumerable<EtcdUrl> untried = remaining.Endpoints.SkipWhile(url => !isReused && url != endpoint);
                remaining = remaining with { Endpoints = [.. untried.Where(url => url != endpoint)] };
                bool isRedirected = s_redirections.Contains(detail);
                bool isUnavailable = !isRedirected && ClientFailure.IsUnavailable(error);
                if (remaining.Endpoints.Count > 0 && (isRedirected || (isUnavailable && !isWrite)))
                    continue;
                string message = ClientFailure.Describe(error, endpoint, options);
                if (detail == EtcdError.Unhealthy.Message)
                    message += ". Members must be connected for 5 s before a change: check 'etcdnet status', and retry";
                else if (isWrite && detail != EtcdError.MemberNotEnoughStarted.Message
                    && (isUnavailable || error.StatusCode is StatusCode.Unknown or StatusCode.Internal))
                    message += "\nThe write may have been applied. Check its effect before you repeat it.";
                throw new ClientCallException(error.StatusCode, message);
            }
            catch (InvalidProtocolBufferException error)
            {
                throw new ClientCallException(StatusCode.Internal, $"{endpoint}: invalid response: {error.Message}");
            }
        }
    }
}
