namespace EtcdNet.Core.Consensus.Peers;

/// <summary>
/// What a member reports about its ability to apply v2 requests. The numeric values are sent between peers and must not
/// change.
/// </summary>
public enum V2Support
{
    /// <summary>The member did not respond.</summary>
    Unreachable = 0,

    /// <summary>The member runs etcd 3.6 or later, or an EtcdNet release without the v2 API.</summary>
    Unsupported = 1,

    /// <summary>The member runs etcd 3.5, which always keeps a v2 store.</summary>
    Etcd = 2,

    /// <summary>The member's state comes from a release without the v2 API, and it has seen no v2 write.</summary>
    Uninitialized = 3,

    /// <summary>The member's v2 store is complete, and no client has written to it.</summary>
    Unused = 4,

    /// <summary>The member's v2 store is complete, and clients have written to it.</summary>
    Used = 5,

    /// <summary>The member has missed v2 writes.</summary>
    Incomplete = 6,
}
