using EtcdNet.Client;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using Google.Protobuf;
using static EtcdNet.Protocol.Etcdserverpb.RangeRequest.Types;

namespace EtcdNet.Cli.Client;

/// <summary>
/// The keys of a lock or an election, as all etcd clients arrange them: each candidate has the key <c>NAME/LEASE</c>,
/// and the oldest key wins. Unlike a call of the Lock service, a candidate keeps its place when a member fails.
/// </summary>
internal sealed class LockQueue(ClusterClient client, ByteString name, Action<string> interrupted)
{
    private static readonly TimeSpan s_retryDelay = TimeSpan.FromSeconds(1);

    private ByteString Start => Append("/");

    private ByteString End => Append("0");

    /// <summary>Returns the key of a candidate.</summary>
    public ByteString KeyOf(long lease) => Append($"/{lease:x}");

    /// <summary>Adds a candidate and waits for its turn. The response has its key, unless that was deleted.</summary>
    public async Task<RangeResponse> AcquireAsync(long lease, ByteString value, CancellationToken cancellation)
    {
        ByteString key = KeyOf(lease);
        var own = new RequestOp { RequestRange = new() { Key = key } };
        var add = new TxnRequest
        {
            Compare = { new Compare { Key = key, Target = Compare.Types.CompareTarget.Create, CreateRevision = 0 } },
            Success = { new RequestOp { RequestPut = new() { Key = key, Value = value, Lease = lease } }, own },
            Failure = { own },
        };
        // The comparison makes this write safe to repeat.
        TxnResponse added = await client.ReadAsync(EtcdMethods.Txn, add, cancellation).ConfigureAwait(false);
        long created = added.Responses[^1].ResponseRange.Kvs[0].CreateRevision;
        var ownAndPrevious = new RangeRequest
        {
            Key = Start,
            RangeEnd = End,
            MaxCreateRevision = created,
            SortTarget = SortTarget.Create,
            SortOrder = SortOrder.Descend,
            Limit = 2,
        };
        while (true)
        {
            var found = await client.ReadAsync(EtcdMethods.Range, ownAndPrevious, cancellation).ConfigureAwait(false);
            if (found.Kvs.FirstOrDefault()?.Key != key)
                return new RangeResponse();
            if (found.Kvs is not [_, var previous])
                return new RangeResponse { Header = found.Header, Kvs = { found.Kvs }, Count = 1 };
            var range = new WatchCreateRequest { Key = previous.Key, StartRevision = found.Header.Revision + 1 };
            await WatchAsync(range, static _ => false, cancellation).ConfigureAwait(false);
        }
    }

    /// <summary>Reads a candidate's key. Returns the current revision, or null if the key has been deleted.</summary>
    public async Task<long?> ConfirmAsync(KeyValue own, CancellationToken cancellation)
    {
        RangeResponse now =
            await client.ReadAsync(EtcdMethods.Range, new() { Key = own.Key }, cancellation).ConfigureAwait(false);
        return now.Kvs.FirstOrDefault()?.CreateRevision == own.CreateRevision ? now.Header.Revision : null;
    }

    /// <summary>Waits until a candidate's key has been deleted.</summary>
    public async Task WaitForLossAsync(KeyValue own, CancellationToken cancellation)
    {
        while (true)
        {
            try
            {
                if (await ConfirmAsync(own, cancellation).ConfigureAwait(false) is not { } revision)
                    return;
                var range = new WatchCreateRequest { Key = own.Key, StartRevision = revision + 1 };
                await WatchAsync(range, static _ => false, cancellation).ConfigureAwait(false);
            }
            catch (ClientCallException)
            {
                // A rejected request, such as a watch beyond a limit, does not show that the lock is lost.
                await Task.Delay(s_retryDelay, cancellation).ConfigureAwait(false);
            }
        }
    }

    /// <summary>Reports the winner and each change of it, until the receiver returns false.</summary>
    public async Task ObserveAsync(Func<RangeResponse, bool> report, CancellationToken cancellation)
    {
        var all = new RangeRequest { Key = Start, RangeEnd = End };
        KeyValue? reported = null;
        for (bool continues = true; continues;)
        {
            RangeResponse found = await client.ReadAsync(EtcdMethods.Range, all, cancellation).ConfigureAwait(false);
            Dictionary<ByteString, KeyValue> candidates = found.Kvs.ToDictionary(static pair => pair.Key);
            Report(found.Header, found.Header.Revision);
            WatchCreateRequest range = new() { Key = Start, RangeEnd = End, StartRevision = found.Header.Revision + 1 };
            await WatchAsync(range, response =>
            {
                foreach (var revision in response.Events.GroupBy(static change => change.Kv.ModRevision))
                {
                    foreach (Event change in revision)
                    {
                        if (change.Type == Event.Types.EventType.Put)
                            candidates[change.Kv.Key] = change.Kv;
                        else
                            candidates.Remove(change.Kv.Key);
                    }
                    Report(response.Header, revision.Key);
                }
                return continues;
            }, cancellation).ConfigureAwait(false);

            void Report(ResponseHeader header, long revision)
            {
                KeyValue? winner = candidates.Values.MinBy(static pair => pair.CreateRevision);
                if (winner is not null && !winner.Equals(reported))
                    continues = report(new() { Header = new(header) { Revision = revision }, Kvs = { winner } });
                reported = winner;
            }
        }
    }

    /// <summary>Passes on events until the receiver returns false, or a compaction requires a new read.</summary>
    private async Task WatchAsync(
        WatchCreateRequest range, Func<WatchResponse, bool> receive, CancellationToken cancellation)
    {
        using var watch = new ResumingWatch(client, range, interrupted);
        while (await watch.NextAsync(cancellation).ConfigureAwait(false) is { CompactRevision: 0 } response)
        {
            if (response.Canceled)
                throw watch.ErrorOf(response);
            if (response.Events.Count > 0 && !receive(response))
                return;
        }
    }

    private ByteString Append(string suffix) =>
        UnsafeByteOperations.UnsafeWrap((byte[])[.. name.Span, .. ByteString.CopyFromUtf8(suffix).Span]);
}
