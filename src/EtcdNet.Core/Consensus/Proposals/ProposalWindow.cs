namespace EtcdNet.Core.Consensus.Proposals;

/// <summary>
/// Limits the large proposals that this member has passed to Raft but not yet applied, whether or not their clients
/// still wait. Each member takes an equal share of the leader's room. Raft loop only.
/// </summary>
internal sealed class ProposalWindow(EntryLimits limits, ConsensusState state, PendingProposals pending)
{
    /// <summary>The ticks after which a proposal no longer counts, because it may have been lost in transit.</summary>
    internal const int ExpiryTicks = 20;

    // A larger window is swept only once per tick, because each check takes a lock.
    private const int SweepAlwaysMax = 64;

    private readonly Queue<(ulong Id, int Bytes, long ExpiresAt)> _sent = new();
    private long _bytes;
    private long _ticks;

    private bool IsFull => _bytes * Math.Max(1, state.Configuration.Voters.Count) >= limits.WaitAtBytes;

    /// <summary>
    /// Counts a proposal, unless it must wait. The last one may exceed the limit, so that any size is admitted.
    /// </summary>
    public bool TryEnter(ulong id, int bytes)
    {
        if (bytes <= limits.SmallEntryBytes)
            return true;
        if (IsFull)
            return false;
        _sent.Enqueue((id, bytes, _ticks + ExpiryTicks));
        _bytes += bytes;
        return true;
    }

    /// <summary>Frees the room of the proposals that were applied, dropped or lost.</summary>
    public void Advance(bool ticked)
    {
        if (ticked)
            _ticks++;
        while (_sent.TryPeek(out var oldest) && (oldest.ExpiresAt <= _ticks || !pending.IsUnsettled(oldest.Id)))
            _bytes -= _sent.Dequeue().Bytes;
        if (!IsFull || (!ticked && _sent.Count > SweepAlwaysMax))
            return;
        // The oldest proposal may be lost, with settled ones behind it.
        for (int left = _sent.Count; left > 0; left--)
        {
            var sent = _sent.Dequeue();
            if (pending.IsUnsettled(sent.Id))
                _sent.Enqueue(sent);
            else
                _bytes -= sent.Bytes;
        }
    }
}
