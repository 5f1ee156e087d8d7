using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.Core.History;

/// <summary>
/// The rules by which a member enters a history that other members have begun. Each method changes a copy of the
/// member's record, which the caller must store before it takes effect.
/// </summary>
internal static class HistoryAdmission
{
    // Requests can name any member ID, so the record needs a limit. The entries of removed members are dropped.
    private const int InstancesMax = 256;

    /// <summary>Makes an admitted member remember the instances of new members, and adopt its peers' ID.</summary>
    public static void Witness(HistoryRecord next, PeerCards peers, IReadOnlyList<ulong> removed)
    {
        foreach (HistoryRecord peer in peers.Compatible.Select(static card => card.Record))
        {
            if (peer.HistoryId != 0 && next.HistoryId == 0)
                Enter(next, peer);
            if (peer.IsAdmitted || next.Instances.ContainsKey(peer.MemberId) || removed.Contains(peer.MemberId))
                continue;
            foreach (ulong gone in removed)
                next.Instances.Remove(gone);
            if (next.Instances.Count < InstancesMax)
                next.Instances.Add(peer.MemberId, peer.Instance);
        }
    }

    /// <summary>Admits a new member if its peers' cards prove that this is safe.</summary>
    public static void TryAdmit(HistoryRecord next, PeerCards peers)
    {
        foreach (HistoryCard candidate in peers.Compatible.Where(static card => card.Record.IsAdmitted))
        {
            // A peer without an ID may belong to any history, so it counts for each.
            ulong id = candidate.Record.HistoryId;
            HistoryCard[] history = [.. peers.InCluster.Where(card => card.Record.IsAdmitted
                && (id == 0 || card.Record.HistoryId == 0 || card.Record.HistoryId == id))];
            if (!history.All(peers.IsCompatible) || history.Any(card => id == 0 && card.Record.HistoryId != 0))
                continue;
            if (!candidate.Record.Participants.Names(next) && !HasWitnesses(next, history)
                && !MayStartWith(next, peers))
                continue;
            Enter(next, candidate.Record);
            foreach (HistoryCard witness in history)
                Inherit(next, witness.Record);
            return;
        }
        if (!next.IsRestored())
            RememberPeersWithData(next, peers);
    }

    /// <summary>
    /// Returns the reachable members of a history that has a quorum only with this new voter, if none of them knows
    /// that its ID has run. Otherwise the result is empty.
    /// </summary>
    public static HistoryCard[] FindMembersInNeed(PeerCards peers)
    {
        ulong self = peers.Own.Record.MemberId;
        // A restored member ignores the history that the restore leaves behind.
        HistoryCard[] history = [.. peers.InCluster.Where(card => card.Record.IsAdmitted
            && (!peers.Own.Record.IsRestored() || card.Record.HistoryId == 0
                || card.Record.Origin == peers.Own.Record.Origin))];
        if (!history.Any(HistoryCards.IsEstablished) || !history.All(Accepts)
            || history.Select(static card => card.Record.HistoryId).Where(static id => id != 0).Distinct().Count() > 1)
            return [];
        ulong[] voters = Newest(self, history).Voters();
        int admitted = history.Count(IsVoter);
        int waiting = 1 + peers.Compatible.Count(card => !card.Record.IsAdmitted && IsVoter(card));
        bool hasTriedAll = voters.All(voter => voter == self || peers.Latest.ContainsKey(voter));
        return voters.Contains(self) && hasTriedAll && admitted > 0 && admitted <= voters.Length / 2
            && admitted + waiting > voters.Length / 2 ? history : [];

        bool IsVoter(HistoryCard card) => voters.Contains(card.Record.MemberId);

        bool Accepts(HistoryCard card) => !card.HasLeader
            && (card.IsLegacy() || card.Record.Instances.ContainsKey(self))
            && HistoryConflicts.Between(peers.Own, card) is HistoryConflict.None or HistoryConflict.StartRepeated;
    }

    /// <summary>Admits a member to the history from <see cref="FindMembersInNeed"/>.</summary>
    public static void AdmitUnconfirmed(HistoryRecord next, HistoryCard[] history)
    {
        Enter(next, history.MaxBy(static card => card.Record.HistoryId)!.Record);
        foreach (HistoryCard witness in history)
            Inherit(next, witness.Record);
    }

    /// <summary>Makes the member part of the history that a peer's record describes.</summary>
    public static void Enter(HistoryRecord next, HistoryRecord source)
    {
        (next.IsAdmitted, next.HistoryId, next.IsInherited) = (true, source.HistoryId, source.IsInherited);
        if (source.HasOrigin)
            next.Origin = source.Origin;
        EmptyBeginning began = EmptyBeginning.Of(source);
        if (began.Seconds != 0 && (next.BeganEmptyAt == 0 || began.IsBefore(EmptyBeginning.Of(next))))
            began.WriteTo(next);
        next.Participants.Add(source.Participants);
        foreach ((ulong member, ulong instance) in source.Participants)
            next.Instances[member] = instance;
        next.Pledge = null;
        next.PeersWithData.Clear();
    }

    /// <summary>
    /// Whether a majority of the other voters has recorded this instance. Any two such majorities overlap, so no
    /// second instance of the member can be admitted. A legacy peer can only confirm that the member has not started.
    /// </summary>
    private static bool HasWitnesses(HistoryRecord self, HistoryCard[] history)
    {
        ulong[] others = [.. Newest(self.MemberId, history).Voters().Where(voter => voter != self.MemberId)];
        int witnesses = history.Count(card => others.Contains(card.Record.MemberId)
            && (card.IsLegacy()
                ? card.Members.Any(member => member.Id == self.MemberId)
                : card.Record.Instances.Names(self)));
        return witnesses > others.Length / 2;
    }

    /// <summary>
    /// Whether a quorum is about to start a cluster with legacy members, which cannot agree on a history ID.
    /// </summary>
    private static bool MayStartWith(HistoryRecord self, PeerCards peers)
    {
        ulong[] voters = peers.Own.Members.Count > 0
            ? peers.Own.Voters()
            : peers.Compatible.MaxBy(static card => card.Members.Count)!.Voters();
        return peers.MayBeginHistory && !peers.InCluster.Any(static card => card.IsEstablished())
            && voters.Contains(self.MemberId)
            && 1 + peers.Compatible.Count(card => voters.Contains(card.Record.MemberId)) > voters.Length / 2;
    }

    private static HistoryCard Newest(ulong self, HistoryCard[] history) => history.MaxBy(card =>
        (card.AppliedIndex, card.Members.Any(member => member.Id == self), card.Members.Count))!;

    private static void Inherit(HistoryRecord next, HistoryRecord witness)
    {
        foreach ((ulong member, ulong instance) in witness.Instances)
            next.Instances[member] = next.Instances.GetValueOrDefault(member, instance) == instance ? instance : 0;
    }

    // The list is stored, so that an empty history does not begin while the peer with the data restarts.
    private static void RememberPeersWithData(HistoryRecord next, PeerCards peers)
    {
        foreach (HistoryCard card in peers.All)
        {
            ulong peer = card.Record.MemberId;
            if (!peers.HasData(card))
                next.PeersWithData.Remove(peer);
            else if (!next.PeersWithData.Contains(peer))
                next.PeersWithData.Add(peer);
        }
    }
}
