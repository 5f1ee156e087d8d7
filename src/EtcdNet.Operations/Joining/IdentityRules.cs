using EtcdNet.Peer.Bootstrap;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.StateMachine.Cluster;

namespace EtcdNet.Operations.Joining;

/// <summary>Decides whether a member may start with the data that it has found. It has no clock or network.</summary>
/// <param name="own">The member's configuration and its history record.</param>
/// <param name="stored">The members according to its data. One that is still joining is not among them.</param>
public sealed class IdentityRules(JoinCard own, IReadOnlyList<Member> stored)
{
    private const string Kind = "identity";

    private readonly HistoryRecord _record = own.Member.Record;

    /// <summary>The peer URLs at which the member's cluster expects it.</summary>
    public IReadOnlyList<string> StoredUrls =>
        stored.FirstOrDefault(one => one.Id == _record.MemberId)?.PeerUrls ?? [];

    /// <summary>Whether the member has peers, and its data has other URLs than its configuration.</summary>
    public bool HasOtherUrls => StoredUrls.Count > 0
        ? stored.Count > 1 && !StoredUrls.Any(own.PeerUrls.Contains)
        : stored.Count > 0 && !stored.Any(member => member.PeerUrls.Any(own.ListedUrls.Contains));

    /// <summary>Whether the member is alone, and should replace its stored URLs with the advertised ones.</summary>
    public bool MovesAlone => stored.Count == 1 && StoredUrls.Count > 0 && !StoredUrls.Any(own.PeerUrls.Contains)
        && own.PeerUrls.Any(own.ListedUrls.Contains);

    /// <summary>Whether that changes more than the scheme, so that the original may still run.</summary>
    public bool MayBeCopy => MovesAlone && !StoredUrls.Select(Address).Intersect(own.PeerUrls.Select(Address)).Any();

    /// <summary>The listed URLs that served another history, and have not shown since that they gave it up.</summary>
    public SortedSet<string> Rivals { get; } =
        new(own.Member.Record.RivalUrls.Intersect(own.ListedUrls).Except(own.PeerUrls), StringComparer.Ordinal);

    /// <summary>Whether two members certainly have different data. A missing history ID proves nothing.</summary>
    public static bool AreSeparate(JoinCard first, JoinCard second) =>
        (first.Member?.Record, second.Member?.Record) is ({ IsAdmitted: true } one, { IsAdmitted: true } other)
        && (one.ClusterId != other.ClusterId
            || (one.HistoryId != other.HistoryId && one.HistoryId != 0 && other.HistoryId != 0));

    /// <summary>Whether a response shows that the member's own cluster serves, so that no rival matters.</summary>
    public bool ShowsOwnCluster(JoinResponse response) => response.Card is { } card && IsOwn(card) && Serves(card);

    /// <summary>Returns why the member must not start, or null. It updates <see cref="Rivals"/>.</summary>
    /// <param name="responses">The responses of the listed members.</param>
    /// <param name="isAtStoredUrl">Whether a request to one of the <see cref="StoredUrls"/> has arrived here.</param>
    public JoinStep.Wait? Decide(IReadOnlyList<JoinResponse> responses, bool isAtStoredUrl)
    {
        foreach ((string url, JoinCard? card, _) in responses.Where(static response => response.Card is not null))
        {
            if (!AreSeparate(own, card!))
                Rivals.Remove(url);
            else if (Serves(card!) && !_record.ConcurrentHistories.Contains(card!.Member.Record.HistoryId))
                Rivals.Add(url);
        }
        if (responses.Any(ShowsOwnCluster))
            Rivals.Clear();
        JoinCard[] cards = [.. responses.Select(static response => response.Card).OfType<JoinCard>()];
        if (Rivals.Count > 0)
            return DescribeRivals(cards);
        return HasOtherUrls && !isAtStoredUrl && !cards.Any(KnowsBetter) ? DescribeUrls() : null;
    }

    /// <summary>Whether a member with data has a quorum.</summary>
    public static bool Serves(JoinCard card) => card.IsLeader || card.Member.HasLeader;

    private static string Address(string url) => url[url.IndexOf(':', StringComparison.Ordinal)..];

    private bool IsOwn(JoinCard card) => JoinRules.HasData(card) && !AreSeparate(own, card);

    // The member was updated or removed while it was down.
    private bool KnowsBetter(JoinCard card) => IsOwn(card) && (card.RemovedMembers.Contains(_record.MemberId)
        || card.Member.Members.Any(one => one.Id == _record.MemberId && one.PeerUrls.Any(own.PeerUrls.Contains)));

    private JoinStep.Wait DescribeRivals(JoinCard[] cards) => new(
        cards.Any(card => card.RemovedMembers.Contains(_record.MemberId)) ? "removed" : Kind,
        $"another cluster or history was already serving at {string.Join(',', Rivals)}, so this member's data is "
        + "probably left over from an earlier installation or from before 'etcdnet recover'. To join that cluster, "
        + "stop this member and move its data directory away. To serve this member's data instead, restart the other "
        + "cluster's members with empty data directories, or take them off --etcdnet-join");

    private JoinStep.Wait DescribeUrls()
    {
        string advertised = string.Join(',', own.PeerUrls);
        string problem = $"the data directory belongs to member {_record.MemberId:x} at "
            + $"{string.Join(',', StoredUrls.DefaultIfEmpty("another cluster"))}, but this member advertises "
            + $"{advertised}. ";
        return new JoinStep.Wait(Kind, problem + (stored.Any(member => member.PeerUrls.Any(own.PeerUrls.Contains))
            ? "That is the URL of another member: mount the right volume, or correct --initial-advertise-peer-urls"
            : "If the change was a mistake, restore the previous settings. If the data is a copy, run 'etcdnet "
                + "recover --data-dir DIR' on one of the copies, restart it, and start the others empty. To move a "
                + "member or change its TLS, see \"Change peer URLs\" in docs/operations/membership.md"));
    }
}
