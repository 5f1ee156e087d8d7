namespace EtcdNet.Core.Consensus.Proposals;

/// <summary>The requests that had been passed to the Raft node at some moment.</summary>
/// <param name="Last">The highest ID, or 0 if there is none.</param>
/// <param name="Queued">The lower IDs that were still waiting.</param>
internal readonly record struct ProposedIds(ulong Last, IReadOnlySet<ulong>? Queued)
{
    public bool Contains(ulong id) => id <= Last && Queued?.Contains(id) != true;
}
