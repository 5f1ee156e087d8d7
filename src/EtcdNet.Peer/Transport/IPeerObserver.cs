namespace EtcdNet.Peer.Transport;

/// <summary>Observes the traffic with peers. It is called concurrently and must return quickly.</summary>
public interface IPeerObserver
{
    /// <summary>An append message was queued for a peer.</summary>
    void AppendSent(ulong peer);

    /// <summary>An append message arrived from a peer.</summary>
    void AppendReceived(ulong peer);

    /// <summary>
    /// A periodic latency probe of a peer finished. The round-trip time is null if the peer did not respond.
    /// </summary>
    void Probed(ulong peer, TimeSpan? roundTrip);
}
