namespace EtcdNet.Peer.Transport;

/// <summary>A peer responded to a request with an error.</summary>
internal sealed class PeerRefusedException(string message, bool isRemoved = false) : Exception(message)
{
    /// <summary>Whether the peer reports that this member was removed from the cluster.</summary>
    public bool IsRemoved { get; } = isRemoved;

    /// <summary>
    /// Whether the peer does not know this member. This can be temporary, because the members of a new cluster learn of
    /// each other from the Raft log.
    /// </summary>
    public bool IsUnknown { get; init; }

    /// <summary>
    /// Returns operator advice for one of etcd's rejection messages, or null for other messages. Both members log it.
    /// </summary>
    public static string? Advice(string refusal) => refusal switch
    {
        PeerHeaders.ClusterMismatch =>
            "the two members belong to different clusters; compare --initial-cluster and --initial-cluster-token, and start a joining member with an empty data directory",
        PeerHeaders.HistoryMismatch =>
            "the two members have different data; see \"Members belong to different histories\" in "
            + "docs/operations/recovery.md",
        PeerHeaders.IncompatibleVersion => "the releases of the two members cannot run in one cluster; upgrade the older one first",
        PeerHeaders.UnknownSender => "the receiver does not know the sender yet, or is stopping; "
            + "if this persists, add the sender with 'etcdnet member add'",
        PeerHeaders.WrongReceiver => "the sender expects another member at this URL; compare the peer URLs with "
            + "'etcdnet member list --consistency s'",
        _ => null,
    };
}
