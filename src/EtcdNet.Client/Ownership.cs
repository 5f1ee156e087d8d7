using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;

namespace EtcdNet.Client;

/// <summary>
/// A lock or leadership that is held until it is disposed or lost. A paused process can miss <see cref="Lost"/>, so
/// write to etcd with the guarded methods of this class, and give other systems the <see cref="FencingToken"/>.
/// </summary>
public sealed class Ownership : IAsyncDisposable
{
    private readonly EtcdClient _client;
    private readonly KeyValue _key;
    private readonly LossSignal _lost;
    private readonly CancellationTokenSource _holding;
    private readonly Task _released;

    internal Ownership(
        EtcdClient client, KeyValue key, LossSignal lost, CancellationTokenSource holding, Task released) =>
        (_client, _key, _lost, _holding, _released) = (client, key, lost, holding, released);

    /// <summary>The create revision of the holder's key, which is higher than that of every earlier holder.</summary>
    public long FencingToken => _key.CreateRevision;

    /// <summary>
    /// Is canceled with <see cref="Session.Lost"/>, when the holder's key is found deleted, and on disposal.
    /// </summary>
    public CancellationToken Lost => _lost.Token;

    /// <summary>Puts a key, without a lease, only if this is still the holder. Returns the revision.</summary>
    /// <inheritdoc cref="TransactAsync"/>
    public async Task<long> PutAsync(Bytes key, Bytes value, CancellationToken cancellationToken = default)
    {
        var put = new RequestOp { RequestPut = new() { Key = key.Wire, Value = value.Wire } };
        return (await GuardAsync(put, cancellationToken).ConfigureAwait(false)).Header.Revision;
    }

    /// <summary>Runs a transaction, only if this is still the holder. The check and the writes are atomic.</summary>
    /// <exception cref="OwnershipLostException">This is no longer the holder, and nothing was written.</exception>
    /// <exception cref="UnknownOutcomeException">The write may have been applied, but only for the holder.</exception>
    public async Task<TxnResponse> TransactAsync(TxnRequest request, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(request);
        TxnResponse guarded = await GuardAsync(new() { RequestTxn = request }, cancellationToken).ConfigureAwait(false);
        guarded.Responses[0].ResponseTxn.Header = guarded.Header;
        return guarded.Responses[0].ResponseTxn;
    }

    /// <summary>
    /// Cancels <see cref="Lost"/> and deletes the holder's key. During an outage, it returns after the request timeout,
    /// and the deletion continues in the background for as long as the session lives.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        Release();
        await _released.WaitAsync(_client.Cluster.Options.RequestTimeout, _client.Time)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private void Release()
    {
        _lost.Fire(isUrgent: false);
        _holding.Cancel();
    }

    private async Task<TxnResponse> GuardAsync(RequestOp operation, CancellationToken cancellation)
    {
        if (!Lost.IsCancellationRequested)
        {
            TxnResponse response =
                await _client.TransactAsync(LockQueue.IfExists(_key, operation), cancellation).ConfigureAwait(false);
            if (response.Succeeded)
                return response;
            Release();
        }
        throw new OwnershipLostException($"The key {_key.Key.ToStringUtf8()} no longer holds its lock or leadership.");
    }
}
