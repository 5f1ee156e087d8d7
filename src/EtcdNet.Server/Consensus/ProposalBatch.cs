using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Server.Consensus;

/// <summary>
/// Holds proposals back until the requests that have come with them are read (<see cref="IWaitingClient.PostBatch"/>), so that they share a turn of the
/// loop, a write to the log and a message to each member. Any thread.
/// </summary>
/// <param name="loop">Takes several.</param>
/// <param name="standIn">Takes one; null: nobody does.</param>
/// <param name="pending">Those who wait for them.</param>
internal sealed class ProposalBatch(RaftLoop loop, StandIn? standIn, PendingProposals pending) : IThreadPoolWorkItem
{
    /// <summary>With so many of them the disk could be at work while more are read.</summary>
    private const int CountMax = 64;

    private const int BytesMax = 64 << 10;

    private readonly Lock _gate = new();
    private readonly List<Action<IThreadPoolWorkItem>> _asked = []; // to run this
    private List<RaftInput> _waiting = [];
    private List<RaftInput>? _spare;
    private PendingProposal? _last;
    private int _bytes;

    /// <summary>Proposes a request soon.</summary>
    /// <param name="proposal">Registered already.</param>
    /// <param name="post">Runs this when the requests that have come together are read.</param>
    public void Add(PendingProposal proposal, Action<IThreadPoolWorkItem> post)
    {
        bool isFirst, isFull;
        lock (_gate)
        {
            _waiting.Add(RaftInput.Proposal(proposal.Id, proposal.Data));
            _last = proposal;
            _bytes += proposal.Data.Length;
            // Of those that are read there: another place may be held up by something that takes long.
            isFirst = !_asked.Contains(post);
            if (isFirst)
                _asked.Add(post);
            isFull = _waiting.Count == CountMax || _bytes >= BytesMax;
        }
        if (isFull)
            Execute();
        else if (isFirst)
            post(this);
    }

    /// <summary>Proposes what waits.</summary>
    public void Execute()
    {
        List<RaftInput> batch;
        PendingProposal last;
        lock (_gate)
        {
            if (_waiting.Count == 0)
                return;
            (batch, _waiting, _spare) = (_waiting, _spare ?? [], null);
            (last, _last, _bytes) = (_last!, null, 0);
            _asked.Clear();
        }
        if (!(batch.Count == 1 && standIn is not null ? standIn.Propose(last) : loop.ProposeHere(batch)))
        {
            foreach (RaftInput proposal in batch)
                pending.Remove(proposal.Number)?.Fail(EtcdError.Stopped.ToException());
        }
        batch.Clear();
        lock (_gate)
            _spare = batch;
    }
}
