using EtcdNet.StateMachine;

namespace EtcdNet.Core.Consensus.Proposals;

/// <summary>A proposal that is applied and visible, but whose client has not been notified yet.</summary>
internal readonly record struct AppliedProposal(PendingProposal Pending, ApplyResult Result)
{
    /// <summary>Completes the proposal. The client's continuation runs on the thread pool.</summary>
    public void Tell()
    {
        if (Result.Error is { } error)
            Pending.Fail(error);
        else
            Pending.Complete(Result.Response!);
    }
}
