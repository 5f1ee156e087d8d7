using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Protocol.V3electionpb;
using EtcdNet.Server.Calls;
using Google.Protobuf;

namespace EtcdNet.Server.Locks;

/// <summary>
/// Serves one Observe call: watches the election leader's key, and moves to the next leader when that key is deleted.
/// </summary>
internal sealed class LeaderObserver(LockQueue queue, IResponseStream<LeaderResponse> responses, CallContext call)
{
    private (ByteString Key, long Revision) _lastSent = (ByteString.Empty, 0);

    /// <summary>Runs until the call is cancelled or an underlying call fails.</summary>
    public async Task RunAsync(ByteString name)
    {
        while (true)
        {
            RangeResponse first = await queue.FirstAsync(name, call).ConfigureAwait(false);
            (ResponseHeader header, KeyValue? leader) = (first.Header, first.Kvs is [{ } found] ? found : null);
            if (leader is null)
            {
                (header, leader) = await FirstPutAsync(name, header).ConfigureAwait(false);
                if (leader is null)
                    continue;
            }
            await SendLeaderAsync(header, leader).ConfigureAwait(false);
            await FollowAsync(leader.Key, header.Revision + 1).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Waits for the first candidate of an empty election. Returns no leader if a compaction cancels the watch.
    /// </summary>
    private async ValueTask<(ResponseHeader Header, KeyValue? Leader)> FirstPutAsync(ByteString name, ResponseHeader empty)
    {
        LocalWatch watch = queue.WatchAll(name, empty.Revision + 1, call);
        await using (watch.ConfigureAwait(false))
        {
            while (await watch.NextAsync(call.Cancellation).ConfigureAwait(false) is { } response)
            {
                foreach (Event change in response.Events)
                {
                    if (change.Type != Event.Types.EventType.Put)
                        continue;
                    // Report the revision of this event, because the watch response may also cover later events.
                    response.Header.Revision = change.Kv.ModRevision;
                    return (response.Header, change.Kv);
                }
            }
            return (empty, null);
        }
    }

    /// <summary>Sends every value of a leader until its key is deleted or a compaction cancels the watch.</summary>
    private async ValueTask FollowAsync(ByteString key, long revision)
    {
        LocalWatch watch = queue.Watch(key, revision, call);
        await using (watch.ConfigureAwait(false))
        {
            while (await watch.NextAsync(call.Cancellation).ConfigureAwait(false) is { } response)
            {
                foreach (Event change in response.Events)
                {
                    if (change.Type == Event.Types.EventType.Delete)
                        return;
                    await SendLeaderAsync(response.Header, change.Kv).ConfigureAwait(false);
                }
            }
        }
    }

    private async ValueTask SendLeaderAsync(ResponseHeader header, KeyValue leader)
    {
        // After a compaction cancels the watch, the leader is looked up again. Skip a value that was already sent.
        if (leader.Key == _lastSent.Key && leader.ModRevision <= _lastSent.Revision)
            return;
        _lastSent = (leader.Key, leader.ModRevision);
        await responses.WriteAsync(new LeaderResponse { Header = header, Kv = leader }, call.Cancellation).ConfigureAwait(false);
    }
}
