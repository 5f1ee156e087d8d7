using EtcdNet.Core.Consensus.Entries;
using EtcdNet.Core.Consensus.Snapshots;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Raft;
using EtcdNet.StateMachine;
using Member = EtcdNet.StateMachine.Cluster.Member;

namespace EtcdNet.Core.Consensus.Peers;

/// <summary>
/// The local member as seen by the peer transport. It receives Raft messages and non-Raft requests, mainly those that
/// followers forward to the leader. It is called concurrently, and only <see cref="ReceiveSnapshot"/> may block.
/// </summary>
public interface IPeerReceiver
{
    /// <summary>The local cluster's ID. Requests for another cluster are rejected.</summary>
    ulong ClusterId { get; }

    /// <summary>True while the cluster is being downgraded.</summary>
    bool IsDowngradeEnabled { get; }

    /// <summary>True while authentication is enabled.</summary>
    bool IsAuthEnabled { get; }

    /// <summary>Cancelled when the local state has diverged. Transfers of that state must then stop.</summary>
    CancellationToken Diverged { get; }

    /// <summary>Validates the sender and recipient of a Raft message, and queues it.</summary>
    /// <param name="peer">The sender.</param>
    /// <param name="message">The message.</param>
    /// <param name="post">
    /// Schedules work to run soon, after the current batch of messages; null if batches are unknown.
    /// </param>
    ReceiveResult Receive(ulong peer, Message message, Action<IThreadPoolWorkItem>? post = null);

    /// <summary>
    /// Receives a snapshot message and its state. Blocks on the stream, so call it on a dedicated thread.
    /// </summary>
    /// <exception cref="IOException">Reading the stream failed.</exception>
    /// <exception cref="InvalidDataException">The stream does not contain the announced state.</exception>
    ReceiveResult ReceiveSnapshot(ulong peer, Message message, Stream state);

    /// <summary>
    /// Captures the applied state for a peer that has lost its own. Returns null if no state is available.
    /// </summary>
    ValueTask<IOutgoingSnapshot?> CaptureAsync(CancellationToken cancellation);

    /// <summary>
    /// Returns a token that ends the transfer of a captured state. A learner's download must not keep this member from
    /// freeing space, and is repeated.
    /// </summary>
    CancellationToken RevocationFor(ulong peer) => CancellationToken.None;

    /// <summary>Reports that a message to a peer was dropped or could not be delivered.</summary>
    void ReportUnreachable(ulong peer);

    /// <summary>Reports the outcome of sending a snapshot. Called once per snapshot.</summary>
    void ReportSnapshot(ulong peer, bool ok);

    /// <summary>
    /// Reports that a peer's process has exited: it closed a connection and refuses new ones. If it was the leader, an
    /// election can start before the timeout. This may be called repeatedly, but not for a silent network failure.
    /// </summary>
    void ReportGone(ulong peer);

    /// <summary>Returns whether a member has been removed from the cluster.</summary>
    bool IsRemoved(ulong member);

    /// <summary>
    /// Reports that, according to a peer, this member was removed and should stop. May be called repeatedly.
    /// </summary>
    void RemovedFromCluster();

    /// <summary>
    /// Hashes the local keys at a revision (0 for the current one), without a linearizable read. The hash is 0 if a
    /// record is corrupted; a healthy member never returns 0. Hashes are computed one at a time.
    /// </summary>
    /// <exception cref="StateMachine.Errors.EtcdException">Compacted, FutureRev.</exception>
    ValueTask<HashKVResponse> HashKvAsync(long revision, CancellationToken cancellation);

    /// <summary>Returns the summaries of the recent local states, newest first.</summary>
    /// <exception cref="StateMachine.Errors.EtcdException">Stopped.</exception>
    Task<StateSummary[]> SummarizeAsync(CancellationToken cancellation);

    /// <summary>Renews a lease using this member's clock.</summary>
    /// <returns>The full TTL in seconds, or 0 if the lease does not exist.</returns>
    /// <exception cref="StateMachine.Errors.EtcdException">
    /// This member is not the leader, or did not catch up in time.
    /// </exception>
    ValueTask<long> RenewLeaseAsync(long id, CancellationToken cancellation);

    /// <summary>Like <see cref="RenewLeaseAsync"/>, but returns -1 for each lease that would have to wait.</summary>
    ValueTask<long[]> RenewLeasesAsync(long[] ids, CancellationToken cancellation);

    /// <summary>Returns a lease's remaining TTL by this member's clock, or null if the lease does not exist.</summary>
    /// <exception cref="StateMachine.Errors.EtcdException">
    /// This member is not the leader, or did not catch up in time.
    /// </exception>
    ValueTask<LeaseTimeToLiveResponse?> LeaseTimeToLiveAsync(LeaseTimeToLiveRequest request, CancellationToken cancellation);

    /// <summary>Like <see cref="LeaseTimeToLiveAsync"/>, for several leases and without their keys.</summary>
    ValueTask<LeaseTimeToLiveResponse?[]> LeaseTimesToLiveAsync(long[] ids, CancellationToken cancellation);

    /// <summary>Makes a learner a voter, writes an audit line, and returns the members.</summary>
    /// <param name="id">The learner.</param>
    /// <param name="user">Needs the root role while authentication is on. Its name is trusted as given.</param>
    /// <param name="remote">The follower's address, for the audit line.</param>
    /// <param name="cancellation">Signals that the follower has disconnected.</param>
    /// <exception cref="StateMachine.Errors.EtcdException">
    /// An authorization error, NotLeader, MemberNotFound, MemberNotLearner, LearnerNotReady, or a timeout.
    /// </exception>
    ValueTask<IReadOnlyList<Member>> PromoteAsync(
        ulong id, ForwardedUser user, string remote, CancellationToken cancellation);
}
