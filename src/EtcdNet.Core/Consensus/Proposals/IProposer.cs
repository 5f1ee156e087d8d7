using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;

namespace EtcdNet.Core.Consensus.Proposals;

/// <summary>Appends a request to the replicated log and waits until this member has applied it.</summary>
public interface IProposer
{
    /// <summary>
    /// Fills in the header of <paramref name="request"/>, proposes it, and returns the state machine's response.
    /// </summary>
    /// <exception cref="StateMachine.Errors.EtcdException">
    /// The state machine rejected the request, it is too large, there are too many requests, there is no leader, or it
    /// timed out. After a timeout or cancellation the request may still take effect.
    /// </exception>
    ValueTask<IMessage> ProposeAsync(InternalRaftRequest request, CancellationToken cancellation);

    /// <summary>
    /// Proposes a request that is valid only while this member leads in the given term. It is never forwarded, because
    /// the leader may change while this member is stalled between its decision and the proposal.
    /// </summary>
    /// <exception cref="StateMachine.Errors.EtcdException">NotLeader, or any error of a normal proposal.</exception>
    ValueTask<IMessage> ProposeAsLeaderAsync(InternalRaftRequest request, ulong term, CancellationToken cancellation);

    /// <summary>The maximum serialized size of a request, including its header (<c>--max-request-bytes</c>).</summary>
    int RequestBytesMax { get; }

    /// <summary>
    /// Proposes a request for a client, and waits no longer than its deadline. The client is notified of the apply
    /// timing before it gets the response.
    /// </summary>
    /// <exception cref="StateMachine.Errors.EtcdException">
    /// DeadlineExceeded, or any error of a normal proposal.
    /// </exception>
    ValueTask<IMessage> ProposeAsync(
        InternalRaftRequest request, IProposalClient client, CancellationToken cancellation);
}

/// <summary>The client that waits for a write.</summary>
public interface IProposalClient
{
    /// <summary>
    /// Cancelled when the client's deadline passes, but not when it disconnects. It must not outlive the call, because
    /// the proposer does not unregister from it.
    /// </summary>
    CancellationToken Expiry { get; }

    /// <summary>
    /// Whether the proposing thread may run the Raft loop inline, because it holds no lock and owns no stage.
    /// </summary>
    bool MayRunRaftLoop { get; }

    /// <summary>Records the timing of the apply. It is called by the apply stage and must do nothing else.</summary>
    /// <param name="startedAt">The start time, in <see cref="System.Diagnostics.Stopwatch"/> ticks.</param>
    /// <param name="took">The duration.</param>
    void Applied(long startedAt, TimeSpan took);
}

/// <summary>Makes a read linearizable (Raft thesis §6.4).</summary>
public interface IReadIndexGate
{
    /// <summary>
    /// Completes when the local state contains every write that was acknowledged anywhere before the call.
    /// </summary>
    /// <exception cref="StateMachine.Errors.EtcdException">No leader, leader changed, or timed out.</exception>
    ValueTask WaitAsync(CancellationToken cancellation);
}

/// <summary>A consistent copy of this member's view of the consensus state, usable on any thread.</summary>
/// <param name="MemberId">This member.</param>
/// <param name="ClusterId">Its cluster.</param>
/// <param name="Leader">Leader of <paramref name="Term"/> as known here, 0 for none.</param>
/// <param name="Term">Current term.</param>
/// <param name="CommitIndex">Highest committed index known here.</param>
/// <param name="AppliedIndex">Highest index applied here.</param>
/// <param name="IsLearner">This member does not vote.</param>
public readonly record struct ConsensusStatus(
    ulong MemberId, ulong ClusterId, ulong Leader, ulong Term, ulong CommitIndex, ulong AppliedIndex, bool IsLearner)
{
    /// <summary>
    /// Cancelled when the next leader is known, which may be the same member in a later term. Requests to the old
    /// leader may never complete, because a stalled process keeps its connections open.
    /// </summary>
    public CancellationToken Replaced { get; init; }

    /// <summary>True when this member leads.</summary>
    public bool IsLeader => Leader == MemberId && MemberId != 0;
}

/// <summary>Source of <see cref="ConsensusStatus"/>.</summary>
public interface IConsensusStatus
{
    /// <summary>The current status.</summary>
    ConsensusStatus Current { get; }

    /// <summary>The ID of the known leader, or 0 if there is none.</summary>
    ulong Leader => Current.Leader;

    /// <summary>Whether this member is a non-voting learner.</summary>
    bool IsLearner => Current.IsLearner;

    /// <summary>Whether another member was a replica when this one last heard from it as the leader.</summary>
    bool IsReplica(ulong member) => false;
}
