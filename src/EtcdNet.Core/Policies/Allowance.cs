namespace EtcdNet.Core.Policies;

/// <summary>
/// The kinds of requests that other requests must not starve. A client has a separate allowance for each, with the
/// rates of its policy entry.
/// </summary>
public enum Allowance
{
    /// <summary>Deletions that free nothing.</summary>
    EmptyDeletions,

    /// <summary>Conditional deletions that read a key instead. Beyond the allowance, the normal limits apply.</summary>
    DeletionReads,

    /// <summary>Alarm requests, which health checks send.</summary>
    Alarms,

    /// <summary>TTL refreshes of v2 keys. Beyond the allowance, the normal limits apply.</summary>
    V2Refreshes,

    /// <summary>Creations of v3 watches. Beyond the allowance, they wait.</summary>
    WatchCreations,
}
