using System.Runtime.CompilerServices;
using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;

namespace EtcdNet.Client;

public sealed partial class EtcdClient
{
    private const int PageKeys = 500;

    /// <summary>Returns a key's entry, or null if the key does not exist.</summary>
    public async Task<Entry?> GetAsync(Bytes key, CancellationToken cancellationToken = default)
    {
        RangeResponse found = await SendAsync(EtcdMethods.Range, new() { Key = key.Wire }, false, cancellationToken)
            .ConfigureAwait(false);
        return found.Kvs is [var pair] ? Entry.Of(pair) : null;
    }

    /// <summary>Returns the entries with a prefix in key order. It reads them in pages, all at one revision.</summary>
    /// <exception cref="CompactedException">The revision was compacted before the last page.</exception>
    public async IAsyncEnumerable<Entry> ListAsync(
        Bytes prefix, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        await foreach (RangeResponse page in ReadPagesAsync(prefix, cancellationToken).ConfigureAwait(false))
        {
            foreach (var pair in page.Kvs)
                yield return Entry.Of(pair);
        }
    }

    /// <summary>Sets a key's value, and detaches the key from any lease. Returns the revision of the write.</summary>
    public async Task<long> PutAsync(Bytes key, Bytes value, CancellationToken cancellationToken = default) =>
        (await SendAsync(EtcdMethods.Put, new() { Key = key.Wire, Value = value.Wire }, true, cancellationToken)
            .ConfigureAwait(false)).Header.Revision;

    /// <summary>Deletes a key. Returns whether it existed.</summary>
    public async Task<bool> DeleteAsync(Bytes key, CancellationToken cancellationToken = default) =>
        (await SendAsync(EtcdMethods.DeleteRange, new() { Key = key.Wire }, true, cancellationToken)
            .ConfigureAwait(false)).Deleted > 0;

    /// <summary>Deletes all keys with a prefix at once. Returns their number.</summary>
    /// <exception cref="ArgumentException">The prefix is empty.</exception>
    public async Task<long> DeletePrefixAsync(Bytes prefix, CancellationToken cancellationToken = default)
    {
        if (prefix.Wire.IsEmpty)
            throw new ArgumentException("An empty prefix would delete all keys.", nameof(prefix));
        var request = new DeleteRangeRequest();
        (request.Key, request.RangeEnd) = prefix.PrefixRange();
        return (await SendAsync(EtcdMethods.DeleteRange, request, true, cancellationToken)
            .ConfigureAwait(false)).Deleted;
    }

    /// <summary>Executes a transaction, whose parts <see cref="Txn"/> can create.</summary>
    public Task<TxnResponse> TransactAsync(TxnRequest request, CancellationToken cancellationToken = default) =>
        SendAsync(EtcdMethods.Txn, request, IsWrite(request), cancellationToken);

    /// <summary>Replaces a value without losing a concurrent write, and keeps the lease.</summary>
    /// <param name="key">The key.</param>
    /// <param name="change">
    /// Computes the value from the entry, which is null for a new key. It runs again after each conflict.
    /// </param>
    /// <param name="cancellationToken">Cancels the update.</param>
    /// <returns>The new entry.</returns>
    public async Task<Entry> UpdateAsync(
        Bytes key, Func<Entry?, Bytes> change, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(change);
        Entry? old = await GetAsync(key, cancellationToken).ConfigureAwait(false);
        for (int conflicts = 0; ; conflicts++)
        {
            Bytes value = change(old);
            RequestOp put = Txn.Put(key, value);
            put.RequestPut.IgnoreLease = old is { Lease: not 0 };
            TxnResponse result = await TransactAsync(
                new() { Compare = { Txn.Unchanged(key, old) }, Success = { put }, Failure = { Txn.Get(key) } },
                cancellationToken).ConfigureAwait(false);
            long now = result.Header.Revision;
            if (result.Succeeded)
                return new(key, value, old?.CreateRevision ?? now, now, (old?.Version ?? 0) + 1, old?.Lease ?? 0);
            old = result.Responses[0].ResponseRange.Kvs is [var pair] ? Entry.Of(pair) : null;
            if (conflicts < 2)
                continue;
            // Without a pause, N writers of one key would need N * N transactions.
            var pause = TimeSpan.FromMilliseconds(Random.Shared.Next(1 << Math.Min(conflicts, 8)));
            await Task.Delay(pause, Time, cancellationToken).ConfigureAwait(false);
            old = await GetAsync(key, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Whether any branch of a transaction can change a key.</summary>
    internal static bool IsWrite(TxnRequest request) => request.Success.Concat(request.Failure)
        .Any(static op => op.RequestRange is null && (op.RequestTxn is null || IsWrite(op.RequestTxn)));

    /// <summary>Returns at least one page. All pages are at the revision in the header of the first.</summary>
    internal async IAsyncEnumerable<RangeResponse> ReadPagesAsync(
        Bytes prefix, [EnumeratorCancellation] CancellationToken cancellation)
    {
        var request = new RangeRequest { Limit = PageKeys };
        (request.Key, request.RangeEnd) = prefix.PrefixRange();
        while (true)
        {
            RangeResponse page = await SendAsync(EtcdMethods.Range, request, false, cancellation).ConfigureAwait(false);
            yield return page;
            if (!page.More)
                yield break;
            request.Revision = request.Revision > 0 ? request.Revision : page.Header.Revision;
            request.Key = ByteString.CopyFrom([.. page.Kvs[^1].Key.Span, 0]);
        }
    }

    private async Task<TResponse> SendAsync<TRequest, TResponse>(
        UnaryMethod<TRequest, TResponse> method, TRequest request, bool isWrite, CancellationToken cancellation)
        where TRequest : class, IMessage, new()
        where TResponse : class, IMessage, new()
    {
        try
        {
            return (TResponse)await Cluster.SendAsync(method, request, isWrite, cancellation).ConfigureAwait(false);
        }
        catch (ClientCallException error)
        {
            throw error.ToPublic();
        }
    }
}
