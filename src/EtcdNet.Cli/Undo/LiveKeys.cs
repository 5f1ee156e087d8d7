using EtcdNet.Client;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Storage.Progress;
using Google.Protobuf;
using Grpc.Core;

namespace EtcdNet.Cli.Undo;

/// <summary>Reads and writes many keys of a running cluster, and adapts to its limits.</summary>
internal sealed class LiveKeys(ClusterClient client, ProgressMeter progress)
{
    private const int BatchBytes = 512 << 10;
    private const int CachedLeasesMax = 100_000;

    private readonly Dictionary<long, bool> _leases = [];
    private int _batchKeys = 128;

    /// <summary>Receives, instead of the usual report, each key that the cluster rejects, and the reason.</summary>
    public required Action<ByteString, string> OnRejected { get; init; }

    /// <summary>The number of keys that were rejected because of a limit or a permission.</summary>
    public long Rejected { get; private set; }

    /// <summary>Returns the current revision and the cluster ID. It needs only permission to read the prefix.</summary>
    public async Task<ResponseHeader> HeaderAsync(ByteString prefix) =>
        (await RangeAsync(KeyScan.First(prefix, 0)).ConfigureAwait(false)).Header;

    /// <summary>Reads the keys with a prefix at a revision.</summary>
    public IAsyncEnumerable<KeyValue> ScanAsync(ByteString prefix, long revision) =>
        KeyScan.ReadAsync(RangeAsync, prefix, revision, progress);

    /// <summary>Whether a revision is known to have deleted keys with a prefix.</summary>
    public Task<bool> IsDeletionAsync(ByteString prefix, long revision) =>
        KeyScan.IsDeletionAsync(RangeAsync, prefix, revision);

    /// <summary>Reads the current keys that do not have a prefix.</summary>
    public async IAsyncEnumerable<KeyValue> ScanOutsideAsync(ByteString prefix)
    {
        ByteString end = KeyScan.First(prefix, 0).RangeEnd;
        await foreach (var pair in KeyScan.ReadAsync(SkipAsync, ByteString.Empty, 0, progress).ConfigureAwait(false))
        {
            if (!pair.Key.Span.StartsWith(prefix.Span))
                yield return pair;
        }

        Task<RangeResponse> SkipAsync(RangeRequest request) =>
            !request.Key.Span.StartsWith(prefix.Span) ? RangeAsync(request)
            : end.Span is [0] ? Task.FromResult(new RangeResponse())
            : RangeAsync(new RangeRequest(request) { Key = end });
    }

    /// <summary>Whether a lease existed when this client first checked it.</summary>
    public async Task<bool> HasLeaseAsync(long id)
    {
        if (_leases.TryGetValue(id, out bool exists))
            return exists;
        if (_leases.Count == CachedLeasesMax)
            _leases.Clear();
        LeaseTimeToLiveResponse lease = await client.ReadAsync(
            EtcdMethods.LeaseTimeToLive, new LeaseTimeToLiveRequest { ID = id }).ConfigureAwait(false);
        return _leases[id] = lease.TTL >= 0;
    }

    /// <summary>Reads the current state of each key, and reports it together with the wanted state.</summary>
    public Task CompareAsync(IEnumerable<KeyValue> wanted, Func<KeyChange, Task> report) =>
        InBatchesAsync(wanted.Select(static pair => new KeyChange(null, pair)), batch =>
        {
            var request = new TxnRequest();
            request.Success.Add(batch.Select(static each => new RequestOp { RequestRange = new() { Key = each.Key } }));
            return client.ReadAsync(EtcdMethods.Txn, request);
        }, (change, result) => report(change with { Before = result!.ResponseRange.Kvs.FirstOrDefault() }));

    /// <summary>Writes each change unless its key has changed or its lease has ended, and reports which.</summary>
    public Task WriteAsync(IEnumerable<KeyChange> changes, Action<KeyChange, bool> report) =>
        InBatchesAsync(changes, WriteBatchAsync, (change, result) =>
        {
            report(change, result is not null);
            return Task.CompletedTask;
        });

    /// <summary>Returns the bytes that a change adds to a request, roughly.</summary>
    public static int SizeOf(KeyChange change) => (2 * change.Key.Length) + (change.After?.Value.Length ?? 0);

    private static bool Is(ClientCallException error, EtcdError known) =>
        error.Message.Contains(known.Message, StringComparison.Ordinal);

    private async Task<RangeResponse> RangeAsync(RangeRequest request)
    {
        try
        {
            return await client.ReadAsync(EtcdMethods.Range, request).ConfigureAwait(false);
        }
        catch (ClientCallException error) when (Is(error, EtcdError.Compacted))
        {
            throw new IOException($"revision {request.Revision} has been compacted. Use a later revision, or read it "
                + "from a backup with the --source flag of revert or dump");
        }
    }

    private async Task<TxnResponse> WriteBatchAsync(KeyChange[] batch)
    {
        var request = new TxnRequest();
        foreach (KeyChange change in batch)
        {
            request.Compare.Add(new Compare
            {
                Key = change.Key,
                Target = Compare.Types.CompareTarget.Mod,
                ModRevision = change.Before?.ModRevision ?? 0,
            });
            request.Success.Add(change.After is { } pair
                ? new RequestOp { RequestPut = new() { Key = pair.Key, Value = pair.Value, Lease = pair.Lease } }
                : new RequestOp { RequestDeleteRange = new() { Key = change.Key } });
        }
        try
        {
            return await client.WriteAsync(EtcdMethods.Txn, request).ConfigureAwait(false);
        }
        catch (ClientCallException error) when (Is(error, EtcdError.LeaseNotFound))
        {
            return new TxnResponse { Succeeded = false };
        }
    }

    /// <summary>
    /// Sends a transaction per batch. A batch that fails or exceeds a limit is halved until the cause is a single key.
    /// The result of a key is null if its comparison failed.
    /// </summary>
    private async Task InBatchesAsync(
        IEnumerable<KeyChange> changes, Func<KeyChange[], Task<TxnResponse>> send,
        Func<KeyChange, ResponseOp?, Task> report)
    {
        List<KeyChange> pending = [];
        long bytes = 0;
        foreach (KeyChange change in changes)
        {
            if (pending.Count >= _batchKeys || (pending.Count > 0 && bytes + SizeOf(change) > BatchBytes))
            {
                await SendAsync([.. pending]).ConfigureAwait(false);
                (pending, bytes) = ([], 0);
            }
            pending.Add(change);
            bytes += SizeOf(change);
        }
        if (pending.Count > 0)
            await SendAsync([.. pending]).ConfigureAwait(false);

        async Task SendAsync(KeyChange[] batch)
        {
            if (await TrySendAsync(batch, send).ConfigureAwait(false) is not { } response)
                return;
            if (!response.Succeeded && batch.Length > 1)
            {
                await SendAsync(batch[..(batch.Length / 2)]).ConfigureAwait(false);
                await SendAsync(batch[(batch.Length / 2)..]).ConfigureAwait(false);
                return;
            }
            for (int i = 0; i < batch.Length; i++)
            {
                progress.Add(SizeOf(batch[i]));
                await report(batch[i], response.Succeeded ? response.Responses[i] : null).ConfigureAwait(false);
            }
        }
    }

    /// <summary>Returns null if the batch is a single key that the cluster rejects.</summary>
    private async Task<TxnResponse?> TrySendAsync(KeyChange[] batch, Func<KeyChange[], Task<TxnResponse>> send)
    {
        try
        {
            return await send(batch).ConfigureAwait(false);
        }
        catch (ClientCallException error) when (error.StatusCode
            is StatusCode.InvalidArgument or StatusCode.ResourceExhausted or StatusCode.PermissionDenied
            && !CallErrors.IsThrottled(error) && !Is(error, EtcdError.NoSpace))
        {
            if (batch is [var only])
            {
                // Other invalid arguments, such as a wrong password, would fail for every key.
                if (error.StatusCode == StatusCode.InvalidArgument && !Is(error, EtcdError.RequestTooLarge))
                    throw;
                Rejected++;
                OnRejected(only.Key, error.Message);
                return null;
            }
            if (Is(error, EtcdError.TooManyOps))
                _batchKeys = Math.Min(_batchKeys, batch.Length / 2);
            return new TxnResponse { Succeeded = false };
        }
    }
}
