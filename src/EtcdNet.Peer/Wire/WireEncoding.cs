namespace EtcdNet.Peer.Wire;

/// <summary>
/// The variants of the message encoding. Every etcd release reads both, but each peer is sent the variant that its own
/// release writes, to be safe.
/// </summary>
public enum WireEncoding
{
    /// <summary>etcd 3.6: the snapshot is optional, and the vote (field 13) is included.</summary>
    Etcd36 = 0,

    /// <summary>etcd 3.4 and 3.5: the snapshot is always written, even if empty, and there is no field 13.</summary>
    Etcd35,
}
