using EtcdNet.Protocol.Etcdserverpb;
using Grpc.Core;
using Metadata = Grpc.Core.Metadata;

namespace EtcdNet.Client;

/// <summary>Sends the calls of generated clients through a cluster client. It returns no response metadata.</summary>
internal sealed class ClusterInvoker(ClusterClient cluster) : CallInvoker
{
    private static readonly Task<Metadata> s_noHeaders = Task.FromResult(Metadata.Empty);

    public override TResponse BlockingUnaryCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options, TRequest request) =>
        SendAsync(method, request, options, default).GetAwaiter().GetResult();

    public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options, TRequest request)
    {
        var disposed = new CancellationTokenSource();
        Task<TResponse> response = SendAsync(method, request, options, disposed.Token);
        return new(response, s_noHeaders, () => StatusOf(response), static () => [], disposed.Cancel);
    }

    public override AsyncServerStreamingCall<TResponse> AsyncServerStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options, TRequest request)
    {
        var call = new DeferredStream<TRequest, TResponse>(cluster, options, (calls, own) =>
            (null!, calls.AsyncServerStreamingCall(method, host, own, request).ResponseStream));
        return new(call, s_noHeaders, () => StatusOf(call.LastRead), static () => [], call.Dispose);
    }

    public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options)
    {
        var call = new DeferredStream<TRequest, TResponse>(cluster, options, (calls, own) =>
        {
            var opened = calls.AsyncDuplexStreamingCall(method, host, own);
            return (opened.RequestStream, opened.ResponseStream);
        });
        return new(call, call, s_noHeaders, () => StatusOf(call.LastRead), static () => [], call.Dispose);
    }

    public override AsyncClientStreamingCall<TRequest, TResponse> AsyncClientStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options) =>
        throw new NotSupportedException("etcd has no client streaming methods.");

    private static bool IsRead(object request) => request is TxnRequest txn ? !EtcdClient.IsWrite(txn) : request
        is RangeRequest or LeaseTimeToLiveRequest or LeaseLeasesRequest or MemberListRequest or StatusRequest
        or HashRequest or HashKVRequest or AlarmRequest { Action: AlarmRequest.Types.AlarmAction.Get }
        or AuthStatusRequest or AuthUserGetRequest or AuthUserListRequest or AuthRoleGetRequest or AuthRoleListRequest
        or Protocol.V3electionpb.LeaderRequest;

    private static Status StatusOf(Task? call) => call switch
    {
        { IsCompletedSuccessfully: true } => Status.DefaultSuccess,
        { IsCompleted: true } => (call.Exception?.InnerException as RpcException)?.Status ?? Status.DefaultCancelled,
        _ => throw new InvalidOperationException("The call is not complete."),
    };

    // The caller's deadline acts as a cancellation, because it does not show that the member has failed.
    private async Task<TResponse> SendAsync<TRequest, TResponse>(
        Method<TRequest, TResponse> method, TRequest request, CallOptions options, CancellationToken disposed)
        where TRequest : class
        where TResponse : class
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(options.CancellationToken, disposed);
#pragma warning disable RS0030 // gRPC gives a deadline as a date.
        if (options.Deadline - DateTime.UtcNow is { TotalDays: < 49 } left)
#pragma warning restore RS0030
            limit.CancelAfter(left.Ticks > 0 ? left : TimeSpan.Zero);
        var own = new CallOptions(options.Headers, options.Deadline is null ? null : DateTime.MaxValue, limit.Token);
        try
        {
            return await cluster.SendAsync(method, request, own, !IsRead(request)).ConfigureAwait(false);
        }
        catch (OperationCanceledException error)
        {
            bool isLate = !options.CancellationToken.IsCancellationRequested && !disposed.IsCancellationRequested;
            throw new RpcException(new(isLate ? StatusCode.DeadlineExceeded : StatusCode.Cancelled, error.Message));
        }
    }

    /// <summary>A stream that can be used while the client is still connecting.</summary>
    private sealed class DeferredStream<TRequest, TResponse>
        : IClientStreamWriter<TRequest>, IAsyncStreamReader<TResponse>, IDisposable
    {
        private readonly CancellationTokenSource _disposed = new();
        private readonly CancellationTokenRegistration _link;
        private readonly Task<(IClientStreamWriter<TRequest> Requests, IAsyncStreamReader<TResponse> Responses)> _open;

        public DeferredStream(
            ClusterClient cluster, CallOptions options,
            Func<CallInvoker, CallOptions, (IClientStreamWriter<TRequest>, IAsyncStreamReader<TResponse>)> open)
        {
            _link = options.CancellationToken.Register(_disposed.Cancel);
            _open = cluster.RunAsync(async member =>
            {
                // A stream is not repeated, so its token must be fresh.
                await member.AuthenticateAsync(_disposed.Token).ConfigureAwait(false);
                return open(member.Calls, options.WithCancellationToken(_disposed.Token)
                    .WithHeaders([.. member.Headers, .. options.Headers ?? []]));
            }, _disposed.Token);
        }

        public Task? LastRead { get; private set; }

        public WriteOptions? WriteOptions { get; set; }

        public TResponse Current => _open.Result.Responses.Current;

        public Task<bool> MoveNext(CancellationToken cancellationToken) =>
            (Task<bool>)(LastRead = ReadAsync(cancellationToken));

        public Task WriteAsync(TRequest message) => WriteAsync(message, default);

        public async Task WriteAsync(TRequest message, CancellationToken cancellationToken) =>
            await (await _open.WaitAsync(cancellationToken).ConfigureAwait(false))
                .Requests.WriteAsync(message, cancellationToken).ConfigureAwait(false);

        public async Task CompleteAsync() =>
            await (await _open.ConfigureAwait(false)).Requests.CompleteAsync().ConfigureAwait(false);

        public void Dispose()
        {
            _link.Dispose();
            _disposed.Cancel();
        }

        private async Task<bool> ReadAsync(CancellationToken cancellation) =>
            await (await _open.WaitAsync(cancellation).ConfigureAwait(false))
                .Responses.MoveNext(cancellation).ConfigureAwait(false);
    }
}
