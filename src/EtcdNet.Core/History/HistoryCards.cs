using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.StateMachine.Cluster;

namespace EtcdNet.Core.History;

/// <summary>Creates and interprets the cards with which members describe themselves to each other.</summary>
public static class HistoryCards
{
    /// <summary>The origin of a history that began without data.</summary>
    internal const ulong EmptyOrigin = 0;

    /// <summary>
    /// Creates a card for a peer that sends none, because it runs etcd or is in another cluster.
    /// </summary>
    public static HistoryCard FromMemberList(ulong clusterId, ulong memberId, IEnumerable<Member> members) =>
        Of(new HistoryRecord { ClusterId = clusterId, MemberId = memberId, IsAdmitted = true }, members, 0);

    /// <summary>
    /// Returns the card with which a member that awaits a restore keeps an empty peer from beginning a history, or null
    /// for any other peer. The peer remembers the other origin until the member returns without it.
    /// </summary>
    public static HistoryCard? AwaitingRestore(HistoryCard peer, ulong memberId) =>
        peer?.Record is { IsAdmitted: false, HasOrigin: true, Origin: EmptyOrigin, ClusterId: var cluster }
            ? Of(new HistoryRecord { ClusterId = cluster, MemberId = memberId, Instance = 1, Origin = 1 }, [], 0)
            : null;

    internal static HistoryCard Of(HistoryRecord record, IEnumerable<Member> members, ulong appliedIndex) => new()
    {
        Record = record,
        AppliedIndex = appliedIndex,
        Members =
        {
            members.Select(static member => new ListedMember
            {
                Id = member.Id,
                PeerUrls = { member.PeerUrls },
                IsLearner = member.IsLearner,
                HasStarted = member.ClientUrls.Count > 0,
            }),
        },
    };

    /// <summary>Whether the card was made by <see cref="FromMemberList"/>.</summary>
    internal static bool IsLegacy(this HistoryCard card) => card.Record.Instance == 0;

    /// <summary>Whether the member is in a history that has begun, to which clients may have written.</summary>
    internal static bool IsEstablished(this HistoryCard card) =>
        card.Record.HistoryId != 0 || card.Members.Any(static member => member.HasStarted);

    internal static bool ListsAsStarted(this HistoryCard card, ulong member) =>
        card.Members.Any(listed => listed.Id == member && listed.HasStarted);

    internal static ulong[] Voters(this HistoryCard card) =>
        [.. card.Members.Where(static member => !member.IsLearner).Select(static member => member.Id)];

    /// <summary>Whether the member was restored from a snapshot, or belongs to a history that began with one.</summary>
    internal static bool IsRestored(this HistoryRecord record) => record.Origin != EmptyOrigin;

    /// <summary>Whether a map of instances by member ID contains this data directory.</summary>
    internal static bool Names(this IDictionary<ulong, ulong> instances, HistoryRecord record) =>
        instances.TryGetValue(record.MemberId, out ulong instance) && instance == record.Instance;
}
