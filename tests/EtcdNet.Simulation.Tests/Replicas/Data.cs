using System.Collections.Immutable;
using EtcdNet.Raft;
using EtcdNet.StateMachine.Cluster;
using Google.Protobuf;
using ConfChange = EtcdNet.Protocol.Raftpb.ConfChange;
using ConfChangeType = EtcdNet.Protocol.Raftpb.ConfChangeType;

namespace EtcdNet.Simulation.Tests.Replicas;

/// <summary>The replicated state: every write in order, and the members. A member's name is its peer URL.</summary>
internal sealed record Data(ImmutableList<int> Writes, Member[] Members, ulong[] Removed)
{
    public static Data Empty { get; } = new([], [], []);

    public ulong[] Voters => [.. Members.Where(static one => !one.IsLearner).Select(static one => one.Id)];

    public ConfState Configuration =>
        new() { Voters = Voters, Learners = [.. Members.Select(static one => one.Id).Except(Voters)] };

    /// <summary>Returns a state whose voters have the IDs from 1 up.</summary>
    public static Data Of(ImmutableList<int> writes, int members, bool haveStarted) => new(
        writes,
        [.. Enumerable.Range(1, members).Select(id =>
            new Member { Id = (ulong)id, PeerUrls = [$"m{id}"], ClientUrls = haveStarted ? ["url"] : [] })],
        []);

    /// <summary>Creates a membership change. An addition without a URL is a promotion.</summary>
    public static ConfChange Change(ConfChangeType type, ulong id, string url = "") =>
        new() { Type = type, NodeId = id, Context = ByteString.CopyFromUtf8(url) };

    public bool Extends(Data other) => Writes.Take(other.Writes.Count).SequenceEqual(other.Writes);

    public Member? Find(ulong id) => Array.Find(Members, one => one.Id == id);

    public Member? Find(string url) => Array.Find(Members, one => one.PeerUrls[0] == url);

    public bool HasStarted(ulong id) => Find(id) is { ClientUrls.Count: > 0 };

    public Data Publish(ulong id) =>
        Find(id) is { } member ? With(member with { Name = member.PeerUrls[0], ClientUrls = ["url"] }) : this;

    /// <summary>Applies a change, or returns null if it does not fit the members.</summary>
    public Data? Apply(ConfChange change)
    {
        (ulong id, string url) = (change.NodeId, change.Context.ToStringUtf8());
        Member? known = Find(id);
        if (change.Type == ConfChangeType.ConfChangeRemoveNode)
            return known is null ? null : this with { Members = [.. Without(id)], Removed = [.. Removed, id] };
        if (url.Length == 0)
            return known is { IsLearner: true } ? With(known with { IsLearner = false }) : null;
        bool isLearner = change.Type == ConfChangeType.ConfChangeAddLearnerNode;
        return known is null && Find(url) is null && !Removed.Contains(id)
            ? With(new Member { Id = id, PeerUrls = [url], IsLearner = isLearner })
            : null;
    }

    private IEnumerable<Member> Without(ulong id) => Members.Where(one => one.Id != id);

    private Data With(Member member) =>
        this with { Members = [.. Without(member.Id).Append(member).OrderBy(static one => one.Id)] };
}
