using EtcdNet.Raft;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.Storage.WriteAhead;
using Google.Protobuf;
using ConfChange = EtcdNet.Protocol.Raftpb.ConfChange;
using ConfChangeType = EtcdNet.Protocol.Raftpb.ConfChangeType;

namespace EtcdNet.Core.Options;

/// <summary>
/// Computes the member and cluster IDs of a new data directory, and the first entries of a new cluster.
/// </summary>
internal static class MemberIdentity
{
    /// <summary>
    /// Returns the IDs assigned to a joining member, or computes those of a new cluster as etcd does.
    /// </summary>
    public static WalMetadata Of(MemberOptions options)
    {
        if (options.Joins is { } joins)
            return joins;
        ulong member = MemberIds.OfMember(options.PeerUrls, options.ClusterToken);
        return new WalMetadata(member, MemberIds.OfCluster(InitialMembers(options).Select(static initial => initial.Id)));
    }

    /// <summary>
    /// Returns the bootstrap entries, which add the initial members. They are committed from the start, because every
    /// member writes the same entries.
    /// </summary>
    public static (HardState State, IReadOnlyList<Entry> Entries) FirstEntries(MemberOptions options)
    {
        Entry[] entries = [.. InitialMembers(options).OrderBy(static member => member.Id).Select(ToEntry)];
        return (new HardState(Term: 1, Vote: 0, Commit: (ulong)entries.Length), entries);
    }

    private static IEnumerable<Member> InitialMembers(MemberOptions options)
    {
        IReadOnlyList<IReadOnlyList<string>> all = options.InitialCluster.Count == 0 ? [options.PeerUrls] : options.InitialCluster;
        return all.Select(urls => new Member { Id = MemberIds.OfMember(urls, options.ClusterToken), PeerUrls = urls });
    }

    private static Entry ToEntry(Member member, int position)
    {
        ByteString context = ByteString.CopyFrom(MemberJson.WriteContext(member));
        var change = new ConfChange { Type = ConfChangeType.ConfChangeAddNode, NodeId = member.Id, Context = context };
        return new Entry(EntryType.ConfChange, Term: 1, Index: (ulong)position + 1, change.ToPayload());
    }
}
