using EtcdNet.Raft;

namespace EtcdNet.Server.Consensus.Proposals;

/// <summary>
/// Holds the proposals of other members while this leader transfers leadership or has too many unapplied entries. Raft
/// would drop them, and their clients would have to wait for a timeout. Raft loop only.
/// </summary>
internal sealed class ForwardedProposals(RaftNode node, EntryLimits limits)
{
    private readonly Queue<Message> _held = new();
    private long _bytes;

    private bool IsLogFull => node.UnappliedBytes >= (ulong)limits.WaitAtBytes;

    /// <summary>Takes a proposal that must wait, and drops it if too many wait. Returns false otherwise.</summary>
    public bool TryHold(Message proposal, bool isTransferring)
    {
        if (!isTransferring && !((IsLogFull || _held.Count > 0) && IsLarge(proposal)))
            return false;
        if (_bytes < limits.QueueBytes)
        {
            _held.Enqueue(proposal);
            _bytes += EntryLimits.PayloadOf(proposal);
        }
        return true;
    }

    /// <summary>Passes the held proposals to the node while it has room. A former leader forwards them all.</summary>
    public void Release()
    {
        while (!IsLogFull && _held.TryDequeue(out Message? proposal))
        {
            _bytes -= EntryLimits.PayloadOf(proposal);
            node.Step(proposal);
        }
    }

    private bool IsLarge(Message proposal) => proposal.Entries.Any(entry => entry.Data.Length > limits.SmallEntryBytes);
}
