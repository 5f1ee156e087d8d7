using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Core.Versioning;
using EtcdNet.StateMachine.Cluster;
using Serilog;

namespace EtcdNet.Core.Membership;

/// <summary>
/// Reports peers that run an EtcdNet release with which this one cannot share a cluster. Every member checks, because
/// the leader may be the old one. It keeps replicating with such a peer, which the quorum may need.
/// </summary>
internal sealed class OldPeerMonitor(
    ulong self, MembershipStore members, Func<IPeerClient?> client, TimeProvider time, ILogger log)
{
    /// <summary>The previous release.</summary>
    private const string OldestPeer = "0.5.0";

    private static readonly TimeSpan s_retry = TimeSpan.FromSeconds(4);
    private static readonly TimeSpan s_interval = TimeSpan.FromMinutes(1);

    private readonly ILogger _log = log.ForContext<OldPeerMonitor>();
    private Dictionary<ulong, long> _answeredAt = [];

    /// <summary>Checks the peers until cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellation)
    {
        while (true)
        {
            await Task.Delay(s_retry, time, cancellation).ConfigureAwait(false);
            await CheckAsync(cancellation).ConfigureAwait(false);
        }
    }

    /// <summary>Asks each peer that has not answered within the last minute. Calls must not overlap.</summary>
    public async Task CheckAsync(CancellationToken cancellation)
    {
        if (client() is not { } link)
            return;
        _answeredAt = _answeredAt.Where(answer => time.GetElapsedTime(answer.Value) < s_interval).ToDictionary();
        foreach (Member member in members.Members)
        {
            if (member.Id == self || _answeredAt.ContainsKey(member.Id))
                continue;
            if (await link.AskEtcdNetVersionAsync(member.Id, cancellation).ConfigureAwait(false) is not { } release)
                continue;
            _answeredAt[member.Id] = time.GetTimestamp();
            if (EtcdVersion.Minor(release) is { } version && version < EtcdVersion.Minor(OldestPeer))
            {
                _log.Error(
                    "member {RemotePeerId:x} ({PeerUrls:l}) runs EtcdNet {Release:l}, which is too old to share a "
                    + "cluster with this member; upgrade it to {OldestPeer:l} or later",
                    member.Id, string.Join(", ", member.PeerUrls), release, OldestPeer);
            }
        }
    }
}
