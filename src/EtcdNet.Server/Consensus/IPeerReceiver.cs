using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Raft;
using EtcdNet.Server.Snapshots;
using Member = EtcdNet.StateMachine.Cluster.Member;

namespace EtcdNet.Server.Consensus;

/// <summary>
/// The member behind a transport: what it is handed, and what other members ask it outside of Raft, above all followers that pass on what
/// only the leader can do. Called from many threads at once; except for <see cref="ReceiveSnapshot"/> nothing here may block.
/// </summary>
public interface IPeerReceiver
{
    /// <summary>This cluster: who names another one is not answered.</summary>
    ulong ClusterId { get; }

    /// <summary>True while the cluster is being downgraded.</summary>
    bool IsDowngradeEnabled { get; }

    /// <summary>True while clients have to be users.</summary>
    bool IsAuthEnabled { get; }

    /// <summary>A message that <paramref name="peer"/> sent. Its addresses are to be checked here.</summary>
    /// <param name="peer">The sender.</param>
    /// <param name="message">What it says.</param>
    /// <param name="post">Runs work when the messages that have come together are received, and soon in any case; null: nobody knows which those are.</param>
    ReceiveResult Receive(ulong peer, Message message, Action<IThreadPoolWorkItem>? post = null);

    /// <summary>A snapshot and the state that it announces. Blocks on the stream; called on a thread of its own.</summary>
    /// <exception cref="IOException">The stream broke.</exception>
    /// <exception cref="InvalidDataException">It does not hold what it should.</exception>
    ReceiveResult ReceiveSnapshot(ulong peer, Message message, Stream state);

    /// <summary>The state as it is applied now, for a member that has lost its own; null while there is none.</summary>
    ValueTask<IOutgoingSnapshot?> CaptureAsync(CancellationToken cancellation);

    /// <summary>A message to that member was dropped or could not be delivered.</summary>
    void ReportUnreachable(ulong peer);

    /// <summary>What became of a snapshot; comes once for each.</summary>
    void ReportSnapshot(ulong peer, bool ok);

    /// <summary>
    /// That member closed a connection and takes no new one: its process is gone. If it was the leader there is no need to wait
    /// for the election timeout. May come more than once, and does not come while only the network is silent.
    /// </summary>
    void ReportGone(ulong peer);

    /// <summary>True for a former member.</summary>
    bool IsRemoved(ulong member);

    /// <summary>Another member says that this one was removed from the cluster. It should stop. May come more than once.</summary>
    void RemovedFromCluster();

    /// <summary>
    /// The hash of the keys as this member has them at a revision (0: now), without asking whether it is up to date; 0 when a record is
    /// damaged, which no healthy member has. One is computed at a time.
    /// </summary>
    /// <exception cref="StateMachine.Errors.EtcdException">Compacted, FutureRev.</exception>
    ValueTask<HashKVResponse> HashKvAsync(long revision, CancellationToken cancellation);

    /// <summary>Renews a lease by this member's clock.</summary>
    /// <returns>The full TTL in seconds; 0 when there is no such lease.</returns>
    /// <exception cref="StateMachine.Errors.EtcdException">This member does not lead, or is not up to date in time.</exception>
    ValueTask<long> RenewLeaseAsync(long id, CancellationToken cancellation);

    /// <summary>The time that a lease still has by this member's clock; null when there is no such lease.</summary>
    /// <exception cref="StateMachine.Errors.EtcdException">This member does not lead, or is not up to date in time.</exception>
    ValueTask<LeaseTimeToLiveResponse?> LeaseTimeToLiveAsync(LeaseTimeToLiveRequest request, CancellationToken cancellation);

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
