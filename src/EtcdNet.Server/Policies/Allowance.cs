namespace EtcdNet.Server.Policies;

/// <summary>
/// The kinds of requests that are delayed instead of rejected. A client has a separate allowance for each, with the
/// rates of its policy entry, so that no other kind of request can starve them.
/// </summary>
public enum Allowance
{
    /// <summary>Deletions that free nothing.</summary>
    EmptyDeletions,

    /// <summary>Conditional deletions that read a key instead. Beyond the allowance, the normal limits apply.</summary>
    DeletionReads,

    /// <summary>Alarm requests, which health checks send.</summary>
    Alarms,

    /// <summary>Deletions of v2 keys.</summary>
    V2Deletions,

    /// <summary>TTL refreshes of v2 keys, which correspond to lease renewals.</summary>
    V2Refreshes,
}
