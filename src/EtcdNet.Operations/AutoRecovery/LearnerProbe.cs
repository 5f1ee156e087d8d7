using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Operations.AutoRecovery;

/// <summary>Checks the progress of a learner that does not report its applied index.</summary>
internal static class LearnerProbe
{
    /// <summary>Returns whether an etcd learner has applied its committed entries.</summary>
    public static async Task<bool> HasCaughtUpAsync(IPeerClient client, ulong learner, CancellationToken cancellation)
    {
        try
        {
            // Any etcd member waits until it has applied its commit index before it looks up a lease, and times out
            // after a second. Unlike a hash request, this does not read the store. No lease has the ID 0.
            _ = await client.LeaseTimeToLiveAsync(learner, new LeaseTimeToLiveRequest(), cancellation)
                .ConfigureAwait(false);
            return true;
        }
        catch (EtcdException)
        {
            // EtcdNet serves that request only as the leader, so its learners are confirmed by their reports alone.
            return false;
        }
    }
}
