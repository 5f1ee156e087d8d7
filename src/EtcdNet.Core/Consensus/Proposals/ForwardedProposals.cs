using EtcdNet.Raft;

namespace EtcdNet.Core.Consensus.Proposals;

/// <summary>
/// Holds the proposals of other members while this leader transfers leadership or has too many unapplied entries. Raft
/// would drop them, and their clients would have to wait for a timeout. Raft loop only.
/// </summary>
internal sealed class ForwardedProposals(RaftNode node, EntryLimits limits)
{
    private readonly Queue<(Message Proposal, long HeldAt)> _small = new();
    private readonly Queue<(Message Proposal, long HeldAt)> _large = new();
    private long _bytes;
    private long _ticks;

    /// <summary>The ticks after which a proposal is dropped, so that it is not applied long after its call.</summary>
    public int ExpiryTicks { get; set; } = ProposalWindow.ExpiryTicks;

    /// <summary>Called on any thread for each dropped message. Set it before running the loop.</summary>
    public Action? Dropped { get; set; }

    private bool IsLogFull => node.UnappliedBytes >= (ulong)limits.WaitAtBytes;

    /// <summary>Passes a proposal to the node or holds it. Drops it if too many wait.</summary>
    public void Receive(Message proposal, bool isTransferring)
    {
        bool isSmall = limits.IsSmallProposal(proposal);
        if (!isTransferring && (isSmall || (!IsLogFull && _large.Count == 0)))
        {
            Step(proposal);
        }
        else if (_bytes < (isSmall ? limits.Bytes : limits.QueueBytes))
        {
            (isSmall ? _small : _large).Enqueue((proposal, _ticks));
            _bytes += EntryLimits.PayloadOf(proposal);
        }
        else
        {
            Dropped?.Invoke();
        }
    }

    /// <summary>Passes the held proposals to the node while it has room. A former leader forwards them all.</summary>
    public void Release()
    {
        while (_small.Count > 0)
            Step(Take(_small));
        while (!IsLogFull && _large.Count > 0)
            Step(Take(_large));
    }

    /// <summary>Drops the expired proposals.</summary>
    public void Tick()
    {
        _ticks++;
        Expire(_small);
        Expire(_large);
    }

    private void Expire(Queue<(Message Proposal, long HeldAt)> held)
    {
        while (held.TryPeek(out var oldest) && _ticks - oldest.HeldAt >= ExpiryTicks)
        {
            Take(held);
            Dropped?.Invoke();
        }
    }

    private Message Take(Queue<(Message Proposal, long HeldAt)> held)
    {
        Message proposal = held.Dequeue().Proposal;
        _bytes -= EntryLimits.PayloadOf(proposal);
        return proposal;
    }

    private void Step(Message proposal)
    {
        if (node.Step(proposal) == StepResult.ProposalDropped && node.UnappliedBytes > 0)
            Dropped?.Invoke();
    }
}
