namespace EtcdNet.Peer.Transport;

/// <summary>Time limits for opening a connection to a peer. As in etcd, each step has its own limit.</summary>
/// <param name="ElectionTimeout">The election timeout, which operators raise for slow machines and networks.</param>
/// <param name="Time">The clock that measures the limits.</param>
public sealed record ConnectTimeouts(TimeSpan ElectionTimeout, TimeProvider Time)
{
    /// <summary>Limit for the TLS handshake.</summary>
    public static TimeSpan Handshake { get; } = TimeSpan.FromSeconds(10);

    /// <summary>Limit for resolving the host name and opening the TCP connection.</summary>
    public TimeSpan Dial => TimeSpan.FromSeconds(1) + ElectionTimeout;

    /// <summary>The longest time that opening a connection can take.</summary>
    public TimeSpan Total(bool isTls) => isTls ? Dial + Handshake : Dial;
}
