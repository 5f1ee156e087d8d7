using EtcdNet.Peer.Wire;

namespace EtcdNet.Peer.Transport;

/// <summary>The result of asking a member for its report.</summary>
/// <param name="IsReachable">Whether the member responded, with or without a report.</param>
/// <param name="Error">Why the report is missing; null if the peer sent it.</param>
public sealed record PeerObservation(bool IsReachable, string? Error)
{
    /// <summary>Whether a server responded that is not this member of this cluster.</summary>
    public bool IsOtherServer { get; init; }

    /// <summary>The member's report.</summary>
    public PeerReport? Report { get; init; }

    /// <summary>The EtcdNet version; null for etcd, or if it is unknown.</summary>
    public string? EtcdNetVersion { get; init; }

    /// <summary>The etcd version of a member that provides no reports; otherwise null.</summary>
    public string? EtcdVersion { get; init; }

    /// <summary>The member's clock minus this member's clock; null if it was not measured.</summary>
    public TimeSpan? ClockOffset { get; init; }

    /// <summary>The maximum error of <see cref="ClockOffset"/>: half the round trip of the measurement.</summary>
    public TimeSpan ClockUncertainty { get; init; }
}
