using EtcdNet.Configuration.Options;
using EtcdNet.Peer.Bootstrap;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.Storage;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.WriteAhead;
using Serilog;

namespace EtcdNet.Hosting;

/// <summary>
/// Handles a data directory that was bootstrapped with a different <c>--initial-cluster</c>. As in etcd the flag is
/// ignored, but a warning is logged. If the earlier bootstrap never reached another member, it is discarded instead, so
/// that correcting the configuration needs no manual cleanup.
/// </summary>
internal sealed class PreviousBootstrap(EtcdOptions options, ILogger log)
{
    private readonly ILogger _log = log.ForContext<PreviousBootstrap>();

    /// <summary>
    /// Whether to discard the earlier bootstrap: its member never took part in a cluster, and the flags describe a
    /// different one.
    /// </summary>
    /// <param name="ask">Queries the other members of <c>--initial-cluster</c> for their cluster.</param>
    public async Task<bool> CanReplaceAsync(Func<Task<IReadOnlyList<RunningCluster>>> ask)
    {
        // A restart does not need --initial-cluster, so omitting it is not a reason to discard the bootstrap.
        if (!options.NamesInitialCluster || options.Member.ForceNewCluster
            || !options.InitialCluster.Members.TryGetValue(options.Name, out IReadOnlyList<EtcdUrl>? own))
            return false;
        if (IncompleteBootstrap.Find(FileDisk.Create(), options.DataDir, options.WalDir) is not { } founded
            || founded == new WalMetadata(IdOf(own), ClusterOfFlags))
            return false;
        IReadOnlyList<RunningCluster> answers = await ask().ConfigureAwait(false);
        bool isSomebodyElse = founded.MemberId != IdOf(own) && MembersOfFlags.Contains(founded.MemberId);
        if (answers.Any(cluster => cluster.ClusterId == founded.ClusterId) && !isSomebodyElse)
            return false;
        // A member that joined an existing cluster got its ID from that cluster. Keep its data if no peer responds.
        if (!options.IsNewCluster && answers.Count == 0)
            return false;
        _log.ForContext("data-dir", options.DataDir).ForContext("cluster-id", $"{founded.ClusterId:x}")
            .ForContext("local-member-id", $"{founded.MemberId:x}")
            .ForContext("initial-cluster", options.InitialCluster.ToString())
            .Warning("an earlier start bootstrapped another cluster in this data directory, but never "
                + "reached its other members; starting over with --initial-cluster");
        return true;
    }

    /// <summary>
    /// A restart ignores <c>--initial-cluster</c>. This method logs a warning if the flag appears to describe
    /// another cluster: it matches neither the initial cluster nor the result of normal membership changes.
    /// </summary>
    /// <param name="clusterId">The ID of the running cluster.</param>
    /// <param name="members">The current members, after the log is applied.</param>
    /// <param name="removed">The IDs of removed members.</param>
    public void WarnIfIgnored(ulong clusterId, IReadOnlyList<Member> members, IReadOnlyList<ulong> removed)
    {
        if (!options.NamesInitialCluster || ClusterOfFlags == clusterId || members.Count == 0 || AreTheSame(members)
            || IsOrdinary(members, removed))
            return;
        _log.ForContext("data-dir", options.DataDir).ForContext("cluster-id", $"{clusterId:x}")
            .ForContext("members", members.Select(static m => $"{m.Id:x}={string.Join(',', m.PeerUrls)}").ToArray())
            .ForContext("initial-cluster", options.InitialCluster.ToString())
            .ForContext("initial-cluster-id", $"{ClusterOfFlags:x}")
            .Warning("ignoring --initial-cluster: the data directory belongs to a member of another cluster; to start "
                + "a member of the cluster that the flag describes, give it an empty data directory. "
                + "If this member has only moved, keep its data and run 'etcdnet member update' instead");
    }

    /// <summary>
    /// A restart also ignores <c>--initial-advertise-peer-urls</c>. This method logs a warning if peer TLS was enabled
    /// or disabled without updating the stored URLs. The member then seems healthy as long as it can dial the leader.
    /// </summary>
    public void WarnIfSchemeChanged(ulong memberId, IReadOnlyList<Member> members)
    {
        if (members.Count < 2 || members.FirstOrDefault(member => member.Id == memberId) is not { } self
            || EtcdUrl.TryParseList(self.PeerUrls, out IReadOnlyList<EtcdUrl> stored) is not null)
            return;
        IEnumerable<EtcdUrl> configured = options.ListenPeerUrls.Concat(options.InitialAdvertisePeerUrls);
        if (configured.Any(url => stored.Any(other => other.IsTls == url.IsTls)))
            return;
        string advertised = string.Join(',', options.InitialAdvertisePeerUrls);
        _log.ForContext("stored-peer-urls", self.PeerUrls.ToArray())
            .ForContext("command", $"etcdnet member update {memberId:x} --peer-urls={advertised}")
            .Warning("peers cannot connect to this member, because its stored peer URLs have another scheme than its "
                + "listeners; restore the previous TLS settings, or update the URLs while the cluster has a quorum");
    }

    private IEnumerable<ulong> MembersOfFlags => options.InitialCluster.Members.Values.Select(IdOf);

    private ulong ClusterOfFlags => MemberIds.OfCluster(MembersOfFlags);

    private ulong IdOf(IReadOnlyList<EtcdUrl> urls) =>
        MemberIds.OfMember(urls.Select(static url => url.Text), options.Member.ClusterToken);

    /// <summary>
    /// Whether <c>--initial-cluster</c> lists exactly these members. It compares peer URLs instead of IDs, because
    /// earlier releases kept an upper-case URL scheme and so derived different IDs from the same flag.
    /// </summary>
    private bool AreTheSame(IReadOnlyList<Member> members) =>
        members.Count == options.InitialCluster.Members.Count
        && members.All(member => EtcdUrl.TryParseList(member.PeerUrls, out IReadOnlyList<EtcdUrl> known) is null
            && options.InitialCluster.Members.Values.Any(known.SequenceEqual));

    /// <summary>
    /// Whether membership changes explain why <c>--initial-cluster</c> differs from the current members. Operators may
    /// or may not keep the flag up to date. An unknown member in the flag may have been added and removed since. An
    /// initial member that is missing from the flag but was never removed indicates a different cluster.
    /// </summary>
    private bool IsOrdinary(IReadOnlyList<Member> members, IReadOnlyList<ulong> removed)
    {
        ulong[] named = [.. MembersOfFlags];
        int unknown = options.InitialCluster.Members.Values.Count(urls =>
            !removed.Contains(IdOf(urls)) && !members.Any(member =>
                member.Id == IdOf(urls) || member.PeerUrls.ToHashSet().SetEquals(urls.Select(static url => url.Text))));
        bool omitsFounder = members.Any(member =>
            member.Id == MemberIds.OfMember(member.PeerUrls, options.Member.ClusterToken)
            && !named.Contains(member.Id));
        return unknown <= removed.Count(id => !named.Contains(id)) && !omitsFounder;
    }
}
