namespace EtcdNet.Core.Consensus.Proposals;

/// <summary>
/// Tracks proposals whose clients have stopped waiting. They may still reach the WAL and the store, so disk space must
/// be reserved for them. Not thread-safe.
/// </summary>
internal sealed class AbandonedProposals
{
    private readonly Dictionary<ulong, AbandonedProposal> _byId = [];

    public bool IsEmpty => _byId.Count == 0;

    public int Count => _byId.Count;

    public bool Contains(ulong id) => _byId.ContainsKey(id);

    public void Add(ulong id, int bytes) => _byId.Add(id, new AbandonedProposal(bytes));

    /// <summary>
    /// Removes a proposal that was applied or never submitted. Returns its size, or 0 if it is not tracked.
    /// </summary>
    public long Remove(ulong id) => _byId.Remove(id, out AbandonedProposal? gone) ? gone.Bytes : 0;

    /// <summary>Removes proposals that are applied or lost. Returns their total size.</summary>
    public long RemoveAll(ProposedIds ids) => RemoveWhere((id, _) => ids.Contains(id));

    /// <summary>
    /// Removes lost proposals and returns their total size. A proposal either reaches the log within the time limit or
    /// never does, but it may then wait much longer for the disk. It is therefore lost if it is still tracked when all
    /// entries that were in the log at its time limit have been applied.
    /// </summary>
    /// <param name="now">The current clock timestamp.</param>
    /// <param name="timeLimit">The most clock ticks that a proposal takes to reach the log.</param>
    /// <param name="lastIndex">The last index of the log, whether or not it is durable.</param>
    /// <param name="appliedIndex">The last applied index.</param>
    public long RemoveLost(long now, long timeLimit, ulong lastIndex, ulong appliedIndex) => RemoveWhere((_, proposal) =>
    {
        proposal.SeenAt ??= now;
        if (now - proposal.SeenAt >= timeLimit)
            // If the proposal is in the log, its index is at most the last index. Keep the lowest such bound seen since
            // the time limit passed, because a new leader may truncate the log.
            proposal.IndexMax = Math.Min(proposal.IndexMax ?? ulong.MaxValue, lastIndex);
        return proposal.IndexMax <= appliedIndex;
    });

    public void Clear() => _byId.Clear();

    private long RemoveWhere(Func<ulong, AbandonedProposal, bool> isOver)
    {
        long bytes = 0;
        foreach ((ulong id, AbandonedProposal proposal) in _byId)
        {
            if (!isOver(id, proposal))
                continue;
            bytes += proposal.Bytes;
            _byId.Remove(id);
        }
        return bytes;
    }

    private sealed class AbandonedProposal(int bytes)
    {
        public int Bytes => bytes;

        /// <summary>The timestamp at which the proposal was first checked for loss.</summary>
        public long? SeenAt { get; set; }

        /// <summary>An upper bound on the index of the proposal's entry, if it has one.</summary>
        public ulong? IndexMax { get; set; }
    }
}
