using EtcdNet.Core.Calls;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Protocol.V3electionpb;
using Google.Protobuf;

namespace EtcdNet.Core.Locks;

/// <summary>
/// Serves one Observe call: watches the election leader's key, and moves to the next leader when that key is deleted.
/// </summary>
internal sealed class LeaderObserver(LockQueue queue, IResponseStream<LeaderResponse> responses, CallContext call)
{
    private (ByteString Key, long Revision) _lastSent = (ByteString.Empty, 0);

    /// <summary>Runs until the call is cancelled or an underlying call fails.</summary>
    public async Task RunAsync(ByteString name)
    {
        using var session = new WaiterSession(call, name);
        while (true)
        {
            (ByteString? key, long revision) = await SendCurrentAsync(name).ConfigureAwait(false);
            if (key is null)
                (key, revision) = await SendFirstPutAsync(name, revision).ConfigureAwait(false);
            if (key is not null)
                await FollowAsync(key, revision + 1).ConfigureAwait(false);
        }
    }

    /// <summary>Sends the current leader, if any. Returns only its key, so that the value is not retained.</summary>
    private async ValueTask<(ByteString? Key, long Revision)> SendCurrentAsync(ByteString name)
    {
        RangeResponse first = await queue.FirstAsync(name, call).ConfigureAwait(false);
        if (first.Kvs is not [{ } leader])
            return (null, first.Header.Revision);
        call.Memory.IsPacedByClient = true;
        await SendLeaderAsync(first.Header, leader).ConfigureAwait(false);
        call.Memory.IsPacedByClient = false;
        return (leader.Key, first.Header.Revision);
    }

    /// <summary>
    /// Waits for the first candidate of an empty election and sends it. Returns no key if a compaction cancels the
    /// watch.
    /// </summary>
    private async ValueTask<(ByteString? Key, long Revision)> SendFirstPutAsync(ByteString name, long emptyAt)
    {
        LocalWatch watch = queue.WatchAll(name, emptyAt + 1, call);
        await using (watch.ConfigureAwait(false))
        {
            if (await watch.NextAsync(call.Cancellation).ConfigureAwait(false) is not { } response)
                return (null, emptyAt);
            KeyValue leader = response.Events[0].Kv;
            // Report the revision of this event, because the watch response may also cover later events.
            response.Header.Revision = leader.ModRevision;
            await SendLeaderAsync(response.Header, leader).ConfigureAwait(false);
            return (leader.Key, leader.ModRevision);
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
