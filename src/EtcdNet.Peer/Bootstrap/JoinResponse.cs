using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.Peer.Bootstrap;

/// <summary>The outcome of one request.</summary>
/// <param name="Url">The URL that was asked.</param>
/// <param name="Card">The response, or null if the request failed.</param>
/// <param name="Error">Why it failed.</param>
public sealed record JoinResponse(string Url, JoinCard? Card, string Error = "")
{
    /// <summary>Whether the host has not responded at all, not even by refusing the connection.</summary>
    public bool IsUnreachable { get; init; }
}
