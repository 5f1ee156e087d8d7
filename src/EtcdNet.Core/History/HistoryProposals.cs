using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.Core.History;

/// <summary>
/// The two-phase commit in which members agree on a history ID. One proposes a random ID and names the participants,
/// each stores a pledge, and the ID takes effect when the proposer has seen all pledges. The participants of a new
/// history are a quorum of new members. Those of an inherited history are all voters of a running cluster.
/// </summary>
internal static class HistoryProposals
{
    /// <summary>Takes the next step, by changing a copy of the member's record.</summary>
    /// <param name="next">The copy.</param>
    /// <param name="peers">The cards.</param>
    /// <param name="isCurrent">Whether the member has caught up with its cluster, and so knows the voters.</param>
    /// <param name="newId">Returns a random ID.</param>
    public static void Advance(HistoryRecord next, PeerCards peers, bool isCurrent, Func<ulong> newId)
    {
        if (next.Pledge is not { } pledge)
            next.Pledge = FindProposal(next, peers) ?? Propose(next, peers, isCurrent, newId);
        else if (pledge.Proposer == next.MemberId)
            Decide(next, pledge, peers);
        else if (IsWithdrawn(pledge, peers))
            Release(next, pledge, peers, newId);
    }

    private static void Release(HistoryRecord next, HistoryProposal pledge, PeerCards peers, Func<ulong> newId)
    {
        next.Pledge = null;
        // A replaced proposer may still run and complete its history, which must then not admit this member.
        if (peers.NeedsAllMembers && !next.IsAdmitted
            && !pledge.Participants.Names(peers.Latest[pledge.Proposer]!.Record))
            next.Instance = newId();
    }

    private static HistoryProposal? FindProposal(HistoryRecord self, PeerCards peers) =>
        !self.IsAdmitted && !peers.MayBeginHistory ? null : peers.Compatible
            .Select(static card => card.Record)
            .Where(static peer => peer.Pledge?.Proposer == peer.MemberId && peer.Pledge.Participants.Names(peer))
            .Select(static peer => peer.Pledge)
            .Where(proposal => proposal.IsInherited == self.IsAdmitted && proposal.Participants.Names(self))
            .MaxBy(static proposal => proposal.HistoryId);

    private static HistoryProposal? Propose(HistoryRecord self, PeerCards peers, bool isCurrent, Func<ulong> newId)
    {
        // A member that joins has no origin and no member list, so it can be a participant but cannot propose.
        if (self.IsAdmitted ? !isCurrent : !self.HasOrigin || !peers.MayBeginHistory)
            return null;
        ulong[] voters = peers.Own.Voters();
        HistoryRecord[] participants = [.. peers.Compatible.Select(static card => card.Record)
            .Where(peer => voters.Contains(peer.MemberId) && peer.Pledge is null && IsEligible(peer, self.IsAdmitted))
            .Append(self)];
        int needed = self.IsAdmitted || peers.NeedsAllMembers ? voters.Length : (voters.Length / 2) + 1;
        if (!voters.Contains(self.MemberId) || participants.Length < needed)
            return null;
        var proposal = new HistoryProposal
        {
            HistoryId = newId(),
            Proposer = self.MemberId,
            Sequence = self.Sequence + 1,
            IsInherited = self.IsAdmitted,
            Participants = { participants.ToDictionary(static peer => peer.MemberId, static peer => peer.Instance) },
        };
        if (!self.IsAdmitted)
            proposal.Origin = self.Origin;
        return proposal;
    }

    private static void Decide(HistoryRecord next, HistoryProposal proposal, PeerCards peers)
    {
        ulong[] others = [.. proposal.Participants.Keys.Where(member => member != next.MemberId)];
        if (others.All(id => peers.Latest.GetValueOrDefault(id)?.Record.Pledge?.HistoryId == proposal.HistoryId))
        {
            HistoryAdmission.Enter(next, new HistoryRecord
            {
                HistoryId = proposal.HistoryId,
                IsInherited = proposal.IsInherited,
                Participants = { proposal.Participants },
            });
        }
        else if (others.Any(member => WillNotPledge(member, proposal, peers)))
        {
            next.Pledge = null;
        }
    }

    // Of two competing proposals, the one with the higher ID wins. No step has a timeout, so slow disks only delay it.
    private static bool WillNotPledge(ulong member, HistoryProposal proposal, PeerCards peers)
    {
        if (!peers.Latest.TryGetValue(member, out HistoryCard? card))
            return false;
        if (card?.Record is not { } participant || !proposal.Participants.Names(participant)
            || !IsEligible(participant, proposal.IsInherited))
            return true;
        return participant.Pledge is { } other && other.HistoryId != proposal.HistoryId
            && other.Proposer != proposal.Proposer
            && (other.HistoryId > proposal.HistoryId || peers.Latest.GetValueOrDefault(other.Proposer) is null);
    }

    private static bool IsEligible(HistoryRecord peer, bool isInherited) =>
        peer is { Instance: not 0, HistoryId: 0, PeersWithData.Count: 0 } && peer.IsAdmitted == isInherited;

    // Only the proposer knows whether the ID took effect, so silence never releases a pledge.
    private static bool IsWithdrawn(HistoryProposal pledge, PeerCards peers) =>
        peers.Latest.GetValueOrDefault(pledge.Proposer)?.Record is { } proposer
        && proposer.HistoryId != pledge.HistoryId
        && (!pledge.Participants.Names(proposer)
            || (proposer.Sequence > pledge.Sequence && proposer.Pledge?.HistoryId != pledge.HistoryId));
}
