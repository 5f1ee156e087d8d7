using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.Core.History;

/// <summary>Exchanges cards with peers. Thread-safe.</summary>
public interface IHistoryChannel
{
    /// <summary>The peers that can be dialled: the other members, and unlisted members that have dialled in.</summary>
    IReadOnlyCollection<ulong> Peers { get; }

    /// <summary>Adds a member that a peer lists to <see cref="Peers"/>.</summary>
    void Introduce(ulong member, IEnumerable<string> peerUrls);

    /// <summary>Returns whether a Raft stream to a peer is open, which shows that there is no conflict.</summary>
    bool IsConnected(ulong peer);

    /// <summary>Sends this member's card and returns the peer's, or null if the peer cannot be reached.</summary>
    /// <exception cref="PeerNotReadyException">The peer is running, but cannot describe itself yet.</exception>
    Task<HistoryCard?> ExchangeAsync(ulong peer, HistoryCard own, CancellationToken cancellation);
}

/// <summary>Thrown when a peer is still applying its log. Such a peer must not be mistaken for an absent one.</summary>
public sealed class PeerNotReadyException() : Exception("the peer is still starting");
