using EtcdNet.Core.Consensus.Loop;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Raft;

namespace EtcdNet.Core.Consensus;

/// <summary>
/// The consensus state that any thread may read without a lock. The Raft loop and the applier each write their own
/// fields. <see cref="Current"/> reads the applied index before the commit index, so applied ≤ commit holds in every
/// copy.
/// </summary>
internal sealed class ConsensusState(ulong memberId, ulong clusterId) : IConsensusStatus
{
    private volatile Leadership _leadership = new(0, 0, 0, 0, new CancellationTokenSource());
    private ulong _commit;
    private ulong _sharedCommit;
    private ulong _applied;
    private volatile ConfState _configuration = new();
    private volatile ConfState _appliedConfiguration = new();
    private ulong _appliedTerm;
    private ulong _reported;
    private volatile ulong[] _replicas = [];

    public ulong MemberId => memberId;

    public ulong ClusterId => clusterId;

    public MemberRole Role { get; init; }

    /// <summary>Whether this member has the replica role and does not vote.</summary>
    public bool ActsAsReplica => Role == MemberRole.Replica && !_configuration.Voters.Contains(memberId);

    /// <summary>The learners that were replicas when this member last heard from them as the leader.</summary>
    public IEnumerable<ulong> Replicas => _replicas.Where(IsReplica);

    public Divergence Divergence { get; } = new();

    public ulong Term => _leadership.Term;

    public ulong Leader => _leadership.Leader;

    /// <summary>An object that is replaced whenever the term changes, or a leader is lost or found.</summary>
    public object LeaderEpoch => _leadership;

    public ulong CommitIndex => Volatile.Read(ref _commit);

    public ulong AppliedIndex => Volatile.Read(ref _applied);

    public bool IsLeader => Leader == memberId;

    public bool IsLearner => _configuration.Learners is { Count: > 0 } learners && learners.Contains(memberId);

    /// <summary>Whether this member has been a voter since it was opened.</summary>
    public bool WasVoter { get; private set; }

    /// <summary>The Raft loop's configuration, which Raft uses for its decisions.</summary>
    public ConfState Configuration => _configuration;

    /// <summary>
    /// The Raft configuration that the applier applied last. It is published before the member list changes, so it is
    /// never older than that list.
    /// </summary>
    public ConfState AppliedConfiguration => _appliedConfiguration;

    /// <summary>Whether this member is the only voter.</summary>
    public bool IsOnlyVoter =>
        _configuration is { Voters.Count: 1, VotersOutgoing.Count: 0 } configuration && configuration.Voters[0] == memberId;

    /// <summary>Whether this member is the leader and only voter, and has applied an entry of its own term.</summary>
    public bool IsSoleLeader => IsLeader && IsOnlyVoter && Volatile.Read(ref _appliedTerm) == Term;

    /// <summary>
    /// Whether local reads are linearizable without a confirmation. A peer, such as a voter that was just removed, can
    /// acknowledge any write whose commit it has heard of, so the sole leader must have applied those. A second voter
    /// needs this member's vote to become leader, and the loop publishes the new term before sending that vote. A third
    /// voter cannot be added until the configuration with the second is published here.
    /// </summary>
    public bool CanReadLocally => IsSoleLeader && Volatile.Read(ref _sharedCommit) <= AppliedIndex;

    public ConsensusStatus Current
    {
        get
        {
            ulong applied = AppliedIndex;
            Leadership leadership = _leadership;
            return new ConsensusStatus(
                memberId, clusterId, leadership.Leader, leadership.Term, Math.Max(CommitIndex, applied), applied, IsLearner)
            {
                Replaced = leadership.Replaced.Token,
            };
        }
    }

    /// <inheritdoc/>
    public bool IsReplica(ulong member) =>
        Array.IndexOf(_replicas, member) >= 0 && _configuration.Learners.Contains(member);

    /// <summary>Records whether a follower says that it is a replica. Raft loop only.</summary>
    public void PublishRole(ulong follower, bool isReplica)
    {
        if (isReplica != Array.IndexOf(_replicas, follower) >= 0)
            _replicas = isReplica ? [.. Replicas, follower] : [.. Replicas.Where(id => id != follower)];
    }

    /// <summary>
    /// Publishes the term, leader and commit index, and returns the leader change, if any. Raft loop only.
    /// </summary>
    public LeaderChange? PublishLeadership(ulong term, ulong leader, ulong commit)
    {
        Leadership old = _leadership;
        Volatile.Write(ref _commit, commit);
        if (term == old.Term && leader == old.Leader)
            return null;
        if (leader == 0 || (leader == old.LastLeader && term == old.LastTerm))
        {
            _leadership = old with { Term = term, Leader = leader };
        }
        else
        {
            _leadership = new Leadership(term, leader, term, leader, new CancellationTokenSource());
            // Cancel asynchronously, so that requests to the old leader do not continue on the Raft loop.
            _ = old.Replaced.CancelAsync();
        }
        return new LeaderChange(leader, term, old.Leader, old.Term);
    }

    /// <summary>
    /// Publishes the applied configuration. Only the applier calls this, before the member list changes.
    /// </summary>
    public void PublishAppliedConfiguration(ConfState configuration)
    {
        WasVoter |= configuration.Voters.Contains(memberId);
        _appliedConfiguration = configuration;
    }

    /// <summary>Publishes the commit index before a message can tell it to a peer. Raft loop only.</summary>
    public void PublishSharedCommit(ulong index) => Volatile.Write(ref _sharedCommit, index);

    /// <summary>Publishes the configuration that Raft uses. Raft loop only.</summary>
    public void PublishConfiguration(ConfState configuration) => _configuration = configuration;

    /// <summary>
    /// The applied index as reported to Raft. It lags behind <see cref="AppliedIndex"/>, and Raft may still read the
    /// entries in between.
    /// </summary>
    public ulong ReportedIndex => Volatile.Read(ref _reported);

    /// <summary>Publishes the applied index that Raft knows. Raft loop only.</summary>
    public void PublishReported(ulong index) => Volatile.Write(ref _reported, index);

    /// <summary>Publishes the index and term of the last applied entry. Applier only.</summary>
    public void PublishApplied(ulong index, ulong term)
    {
        Volatile.Write(ref _applied, index);
        Volatile.Write(ref _appliedTerm, term);
    }

    /// <summary>
    /// The current and the last known leader. A leader that is temporarily unknown does not count as replaced.
    /// </summary>
    private sealed record Leadership(ulong Term, ulong Leader, ulong LastTerm, ulong LastLeader, CancellationTokenSource Replaced);
}
