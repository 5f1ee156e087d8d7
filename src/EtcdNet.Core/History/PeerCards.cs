using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.Core.History;

/// <summary>A member's own card and the latest cards of its peers, from which it makes one decision.</summary>
/// <param name="Own">The member's card.</param>
/// <param name="Latest">The cards by member ID. Null means that the last request to that peer failed.</param>
internal sealed record PeerCards(HistoryCard Own, IReadOnlyDictionary<ulong, HistoryCard?> Latest)
{
    /// <inheritdoc cref="HistoryAgreement.NeedsAllMembers"/>
    public bool NeedsAllMembers { get; init; }

    public IEnumerable<HistoryCard> All => Latest.Values.OfType<HistoryCard>();

    public IEnumerable<HistoryCard> InCluster => All.Where(card => card.Record.ClusterId == Own.Record.ClusterId);

    public IEnumerable<HistoryCard> Compatible => InCluster.Where(IsCompatible);

    /// <summary>
    /// Whether a new member may help to begin a history. It must have tried to reach every peer. An empty member must
    /// not know of any data. A restored member may leave an older history behind, unless a legacy peer is still in it,
    /// because Raft messages of a legacy peer cannot be told apart by history.
    /// </summary>
    public bool MayBeginHistory =>
        Own.Members.All(member => member.Id == Own.Record.MemberId || Latest.ContainsKey(member.Id))
        && (Own.Record.IsRestored()
            ? InCluster.All(card => !card.IsLegacy() || IsCompatible(card))
            : Own.Record.PeersWithData.Count == 0 && !All.Any(HasData));

    public bool IsCompatible(HistoryCard card) => HistoryConflicts.Between(Own, card) == HistoryConflict.None;

    /// <summary>Whether a peer has data that this empty member would not receive by beginning a history.</summary>
    public bool HasData(HistoryCard card) => card.IsEstablished() || !IsCompatible(card);
}
