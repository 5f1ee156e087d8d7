namespace EtcdNet.Core.Consensus.Peers;

/// <summary>What a member reports about its progress and free space.</summary>
/// <param name="IsReachable">Whether the member responded at all.</param>
/// <param name="Error">Why the member provided no report; null if it did.</param>
public sealed record MemberCondition(bool IsReachable, string? Error)
{
    /// <summary>The member's applied index; null if it is unknown.</summary>
    public ulong? AppliedIndex { get; init; }

    /// <summary>
    /// Describes the limit that the member is too close to. It is empty if the member has enough free space, and null
    /// if that is unknown.
    /// </summary>
    public string? SpaceShortage { get; init; }

    /// <summary>Whether the member reports that it is a replica.</summary>
    public bool IsReplica { get; init; }
}
