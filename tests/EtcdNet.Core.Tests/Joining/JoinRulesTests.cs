using EtcdNet.Core.History;
using EtcdNet.Operations.Joining;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.StateMachine.Cluster;

namespace EtcdNet.Core.Tests.Joining;

/// <summary>Which URLs an empty member learns from the card of a member with data.</summary>
public sealed class JoinRulesTests
{
    private const ulong Sender = 9;

    [Fact]
    public void A_member_that_has_not_applied_its_own_addition_reveals_only_itself() =>
        Assert.Equal([Url(Sender)], Learned(members: [1, 2], removed: [3]));

    [Fact]
    public void A_member_that_has_applied_its_own_addition_reveals_its_peers() =>
        Assert.Equal([Url(1), Url(Sender)], Learned(members: [1, Sender], removed: [2, 3]));

    [Fact]
    public void A_removed_member_reveals_its_former_peers() =>
        Assert.Equal([Url(1), Url(Sender)], Learned(members: [1], removed: [Sender]));

    private static string[] Learned(ulong[] members, ulong[] removed)
    {
        Member[] applied = [.. members.Select(static id => new Member { Id = id, PeerUrls = [Url(id)] })];
        var rules = new JoinRules();
        rules.Notice(new JoinCard
        {
            PeerUrls = { Url(Sender) },
            Member = HistoryCards.FromMemberList(1, Sender, JoinRules.MembersToPublish(Sender, applied, removed)),
        });
        return rules.UrlsToAsk(new JoinCard());
    }

    private static string Url(ulong id) => $"http://member-{id}.test:2380";
}
