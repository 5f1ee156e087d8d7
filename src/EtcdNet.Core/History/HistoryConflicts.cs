using EtcdNet.Protocol.Etcdnetpb;
using Google.Protobuf.Collections;

namespace EtcdNet.Core.History;

/// <summary>The reason why a member must not replicate with a peer.</summary>
internal enum HistoryConflict
{
    None,

    /// <summary>This member is new, and the peer has data of a cluster with another ID.</summary>
    OtherCluster,

    /// <summary>Both members have taken part in Raft, but in different histories.</summary>
    OtherHistory,

    /// <summary>The members started from different snapshots, or only one of them from a snapshot.</summary>
    OtherOrigin,

    /// <summary>The peer's history has known this member's ID with another data directory.</summary>
    OwnDataReplaced,

    /// <summary>This member's history has known the peer's ID with another data directory.</summary>
    PeerDataReplaced,

    /// <summary>The new member's ID was known with another data directory, which never finished starting.</summary>
    StartRepeated,
}

/// <summary>Decides from two members' cards whether they may belong to one history.</summary>
internal static class HistoryConflicts
{
    public static HistoryConflict Between(HistoryCard own, HistoryCard peer)
    {
        (HistoryRecord self, HistoryRecord other) = (own.Record, peer.Record);
        if (self.ClusterId != other.ClusterId)
            return !self.IsAdmitted && peer.IsEstablished() ? HistoryConflict.OtherCluster : HistoryConflict.None;
        if (self.IsAdmitted && other.IsAdmitted)
            return MayShareHistory(own, peer) ? HistoryConflict.None : HistoryConflict.OtherHistory;
        if (other.IsAdmitted && KnowsAsRun(peer, self))
            return HistoryConflict.OwnDataReplaced;
        // The peer's card may be from just before its admission, so an instance that is already known is accepted.
        if (self.IsAdmitted && !self.Instances.Names(other) && KnowsAsRun(own, other))
            return HistoryConflict.PeerDataReplaced;
        if (self.HasOrigin && other.HasOrigin && self.Origin != other.Origin)
            return HistoryConflict.OtherOrigin;
        return NamesAnother(other.Instances, self) || NamesAnother(self.Instances, other)
            ? HistoryConflict.StartRepeated
            : HistoryConflict.None;
    }

    /// <summary>Returns whether two members may exchange Raft messages, given their history IDs.</summary>
    /// <param name="own">This member's record.</param>
    /// <param name="peer">The peer's history ID, or null if it runs etcd.</param>
    public static bool MayReplicate(HistoryRecord own, ulong? peer) =>
        own.IsAdmitted && (peer is null || peer == own.HistoryId);

    private static bool KnowsAsRun(HistoryCard witness, HistoryRecord newcomer) =>
        witness.ListsAsStarted(newcomer.MemberId) || NamesAnother(witness.Record.Participants, newcomer);

    private static bool NamesAnother(MapField<ulong, ulong> instances, HistoryRecord newcomer) =>
        instances.ContainsKey(newcomer.MemberId) && !instances.Names(newcomer);

    private static bool MayShareHistory(HistoryCard own, HistoryCard peer) =>
        peer.IsLegacy() || (own.Record.HistoryId, peer.Record.HistoryId) switch
        {
            (0, not 0) => MayAdopt(own, peer),
            (not 0, 0) => MayAdopt(peer, own),
            var (first, second) => first == second,
        };

    // A member without an ID that has run somewhere belongs to a history only if that history has seen it run.
    private static bool MayAdopt(HistoryCard withoutId, HistoryCard withId)
    {
        ulong member = withoutId.Record.MemberId;
        return withId.Record.Participants.Names(withoutId.Record) || withId.ListsAsStarted(member)
            || !withoutId.ListsAsStarted(member);
    }
}
