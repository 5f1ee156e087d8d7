using EtcdNet.Peer.Transport;
using EtcdNet.StateMachine.Cluster;

namespace EtcdNet.Peer.Endpoints.Access;

/// <summary>What the peer port needs to know of a certificate that the TLS handshake has validated.</summary>
/// <param name="Key">A hash of the public key.</param>
/// <param name="Name">The common name, which may be empty.</param>
/// <param name="Covers">Returns whether the certificate is valid for a host name or address.</param>
public sealed record PeerCertificate(string Key, string Name, Func<string, bool> Covers)
{
    /// <summary>What certificates for the same purpose share: the rest of the subject, and the key usages.</summary>
    public string Kind { get; init; } = "";

    /// <summary>Whether the common name is that of a user without the root role.</summary>
    public bool IsLimitedUser { get; init; }

    /// <summary>Whether both certificates have one holder. A renewal may change the key, but keeps the name.</summary>
    internal bool IsSameAs(PeerCertificate? other) => other is not null && (Key == other.Key || IsNamed(other.Name));

    internal bool IsNamed(string name) => name.Length > 0 && name == Name;

    internal bool CoversHostOf(Member member) => member.PeerUrls.Any(CoversHostOf);

    internal bool CoversHostOf(string url) => PeerUri.Parse(url) is { } parsed && Covers(parsed.IdnHost);
}
