using EtcdNet.Raft.Tracking;

namespace EtcdNet.Raft;

/// <summary>A copy of a node's state at one moment.</summary>
public sealed record RaftStatus
{
    /// <summary>The member's ID.</summary>
    public ulong Id { get; init; }

    /// <summary>Current term.</summary>
    public ulong Term { get; init; }

    /// <summary>Member voted for in this term, 0 for none.</summary>
    public ulong Vote { get; init; }

    /// <summary>Highest index known to be committed.</summary>
    public ulong Commit { get; init; }

    /// <summary>Highest index reported as applied.</summary>
    public ulong Applied { get; init; }

    /// <summary>The current leader, or 0 if it is unknown.</summary>
    public ulong Lead { get; init; }

    /// <summary>The target of the leadership transfer in progress, or 0.</summary>
    public ulong LeadTransferee { get; init; }

    /// <summary>The member's role.</summary>
    public RaftRole Role { get; init; }

    /// <summary>The member's current configuration.</summary>
    public required ConfState Config { get; init; }

    /// <summary>The replication progress of every member, sorted by ID. It is empty except on the leader.</summary>
    public IReadOnlyList<ProgressStatus> Progress { get; init; } = [];
}
