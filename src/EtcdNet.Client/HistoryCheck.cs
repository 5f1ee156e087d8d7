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
internal sealed class HistoryCheck(ResponseHeader seen, KeyValue? lastPut = null)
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
    /// <param name="watched">The range of the watcher.</param>
    /// <param name="read">Makes a linearizable read.</param>
    public async Task<bool> PassesAsync(
        ResponseHeader created, WatchCreateRequest watched, Func<RangeRequest, Task<RangeResponse>> read)
    {
        if (_clusterId != 0 && created.ClusterId != _clusterId)
            return false;
        // The member may only be behind the others.
        var current = new RangeRequest { Key = watched.Key, CountOnly = true };
        if (created.Revision < _revision && (await read(current).ConfigureAwait(false)).Header.Revision < _revision)
            return false;
        return await HasAsync(lastPut, lastPut).ConfigureAwait(false)
            && await HasAsync(_lastDeletion, null).ConfigureAwait(false);

        async Task<bool> HasAsync(KeyValue? change, KeyValue? result)
        {
            if (change is null)
                return true;
            try
            {
                var then = new RangeRequest { Key = change.Key, Revision = change.ModRevision };
                return Equals(result, (await read(then).ConfigureAwait(false)).Kvs.FirstOrDefault());
            }
            catch (ClientCallException error) when (error.StatusCode == StatusCode.OutOfRange)
            {
                // The member cancels the watcher if a compaction concerns it.
                return error.Cause?.Status.Detail == CallErrors.Compacted;
            }
        }
    }
}
