using EtcdNet.Raft;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Core.Consensus.Proposals;

/// <summary>Maps failed proposals to client errors.</summary>
internal static class ProposalErrors
{
    private static readonly EtcdError[] s_uncertain =
    [
        EtcdError.Timeout, EtcdError.TimeoutDueToLeaderFail, EtcdError.TimeoutDueToConnectionLost, EtcdError.Stopped,
        EtcdError.DeadlineExceeded,
    ];

    /// <summary>Returns whether a proposal that failed with this error may nevertheless take effect.</summary>
    public static bool MayHaveBeenApplied(Exception error) => error is OperationCanceledException
        || (error is EtcdException failure
            && (failure.Limit == Limit.ResponseSize || s_uncertain.Any(each => each.Message == failure.Message)));

    /// <summary>Returns the error for a proposal that Raft dropped.</summary>
    public static Exception Dropped(ProposeResult result) => result switch
    {
        ProposeResult.DroppedNoLeader => EtcdError.NoLeader.ToException(),
        ProposeResult.DroppedTooMuchUncommitted => EtcdError.TooManyRequests(Limit.ProposalBacklog),
        _ => EtcdError.Timeout.ToException(),
    };
}
