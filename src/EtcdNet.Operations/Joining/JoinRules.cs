using EtcdNet.Core.History;
using EtcdNet.Peer.Bootstrap;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.Storage.WriteAhead;

namespace EtcdNet.Operations.Joining;

/// <summary>
/// Decides from one round of responses whether a member bootstraps, joins or abandons its data directory. It has no
/// clock or network. Thread-safe.
/// </summary>
public sealed class JoinRules
{
    /// <summary>The plan of a member that would bootstrap without data.</summary>
    public const string EmptyPlan = "no data";

    private const int KnownMax = 256;

    // The URLs of every cluster that this process has heard of.
    private readonly SortedSet<string> _known = new(StringComparer.Ordinal);
    private readonly Lock _gate = new();

    /// <summary>Returns the URLs to ask in the next round.</summary>
    public string[] UrlsToAsk(JoinCard own)
    {
        lock (_gate)
            return [.. own.ListedUrls.Union(_known).Except(own.PeerUrls)];
    }

    /// <summary>Returns the members that a running member lists on its card and announces itself to.</summary>
    /// <remarks>
    /// A new member replays the log from before its own addition. In a recovered copy, those entries name the members
    /// of the original, which an empty member would take for a second cluster until it is restarted.
    /// </remarks>
    public static IReadOnlyList<Member> MembersToPublish(
        ulong self, IReadOnlyList<Member> applied, IReadOnlyList<ulong> removed) =>
        applied.Any(one => one.Id == self) || removed.Contains(self) ? applied : [];

    /// <summary>Remembers the cluster of a card. Its members must respond before any bootstrap.</summary>
    public void Notice(JoinCard card)
    {
        if (!HasData(card))
            return;
        IEnumerable<string> urls = card.PeerUrls.Concat(card.Member.Members.SelectMany(static one => one.PeerUrls));
        lock (_gate)
            _known.UnionWith(urls.Take(KnownMax - _known.Count));
    }

    /// <summary>Returns the next step of an empty member.</summary>
    public JoinStep Decide(JoinCard own, IReadOnlyList<JoinResponse> responses)
    {
        JoinCard[] withData = NoticeAll(responses);
        if (withData.Length == 0)
            return FindInitialMembers(own, responses);
        if (Array.Find(withData, card => card.Member.Members.Any(one => one.Id == own.CandidateId)) is { } granted)
            return new JoinStep.Join(new WalMetadata(own.CandidateId, granted.Member.Record.ClusterId));
        JoinCard[] leaders = Array.FindAll(withData, static card => card.IsLeader);
        if (leaders.Length == 0 && withData[0].Member.Members.Any(
            one => one is { HasStarted: false, IsLearner: false } && one.PeerUrls.Equals(own.PeerUrls)))
        {
            return new JoinStep.Wait("leader", $"no leader responds{Failures(responses)}, and this member is listed as "
                + "a voter that has never run. If you added it with 'etcdnet member add', start it once without "
                + "--etcdnet-join and with the settings that the command printed. Otherwise start the other members, "
                + "or, if their data is lost, stop a member with data and run 'etcdnet recover' there");
        }
        if (leaders.Length == 0)
        {
            return new JoinStep.Wait("leader", $"the cluster's data is on {Names(withData)}, but no leader with "
                + $"--etcdnet-join responds{Failures(responses)}. If a majority of the members has lost its data, "
                + "stop the member with the newest data and run 'etcdnet recover' there");
        }
        return Array.TrueForAll(leaders, leader => ShareHistory(leader, leaders[0]))
            ? new JoinStep.Ask(responses.First(response => ReferenceEquals(response.Card, leaders[0])).Url)
            : Misconfigured($"{string.Join(", ", leaders.Select(static one => $"{one.Name} at {one.PeerUrls[0]}"))} "
                + "lead separate clusters; stop the one that you do not want, or, if --etcdnet-join does not list it, "
                + "restart this member");
    }

    /// <summary>Returns the advice for an empty member if another initial member was restored, or null.</summary>
    public static JoinStep.Wait? FindSkippedRestore(JoinStep.Bootstrap bootstrap) =>
        bootstrap.Members.FirstOrDefault(static card => card.Member?.Record?.IsRestored() == true) is { } peer
            ? new JoinStep.Wait("restore", $"{peer.Name} was restored and waits for this member, which is empty; "
                + "restore this member in the same way. If the restored data is not needed, move it away")
            : null;

    /// <summary>Returns why the initial members cannot bootstrap with this plan, or null if they can.</summary>
    public static JoinStep.Wait? CheckPlans(JoinCard own, JoinStep.Bootstrap bootstrap)
    {
        foreach (JoinCard peer in bootstrap.Members.Where(peer => peer.Name != own.Name))
        {
            if (peer.Member?.Record is { } record)
            {
                if (record.ClusterId == bootstrap.ClusterId && record.IsRestored() == (own.Plan != EmptyPlan))
                    continue;
                return Misconfigured($"{peer.Name} was bootstrapped or restored differently, and has not started; "
                    + "restore all members in the same way, or restore that one again with "
                    + $"--initial-cluster={peer.Name}={peer.PeerUrls[0]}. If its data is not needed, move it away");
            }
            if (peer.Plan.Length == 0)
                return new JoinStep.Wait("peers", $"{peer.Name} is not ready to bootstrap; see its log");
            if (peer.Plan != own.Plan)
            {
                return Misconfigured($"this member would start with {own.Plan}, but {peer.Name} with {peer.Plan}; give "
                    + "all members the same release, --etcdnet-join-recovery and shared backup destination, or restore "
                    + "one member; see \"Restore with automatic joining\" in docs/operations/recovery.md");
            }
        }
        return null;
    }

    /// <summary>Returns whether a member with a data directory can never take part in a cluster again.</summary>
    /// <param name="own">The member's card, which must be newer than the responses.</param>
    /// <param name="responses">The responses.</param>
    public bool MustLeave(JoinCard own, IReadOnlyList<JoinResponse> responses)
    {
        HistoryRecord self = own.Member.Record;
        Notice(own);
        JoinCard[] withData = NoticeAll(responses);
        // Another history may have used and removed the same member ID.
        if (self.IsAdmitted)
            return withData.Append(own).Any(card => ShareHistory(card, own) && HasRemovedSelf(card));
        // Unless it was restored, a member that is not admitted has no data and has never voted.
        if (self.IsRestored())
            return false;
        if (Array.FindAll(withData, static card => card.IsLeader) is [_, ..] leaders)
        {
            // The member was removed, or was added to an earlier history with the same cluster ID.
            return Array.TrueForAll(leaders, leader => leader.Member.Members.All(one => one.Id != self.MemberId)
                || HistoryConflicts.Between(own.Member, leader.Member) != HistoryConflict.None);
        }
        // All are empty, but this directory cannot help to begin a history, or waits for a peer whose data is gone.
        return withData.Length == 0 && FindInitialMembers(own, responses) is JoinStep.Bootstrap bootstrap
            && (bootstrap.ClusterId != self.ClusterId
                || (self.Pledge is null && (!self.HasOrigin || self.PeersWithData.Count > 0)));

        bool HasRemovedSelf(JoinCard card) => card.RemovedMembers.Contains(self.MemberId);
    }

    /// <summary>Whether a card describes a member that may have taken part in Raft.</summary>
    public static bool HasData(JoinCard card) => card.Member?.Record is { IsAdmitted: true };

    /// <summary>Whether two members with data may be in the same history. One that has no ID yet may be.</summary>
    public static bool ShareHistory(JoinCard first, JoinCard second)
    {
        (HistoryRecord one, HistoryRecord other) = (first.Member.Record, second.Member.Record);
        return one.ClusterId == other.ClusterId && (one.HistoryId == other.HistoryId
            || (one.HistoryId == 0 && other.IsInherited) || (other.HistoryId == 0 && one.IsInherited));
    }

    private JoinCard[] NoticeAll(IReadOnlyList<JoinResponse> responses)
    {
        JoinCard[] withData = [.. responses.Select(static response => response.Card).OfType<JoinCard>().Where(HasData)];
        Array.ForEach(withData, Notice);
        return withData;
    }

    private JoinStep FindInitialMembers(JoinCard own, IReadOnlyList<JoinResponse> responses)
    {
        string[] silent =
            [.. UrlsToAsk(own).Where(url => !responses.Any(one => one.Url == url && one.Card is not null))];
        if (silent.Length > 0)
        {
            return new JoinStep.Wait("peers", "no member with data responds, and a new cluster needs every member "
                + $"to confirm that it is empty{Failures(responses)}" + (silent.Any(own.ListedUrls.Contains)
                    ? ""
                    : ". If those members are permanently lost, restart this one"));
        }
        List<JoinCard> members = [own];
        foreach ((string url, JoinCard? card, _) in responses)
        {
            if (!card!.PeerUrls.Contains(url))
            {
                return Misconfigured($"{url} leads to {card.Name}, which advertises {string.Join(',', card.PeerUrls)}; "
                    + "--etcdnet-join must list the URLs exactly as in --initial-advertise-peer-urls");
            }
            if (own.ListedUrls.Contains(url) && !members.Exists(known => known.PeerUrls.Equals(card.PeerUrls)))
                members.Add(card);
        }
        if (!own.PeerUrls.Any(own.ListedUrls.Contains))
            return new JoinStep.Wait("peers", "this member is not listed, and the listed ones have not bootstrapped");
        if (members.Find(static card => card.IsReplica) is { } replica)
        {
            return Misconfigured($"{replica.Name} is a replica, which cannot bootstrap a cluster; restart all members "
                + "with only the voters in --etcdnet-join");
        }
        if (members.Find(card => !card.ListedUrls.Equals(own.ListedUrls) || card.ClusterToken != own.ClusterToken)
            is { } other)
        {
            return Misconfigured($"{other.Name} has --etcdnet-join={string.Join(',', other.ListedUrls)} and "
                + $"--initial-cluster-token={other.ClusterToken}; restart the members with the same values");
        }
        if (members.DistinctBy(static card => card.Name).Count() < members.Count)
            return Misconfigured("several members have the same --name; give each its own");
        return new JoinStep.Bootstrap(
            MemberIds.OfCluster(members.Select(card => MemberIds.OfMember(card.PeerUrls, own.ClusterToken))), members);
    }

    private static JoinStep.Wait Misconfigured(string text) => new("configuration", text);

    private static string Names(JoinCard[] cards) =>
        string.Join(", ", cards.Select(static card => card.Name).Distinct());

    private static string Failures(IReadOnlyList<JoinResponse> responses) => string.Concat(
        responses.Where(static one => one.Card is null).Select(static one => $" ({one.Url}: {one.Error})"));
}
