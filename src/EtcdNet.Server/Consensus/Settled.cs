using EtcdNet.StateMachine;

namespace EtcdNet.Server.Consensus;

/// <summary>A request that is applied and visible, whose client has yet to hear of it.</summary>
internal readonly record struct Settled(PendingProposal Pending, ApplyResult Result) : IAnswer
{
    /// <summary>Tells the client, whose code goes on on a thread of the pool.</summary>
    public void Tell()
    {
        if (Result.Error is { } error)
            Pending.Fail(error);
        else
            Pending.Complete(Result.Response!);
    }

    /// <inheritdoc/>
    public void TellHere()
    {
        Pending.ContinuesHere = true;
        Tell();
    }
}
