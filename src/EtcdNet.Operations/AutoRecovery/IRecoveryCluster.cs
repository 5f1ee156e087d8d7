using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Protocol.Etcdserverpb;
using Member = EtcdNet.StateMachine.Cluster.Member;

namespace EtcdNet.Operations.AutoRecovery;

/// <summary>The cluster as automatic recovery observes and changes it. Tasks may fail with an etcd error.</summary>
internal interface IRecoveryCluster
{
    /// <summary>This member's view of the consensus state.</summary>
    ConsensusStatus Status { get; }

    /// <summary>The current members.</summary>
    IReadOnlyList<Member> Members { get; }

    /// <summary>A counter that increases whenever the last NOSPACE alarm is cleared.</summary>
    long NoSpaceClearCount { get; }

    /// <summary>Returns the active alarms of a type, or all alarms for <see cref="AlarmType.None"/>.</summary>
    AlarmMember[] Alarms(AlarmType type);

    /// <inheritdoc cref="IConsensusStatus.IsReplica"/>
    bool IsReplica(ulong member);

    /// <inheritdoc cref="IPeerClient.ActiveSince"/>
    long? ActiveSince(ulong member);

    /// <summary>Returns the highest log index that a member has acknowledged to this leader.</summary>
    Task<ulong> MatchIndexAsync(ulong member, CancellationToken cancellation);

    /// <summary>Returns the condition of a member, which may be this one.</summary>
    Task<MemberCondition> AskConditionAsync(ulong member, CancellationToken cancellation);

    /// <summary>Returns whether a learner that provides no reports confirms that it has caught up.</summary>
    Task<bool> HasCaughtUpAsync(ulong member, CancellationToken cancellation);

    /// <summary>Promotes a learner, but only if this member leads in the given term.</summary>
    Task PromoteAsync(ulong member, ulong term, CancellationToken cancellation);

    /// <summary>Clears a member's NOSPACE alarm, but only if this member leads in the given term.</summary>
    Task DisarmAsync(ulong member, ulong term, CancellationToken cancellation);
}
