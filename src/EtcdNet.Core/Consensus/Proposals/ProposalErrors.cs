using EtcdNet.Raft;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Core.Consensus.Proposals;

/// <summary>Maps failed proposals to client errors.</summary>
internal static class ProposalErrors
{
    /// <summary>Returns the error for a proposal that Raft dropped.</summary>
    public static Exception Dropped(ProposeResult result) => result switch
    {
        ProposeResult.DroppedNoLeader => EtcdError.NoLeader.ToException(),
        ProposeResult.DroppedTooMuchUncommitted => EtcdError.TooManyRequests(Limit.ProposalBacklog),
        _ => EtcdError.Timeout.ToException(),
    };
}
