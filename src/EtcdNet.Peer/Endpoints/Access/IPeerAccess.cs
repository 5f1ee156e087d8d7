using System.Security.Cryptography.X509Certificates;
using EtcdNet.StateMachine.Cluster;

namespace EtcdNet.Peer.Endpoints.Access;

/// <summary>The state and the settings from which <see cref="PeerGate"/> decides. Thread-safe.</summary>
public interface IPeerAccess
{
    /// <summary>The latest member list that this member knows.</summary>
    IReadOnlyList<Member> Members { get; }

    /// <summary>The peer URLs in this member's settings, which can be newer or older than its member list.</summary>
    IReadOnlyList<string> ConfiguredUrls { get; }

    /// <summary>The certificate that this member presents to its peers, or null.</summary>
    PeerCertificate? Own { get; }

    /// <summary>Whether only the certificates of members may use the peer port now.</summary>
    bool IsRestricted { get; }

    /// <summary>Describes a caller's certificate.</summary>
    PeerCertificate Describe(X509Certificate2 certificate);
}
