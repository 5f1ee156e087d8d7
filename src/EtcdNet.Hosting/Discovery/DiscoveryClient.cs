using System.Net.Security;
using EtcdNet.Client;
using EtcdNet.CommandClient;
using EtcdNet.Configuration.Options;
using EtcdNet.Protocol.Etcdserverpb;
using Grpc.Core;

namespace EtcdNet.Hosting.Discovery;

/// <summary>
/// A client for one endpoint of the discovery service. Calls fail only with <see cref="RpcException"/>.
/// </summary>
internal sealed class DiscoveryClient(EtcdUrl endpoint, DiscoveryOptions options, SslClientAuthenticationOptions tls) : IDisposable
{
    private readonly ClientConnection _connection = new(endpoint, new CommandSettings(options), tls);

    /// <summary>
    /// Obtains an auth token. Calls carry no token if there is no user or authentication is disabled.
    /// </summary>
    public Task AuthenticateAsync(CancellationToken cancellation) => _connection.AuthenticateAsync(cancellation);

    public Task<RangeResponse> RangeAsync(RangeRequest request, CancellationToken cancellation) =>
        _connection.CallAsync(EtcdMethods.Range, request, cancellation);

    public Task<TxnResponse> TxnAsync(TxnRequest request, CancellationToken cancellation) =>
        _connection.CallAsync(EtcdMethods.Txn, request, cancellation);

    /// <summary>
    /// Waits without a timeout until a key in the range changes. It may return early, so the caller must read the range
    /// again.
    /// </summary>
    public async Task WaitForChangeAsync(WatchCreateRequest request, CancellationToken cancellation)
    {
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> call = _connection.OpenWatch(cancellation);
        await call.SendAsync(new WatchRequest { CreateRequest = request }, cancellation).ConfigureAwait(false);
        while (await call.ResponseStream.MoveNext(cancellation).ConfigureAwait(false))
        {
            WatchResponse answer = call.ResponseStream.Current;
            if (answer.Events.Count > 0 || answer.CompactRevision > 0)
                return;
            if (answer.Canceled)
                throw new RpcException(new Status(StatusCode.Unavailable, $"the watch was canceled: {answer.CancelReason}"));
        }
        throw new RpcException(new Status(StatusCode.Unavailable, "the server ended the watch"));
    }

    /// <inheritdoc/>
    public void Dispose() => _connection.Dispose();
}
