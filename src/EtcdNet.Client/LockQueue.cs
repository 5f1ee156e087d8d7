using System.Runtime.CompilerServices;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using Google.Protobuf;
using Grpc.Core;
using static EtcdNet.Protocol.Etcdserverpb.RangeRequest.Types;

namespace EtcdNet.Client;

/// <summary>
/// The keys of a lock or an election, as all etcd clients arrange them: each candidate has the key <c>NAME/LEASE</c>,
/// and the oldest key wins. Unlike a call of the Lock service, a candidate keeps its place when a member fails.
/// </summary>
internal sealed class LockQueue(ClusterClient client, ByteString name, Action<string> interrupted)
{
    private static readonly TimeSpan s_retryDelay = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_rejoinDelay = TimeSpan.FromMilliseconds(200);
    private static readonly Comparer<KeyValue> s_byAge = Comparer<KeyValue>.Create(static (a, b) =>
        (a.CreateRevision, (Bytes)a.Key).CompareTo((b.CreateRevision, b.Key)));

    /// <summary>Whether a write of <see cref="JoinAsync"/> had no outcome, so a member can still apply it.</summary>
    public bool MayJoinLate { get; set; }

    private ByteString Start => Append("/");

    private ByteString End => Append("0");

    /// <summary>Returns a transaction that runs an operation only if a key has not been deleted.</summary>
    public static TxnRequest IfExists(KeyValue own, RequestOp operation) =>
        new() { Compare = { IsCreatedAt(own.Key, own.CreateRevision) }, Success = { operation } };

    /// <summary>Returns the key of a candidate.</summary>
    public ByteString KeyOf(long lease) => Append($"/{lease:x}");

    /// <summary>Adds a candidate, and returns its key.</summary>
    public async Task<KeyValue> JoinAsync(long lease, ByteString value, CancellationToken cancellation)
    {
        ByteString key = KeyOf(lease);
        var put = new RequestOp { RequestPut = new() { Key = key, Value = value, Lease = lease } };
        var get = new RequestOp { RequestRange = new() { Key = key } };
        // The comparison makes this write safe to repeat.
        var add = new TxnRequest { Compare = { IsCreatedAt(key, 0) }, Success = { put, get }, Failure = { get } };
        TxnResponse? added = null;
        while (added is null)
        {
            try
            {
                added = await client.WriteAsync(EtcdMethods.Txn, add, cancellation).ConfigureAwait(false);
            }
            catch (ClientCallException error)
            {
                MayJoinLate |= error.IsOutcomeUnknown;
                if (!error.IsTransient && !(error.IsOutcomeUnknown && CallErrors.IsUnavailable(error.Cause!)))
                    throw;
                await Task.Delay(s_rejoinDelay, client.Options.Time, cancellation).ConfigureAwait(false);
            }
        }
        KeyValue own = added.Responses[^1].ResponseRange.Kvs[0];
        // The late write of an earlier campaign has created the key.
        if (own.Value != value)
            await PersistAsync(EtcdMethods.Txn, IfExists(own, put), cancellation).ConfigureAwait(false);
        return own;
    }

    /// <summary>Waits for a candidate's turn. The response has its key, unless that was deleted.</summary>
    public async Task<RangeResponse> WaitForTurnAsync(KeyValue own, CancellationToken cancellation)
    {
        var ownAndPrevious = new RangeRequest
        {
            Key = Start,
            RangeEnd = End,
            MaxCreateRevision = own.CreateRevision,
            SortTarget = SortTarget.Create,
            SortOrder = SortOrder.Descend,
            Limit = 2,
        };
        while (true)
        {
            var found = await PersistAsync(EtcdMethods.Range, ownAndPrevious, cancellation).ConfigureAwait(false);
            if (found.Kvs.FirstOrDefault()?.Key != own.Key)
                return new RangeResponse();
            if (found.Kvs is not [_, var previous])
                return new RangeResponse { Header = found.Header, Kvs = { found.Kvs }, Count = 1 };
            await WaitForChangeAsync(previous.Key, found.Header, cancellation).ConfigureAwait(false);
        }
    }

    /// <summary>Returns whether a candidate's key still exists.</summary>
    public async Task<bool> ConfirmAsync(KeyValue own, CancellationToken cancellation) =>
        (await client.ReadAsync(EtcdMethods.Range, new() { Key = own.Key }, cancellation).ConfigureAwait(false))
        .Kvs.FirstOrDefault()?.CreateRevision == own.CreateRevision;

    /// <summary>Waits until a candidate's key has been deleted.</summary>
    public Task WaitForLossAsync(KeyValue own, CancellationToken cancellation) =>
        FollowKeyAsync(own.Key, found => Task.FromResult(found?.CreateRevision == own.CreateRevision), cancellation);

    /// <summary>Passes on a key or null, now and after changes, until the receiver returns false.</summary>
    public async Task FollowKeyAsync(
        ByteString key, Func<KeyValue?, Task<bool>> receive, CancellationToken cancellation)
    {
        while (true)
        {
            try
            {
                RangeResponse now =
                    await PersistAsync(EtcdMethods.Range, new() { Key = key }, cancellation).ConfigureAwait(false);
                if (!await receive(now.Kvs.FirstOrDefault()).ConfigureAwait(false))
                    return;
                await WaitForChangeAsync(key, now.Header, cancellation).ConfigureAwait(false);
            }
            catch (ClientCallException)
            {
                // A rejected request, such as a watch beyond a limit, does not show that the lock is lost.
                await Task.Delay(s_retryDelay, client.Options.Time, cancellation).ConfigureAwait(false);
            }
        }
    }

    /// <summary>Deletes a candidate's key, however long that takes. A late attempt cannot delete a later key.</summary>
    public async Task RemoveAsync(KeyValue own, CancellationToken cancellation)
    {
        TxnRequest remove = IfExists(own, new() { RequestDeleteRange = new() { Key = own.Key } });
        for (bool isFirst = true; ; isFirst = false)
        {
            try
            {
                cancellation.ThrowIfCancellationRequested();
                await PersistAsync(EtcdMethods.Txn, remove, cancellation).ConfigureAwait(false);
                return;
            }
            catch (ClientCallException error)
            {
                if (isFirst)
                    interrupted($"cannot release {own.Key.ToStringUtf8()} yet: {error.Message}");
                await Task.Delay(s_retryDelay, client.Options.Time, cancellation).ConfigureAwait(false);
            }
        }
    }

    /// <summary>Returns the winner and each change of it.</summary>
    public async IAsyncEnumerable<RangeResponse> ObserveAsync([EnumeratorCancellation] CancellationToken cancellation)
    {
        var all = new RangeRequest { Key = Start, RangeEnd = End };
        KeyValue? reported = null;
        RangeResponse found = await client.ReadAsync(EtcdMethods.Range, all, cancellation).ConfigureAwait(false);
        for (; ; found = await PersistAsync(EtcdMethods.Range, all, cancellation).ConfigureAwait(false))
        {
            Dictionary<ByteString, KeyValue> candidates = found.Kvs.ToDictionary(static pair => pair.Key);
            var byAge = new SortedSet<KeyValue>(found.Kvs, s_byAge);
            if (Report(found.Header, found.Header.Revision) is { } first)
                yield return first;
            using ResumingWatch watch =
                Watch(Start, End, found.Header, found.Kvs.MaxBy(static pair => pair.ModRevision), cancellation);
            while (await NextAsync(watch).ConfigureAwait(false) is { } response)
            {
                foreach (var revision in response.Events.GroupBy(static change => change.Kv.ModRevision))
                {
                    foreach (Event change in revision)
                    {
                        if (candidates.Remove(change.Kv.Key, out KeyValue? replaced))
                            byAge.Remove(replaced);
                        if (change.Type == Event.Types.EventType.Put)
                            byAge.Add(candidates[change.Kv.Key] = change.Kv);
                    }
                    if (Report(response.Header, revision.Key) is { } next)
                        yield return next;
                }
            }

            RangeResponse? Report(ResponseHeader header, long revision)
            {
                (KeyValue? previous, reported) = (reported, byAge.Min);
                return reported is null || reported.Equals(previous)
                    ? null
                    : new() { Header = new(header) { Revision = revision }, Kvs = { reported } };
            }
        }
    }

    private static Compare IsCreatedAt(ByteString key, long revision) =>
        new() { Key = key, Target = Compare.Types.CompareTarget.Create, CreateRevision = revision };

    /// <summary>Returns the next response, or null if a compaction requires a new read.</summary>
    private static async Task<WatchResponse?> NextAsync(ResumingWatch watch) =>
        await watch.NextAsync().ConfigureAwait(false) is not { CompactRevision: 0 } response ? null
        : response.Canceled ? throw watch.ErrorOf(response) : response;

    /// <summary>Waits until a key may have changed since a read, which includes any interruption.</summary>
    private async Task WaitForChangeAsync(ByteString key, ResponseHeader read, CancellationToken cancellation)
    {
        using ResumingWatch watch = Watch(key, ByteString.Empty, read, null, cancellation);
        WatchResponse? response = await NextAsync(watch).ConfigureAwait(false);
        while (response is not null && await NextAsync(watch).ConfigureAwait(false) is { Created: false, Events: [] })
        {
            // This is a progress notification.
        }
    }

    private ResumingWatch Watch(
        ByteString key, ByteString end, ResponseHeader read, KeyValue? newest, CancellationToken cancellation) =>
        new(client, new() { Key = key, RangeEnd = end, StartRevision = read.Revision + 1 }, interrupted, cancellation)
        {
            History = client.Options.ChecksMembers ? new(read, newest) : null,
            HasStarted = true,
        };

    /// <summary>Makes a call that is safe to repeat, and waits for members indefinitely.</summary>
    private Task<TResponse> PersistAsync<TRequest, TResponse>(
        UnaryMethod<TRequest, TResponse> method, TRequest request, CancellationToken cancellation)
        where TRequest : class, IMessage, new()
        where TResponse : class, IMessage, new() =>
        client.RunAsync(member => member.CallAsync(method, request, cancellation), TimeSpan.MaxValue, cancellation);

    private ByteString Append(string suffix) =>
        UnsafeByteOperations.UnsafeWrap((byte[])[.. name.Span, .. ByteString.CopyFromUtf8(suffix).Span]);
}
