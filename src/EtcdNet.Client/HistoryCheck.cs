using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using Grpc.Core;

namespace EtcdNet.Client;

/// <summary>
/// Detects that a watch is about to continue in another history, as after a restore. A member does not notice that: it
/// waits for a revision that is now in the future, or continues from one that has been used again. A restore can keep
/// the cluster ID, and the revision can have caught up, so the last put and deletion are also looked up.
/// </summary>
/// <param name="seen">The header of the read that the watch continues, or only a revision that has existed.</param>
/// <param name="lastPut">The newest key of that read, if any.</param>
/// <param name="count">The number of keys in the range, if the reader keeps them. It makes the check exact.</param>
internal sealed class HistoryCheck(ResponseHeader seen, KeyValue? lastPut = null, Func<int>? count = null)
{
    private ulong _clusterId = seen.ClusterId;
    private long _revision = seen.Revision;
    private KeyValue? _lastDeletion;

    /// <summary>Records a response of a watcher that has passed the check.</summary>
    public void Note(WatchResponse response)
    {
        _clusterId = response.Created ? response.Header.ClusterId : _clusterId;
        Note(response.Header?.Revision ?? 0);
        for (int i = 0; i < response.Events.Count; i++)
        {
            if (response.Events[i].Type == Event.Types.EventType.Put)
                lastPut = response.Events[i].Kv;
            else
                _lastDeletion = response.Events[i].Kv;
        }
    }

    /// <summary>Records a revision that has existed.</summary>
    public void Note(long revision) => _revision = Math.Max(_revision, revision);

    /// <summary>Returns whether the cluster still has all that was seen.</summary>
    /// <param name="created">The header with which a member has created the watcher.</param>
    /// <param name="watched">The range and the start revision of the watcher.</param>
    /// <param name="read">Makes a linearizable read.</param>
    public async Task<bool> PassesAsync(
        ResponseHeader created, WatchCreateRequest watched, Func<RangeRequest, Task<RangeResponse>> read)
    {
        // A proxy can omit the cluster ID.
        if (_clusterId != 0 && created.ClusterId != 0 && created.ClusterId != _clusterId)
            return false;
        // The member may only be behind the others.
        var current = new RangeRequest { Key = watched.Key, CountOnly = true };
        if (created.Revision < _revision && (await read(current).ConfigureAwait(false)).Header.Revision < _revision)
            return false;
        var newer = new RangeRequest
        {
            Key = watched.Key,
            RangeEnd = watched.RangeEnd,
            Revision = watched.StartRevision - 1,
            MinModRevision = (lastPut?.ModRevision ?? 0) + 1,
            KeysOnly = true,
            Limit = 1,
        };
        return await HoldsAsync(At(lastPut), then => then.Kvs is [var put] && put.Equals(lastPut)).ConfigureAwait(false)
            && await HoldsAsync(At(_lastDeletion), static then => then.Kvs is []).ConfigureAwait(false)
            // The count of a response ignores the filter.
            && await HoldsAsync(count is null ? null : newer, then => then.Kvs is [] && then.Count == count!())
                .ConfigureAwait(false);

        static RangeRequest? At(KeyValue? change) =>
            change is null ? null : new() { Key = change.Key, Revision = change.ModRevision };

        async Task<bool> HoldsAsync(RangeRequest? request, Func<RangeResponse, bool> isExpected)
        {
            try
            {
                return request is null || isExpected(await read(request).ConfigureAwait(false));
            }
            catch (ClientCallException error) when (error.StatusCode == StatusCode.OutOfRange)
            {
                // The member cancels the watcher if a compaction concerns it.
                return error.Cause?.Status.Detail == CallErrors.Compacted;
            }
        }
    }
}
