using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Runtime;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.V2;
using Serilog;

namespace EtcdNet.Core.V2;

/// <summary>
/// Expires v2 keys. When a key is due, the leader proposes a SYNC request with its current time, so that all members
/// delete the same keys at the same point in the log. It runs on every member, with or without <c>--enable-v2</c>.
/// </summary>
internal sealed class V2Expirer(
    V2State state, IConsensusStatus status, IProposer proposer, TimeProvider time, ILogger log)
{
    // etcd checks at the same interval.
    private static readonly TimeSpan s_interval = TimeSpan.FromMilliseconds(500);

    /// <summary>Runs until cancelled. It sets no timer until the v2 store is used.</summary>
    public async Task RunAsync(CancellationToken cancellation)
    {
        var used = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        state.FirstUsed += () => used.TrySetResult();
        if (!state.IsUsed)
            await used.Task.WaitAsync(cancellation).ConfigureAwait(false);
        bool wasKnown = true;
        while (true)
        {
            bool isKnown = state.IsKnown;
            if (wasKnown && !isKnown)
                log.ForContext<V2Expirer>().Error(
                    "{Reason:l}; until then its backups and exports have no v2 data",
                    V2Readiness.Incomplete(status.Current.MemberId).Message);
            wasKnown = isKnown;
            await Task.Delay(s_interval, time, cancellation).ConfigureAwait(false);
            long now = WallClock.Now(time).UnixNanoseconds();
            ConsensusStatus current = status.Current;
            // The time is negative if a TTL overflowed. That key is due, and hides the expiration of all others.
            if (current.IsLeader && state.Store.NextExpiration is not 0 and var next && next <= now)
                await TrySyncAsync(now, current.Term, cancellation).ConfigureAwait(false);
        }
    }

    private async Task TrySyncAsync(long now, ulong term, CancellationToken cancellation)
    {
        try
        {
            var request = new InternalRaftRequest { V2 = new Request { Method = "SYNC", Time = now } };
            await proposer.ProposeAsLeaderAsync(request, term, cancellation).ConfigureAwait(false);
        }
        catch (EtcdException) when (!cancellation.IsCancellationRequested)
        {
            // The SYNC proposal failed. The next expiry check, on this member or the next leader, tries again.
        }
    }
}
