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
        cluster.SendAsync(method, request, options, !IsRead(request)).GetAwaiter().GetResult();

    public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options, TRequest request)
    {
        Task<TResponse> response = cluster.SendAsync(method, request, options, !IsRead(request));
        return new(response, s_noHeaders, () => StatusOf(response), static () => [], static () => { });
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

    private static Status StatusOf(Task? call) => call is { IsCompletedSuccessfully: true } ? Status.DefaultSuccess
        : (call?.Exception?.InnerException as RpcException)?.Status
            ?? (call is { IsCompleted: true } ? Status.DefaultCancelled : throw new InvalidOperationException("The call is not complete."));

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
