using EtcdNet.Host.Configuration;
using EtcdNet.Peer.Joining;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.Storage;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.WriteAhead;
using Serilog;

namespace EtcdNet.Host;

/// <summary>
/// A data directory whose member was founded under another <c>--initial-cluster</c> than this start has. As in etcd the flag is ignored, but
/// not in silence; and a founding that no other member has heard of gives way to it, so that a corrected configuration needs no cleaning up.
/// </summary>
internal sealed class EarlierFounding(EtcdOptions options, ILogger log)
{
    private readonly ILogger _log = log.ForContext<EarlierFounding>();

    /// <summary>True when the member of the directory has never taken part in anything, and the flags describe another cluster.</summary>
    /// <param name="ask">Asks the other members of <c>--initial-cluster</c> which cluster they are.</param>
    public async Task<bool> GivesWayAsync(Func<Task<IReadOnlyList<RunningCluster>>> ask)
    {
        // Without the flag the founding stands: once a member has run, it needs none.
        if (!options.NamesInitialCluster || options.ForceNewCluster || !options.InitialCluster.Members.TryGetValue(options.Name, out IReadOnlyList<EtcdUrl>? own))
            return false;
        if (UnusedFounding.Find(FileDisk.Create(), options.DataDir, options.WalDir) is not { } founded
            || founded == new WalMetadata(IdOf(own), ClusterOfFlags))
            return false;
        IReadOnlyList<RunningCluster> answers = await ask().ConfigureAwait(false);
        bool isSomebodyElse = founded.MemberId != IdOf(own) && MembersOfFlags.Contains(founded.MemberId);
        if (answers.Any(cluster => cluster.ClusterId == founded.ClusterId) && !isSomebodyElse)
            return false;
        // One that joined has its identity from the cluster; while nobody answers there is no better one.
        if (!options.IsNewCluster && answers.Count == 0)
            return false;
        _log.ForContext("data-dir", options.DataDir).ForContext("cluster-id", $"{founded.ClusterId:x}").ForContext("local-member-id", $"{founded.MemberId:x}")
            .ForContext("initial-cluster", options.InitialCluster.ToString())
            .Warning("an earlier start bootstrapped another cluster in this data directory, but never reached its other members; starting over with --initial-cluster");
        return true;
    }

    /// <summary>Says that <c>--initial-cluster</c> is ignored when it describes neither the founding nor what ordinary changes of the members made of it.</summary>
    /// <param name="clusterId">Of the member that runs.</param>
    /// <param name="members">Its cluster, with the log applied.</param>
    /// <param name="removed">Ids of its former members.</param>
    public void WarnIfIgnored(ulong clusterId, IReadOnlyList<Member> members, IReadOnlyList<ulong> removed)
    {
        if (!options.NamesInitialCluster || ClusterOfFlags == clusterId || members.Count == 0 || AreTheSame(members) || IsOrdinary(members, removed))
            return;
        _log.ForContext("data-dir", options.DataDir).ForContext("cluster-id", $"{clusterId:x}")
            .ForContext("members", members.Select(static member => $"{member.Id:x}={string.Join(',', member.PeerUrls)}").ToArray())
            .ForContext("initial-cluster", options.InitialCluster.ToString()).ForContext("initial-cluster-id", $"{ClusterOfFlags:x}")
            .Warning("ignoring --initial-cluster: the data directory belongs to a member of another cluster; to start a member of the cluster that the flag describes, give it an empty data directory");
    }

    private IEnumerable<ulong> MembersOfFlags => options.InitialCluster.Members.Values.Select(IdOf);

    private ulong ClusterOfFlags => MemberIds.OfCluster(MembersOfFlags);

    private ulong IdOf(IReadOnlyList<EtcdUrl> urls) => MemberIds.OfMember(urls.Select(static url => url.Text), options.InitialClusterToken);

    /// <summary>Releases that kept the scheme of a URL in capitals made other ids of it.</summary>
    private bool AreTheSame(IReadOnlyList<Member> members) =>
        members.Count == options.InitialCluster.Members.Count
        && members.All(member => EtcdUrl.TryParseList(member.PeerUrls, out IReadOnlyList<EtcdUrl> known) is null && options.InitialCluster.Members.Values.Any(known.SequenceEqual));

    /// <summary>
    /// Operators keep the flag as it was, or in step with the members, or somewhere between. A member of it that is unknown may be one that was
    /// added and removed since; a founder that is missing from it although it was never removed shows another cluster.
    /// </summary>
    private bool IsOrdinary(IReadOnlyList<Member> members, IReadOnlyList<ulong> removed)
    {
        ulong[] named = [.. MembersOfFlags];
        int unknown = options.InitialCluster.Members.Values.Count(urls =>
            !removed.Contains(IdOf(urls)) && !members.Any(member => member.Id == IdOf(urls) || member.PeerUrls.ToHashSet().SetEquals(urls.Select(static url => url.Text))));
        bool omitsFounder = members.Any(member => member.Id == MemberIds.OfMember(member.PeerUrls, options.InitialClusterToken) && !named.Contains(member.Id));
        return unknown <= removed.Count(id => !named.Contains(id)) && !omitsFounder;
    }
}
