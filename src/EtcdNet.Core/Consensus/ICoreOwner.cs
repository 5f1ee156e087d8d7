using EtcdNet.Core.Consensus.Apply;
using EtcdNet.Core.Consensus.Loop;

namespace EtcdNet.Core.Consensus;

/// <summary>
/// The member that owns a <see cref="MemberCore"/>. The core uses it only while its stages run, so the owner can pass
/// itself to the core's constructor and create its other components afterwards.
/// </summary>
internal interface ICoreOwner
{
    /// <summary>The maintenance that the applier runs between batches.</summary>
    IHousekeeping Housekeeping { get; }

    /// <summary>Called by the Raft loop after a leader change, once the waiting reads have been notified.</summary>
    void OnLeaderChanged(LeaderChange change);

    /// <summary>Called by the WAL writer as the WAL grows.</summary>
    void OnWalGrew();

    /// <summary>Called by the applier when the first entry of a term is applied.</summary>
    void OnNewTermApplied(ulong term);

    /// <summary>Called by the applier when a snapshot from the leader has replaced the state.</summary>
    void OnStateReplaced();

    /// <summary>Called by the applier when this member has been removed from the cluster and must stop.</summary>
    void OnRemoved();
}
