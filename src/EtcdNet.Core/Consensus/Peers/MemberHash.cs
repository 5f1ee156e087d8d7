namespace EtcdNet.Core.Consensus.Peers;

/// <summary>The key-value hash that a peer reported for a revision.</summary>
/// <param name="Hash">The CRC-32C, as returned by HashKV.</param>
/// <param name="CompactRevision">The compact revision on which the hash is based.</param>
/// <param name="CurrentRevision">The peer's latest revision when it responded.</param>
public readonly record struct MemberHash(uint Hash, long CompactRevision, long CurrentRevision)
{
    /// <summary>
    /// Whether the peer could not read all its records. It then reports 0, which a healthy member never does.
    /// </summary>
    public bool IsDamaged => Hash == 0;
}
