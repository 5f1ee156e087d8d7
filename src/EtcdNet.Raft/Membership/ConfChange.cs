namespace EtcdNet.Raft;

/// <summary>The kind of membership change. The values match raftpb.ConfChangeType.</summary>
public enum ConfChangeType
{
    /// <summary>Adds a voter or promotes a learner.</summary>
    AddNode = 0,

    /// <summary>Removes a member.</summary>
    RemoveNode = 1,

    /// <summary>Has no effect in Raft; it only carries the caller's context.</summary>
    UpdateNode = 2,

    /// <summary>Adds a learner or demotes a voter.</summary>
    AddLearnerNode = 3,
}

/// <summary>Controls how a <see cref="ConfChangeV2"/> uses joint consensus. The values match raftpb.</summary>
public enum ConfChangeTransition
{
    /// <summary>Uses a joint configuration only if more than one member changes, and leaves it automatically.</summary>
    Auto = 0,

    /// <summary>Always uses a joint configuration, and leaves it automatically.</summary>
    JointImplicit = 1,

    /// <summary>
    /// Always uses a joint configuration. The caller leaves it by proposing an empty <see cref="ConfChangeV2"/>.
    /// </summary>
    JointExplicit = 2,
}

/// <summary>A change to one member.</summary>
/// <param name="Type">The kind of change.</param>
/// <param name="NodeId">
/// The affected member. A change with ID 0 has no effect, so the caller applies a change that it has rejected with this
/// ID.
/// </param>
public readonly record struct ConfChangeSingle(ConfChangeType Type, ulong NodeId);

/// <summary>A single-member configuration change (raftpb.ConfChange), the only kind that etcd proposes.</summary>
public sealed record ConfChange
{
    /// <summary>An ID that the caller uses to match the result to its request. Raft ignores it.</summary>
    public ulong Id { get; init; }

    /// <summary>The kind of change.</summary>
    public ConfChangeType Type { get; init; }

    /// <summary>The affected member.</summary>
    public ulong NodeId { get; init; }

    /// <summary>Caller data that is opaque to Raft. etcd stores the member as JSON here.</summary>
    public ReadOnlyMemory<byte> Context { get; init; }

    /// <summary>Converts this change to a <see cref="ConfChangeV2"/>.</summary>
    public ConfChangeV2 AsV2() => new() { Changes = [new ConfChangeSingle(Type, NodeId)], Context = Context };
}

/// <summary>A configuration change for any number of members (raftpb.ConfChangeV2; Raft paper §6).</summary>
public sealed record ConfChangeV2
{
    /// <summary>Controls whether a joint configuration is used and how it is left.</summary>
    public ConfChangeTransition Transition { get; init; }

    /// <summary>
    /// The changes, applied in order. An empty list with <see cref="ConfChangeTransition.Auto"/> leaves the joint
    /// configuration.
    /// </summary>
    public IReadOnlyList<ConfChangeSingle> Changes { get; init; } = [];

    /// <summary>Caller data that is opaque to Raft.</summary>
    public ReadOnlyMemory<byte> Context { get; init; }

    /// <summary>True if this change leaves the joint configuration.</summary>
    public bool LeavesJoint => Transition == ConfChangeTransition.Auto && Changes.Count == 0;

    /// <summary>
    /// True if this change enters a joint configuration, either on request or because several members change.
    /// </summary>
    public bool EntersJoint => Transition != ConfChangeTransition.Auto || Changes.Count > 1;

    /// <summary>True if the leader leaves the joint configuration automatically.</summary>
    public bool AutoLeave => Transition != ConfChangeTransition.JointExplicit;
}
