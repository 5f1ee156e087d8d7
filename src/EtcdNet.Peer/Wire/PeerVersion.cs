using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Core.Versioning;

namespace EtcdNet.Peer.Wire;

/// <summary>The response of <c>/version</c> on the peer port. etcd sends only the first two fields.</summary>
internal sealed record PeerVersion(
    string? Etcdserver = null, string? Etcdcluster = null, string? Etcdnet = null, V2Support? EtcdnetV2 = null)
{
    /// <summary>Returns the reported support of the v2 API, or else infers it from the member's version.</summary>
    public V2Support SupportOfV2() => EtcdnetV2 switch
    {
        { } reported when Enum.IsDefined(reported) => reported,
        null when Etcdnet is null && EtcdVersion.Minor(Etcdserver) is { Major: 3, Minor: 5 } => V2Support.Etcd,
        _ => V2Support.Unsupported,
    };
}
