namespace EtcdNet.Raft;

/// <summary>The role of a member. The values match etcd's StateType.</summary>
public enum RaftRole
{
    /// <summary>Responds to leaders and candidates.</summary>
    Follower = 0,

    /// <summary>Requests votes to become the leader.</summary>
    Candidate = 1,

    /// <summary>Orders proposals and replicates the log.</summary>
    Leader = 2,

    /// <summary>Checks whether it could win an election (Raft thesis §9.6).</summary>
    PreCandidate = 3,
}

/// <summary>Volatile state that is not persisted.</summary>
/// <param name="Leader">The leader of the current term, or 0 if it is unknown.</param>
/// <param name="Role">This member's role.</param>
public readonly record struct SoftState(ulong Leader, RaftRole Role);

/// <summary>A read may be served once everything up to <paramref name="Index"/> is applied (Raft thesis §6.4).</summary>
/// <param name="Index">Read index.</param>
/// <param name="Context">The bytes passed to <see cref="RaftNode.ReadIndex"/>.</param>
public readonly record struct ReadState(ulong Index, ReadOnlyMemory<byte> Context);

/// <summary>
/// Pending work for the caller. In sync mode, persist <see cref="Entries"/>, <see cref="HardState"/> and
/// <see cref="Snapshot"/>, send <see cref="Messages"/>, apply <see cref="CommittedEntries"/>, and then call
/// <see cref="RaftNode.Advance"/>. In async mode, writes and applies are messages to <see cref="LocalThreads"/>, and
/// the corresponding fields are only informational.
/// </summary>
public sealed class Ready
{
    /// <summary>The new soft state, or null if the leader and role are unchanged.</summary>
    public SoftState? SoftState { get; init; }

    /// <summary>
    /// The new hard state, or null if it is unchanged. In sync mode, persist it before sending <see cref="Messages"/>.
    /// </summary>
    public HardState? HardState { get; init; }

    /// <summary>The read indexes that are now known for earlier ReadIndex requests.</summary>
    public IReadOnlyList<ReadState> ReadStates { get; init; } = [];

    /// <summary>The entries to append. They replace any stored entries from their first index onward.</summary>
    public IReadOnlyList<Entry> Entries { get; init; } = [];

    /// <summary>A snapshot that replaces the log and the state machine.</summary>
    public Snapshot? Snapshot { get; init; }

    /// <summary>Entries to apply, in order, after <see cref="Snapshot"/>.</summary>
    public IReadOnlyList<Entry> CommittedEntries { get; init; } = [];

    /// <summary>Messages for other members and, in async mode, for the local workers.</summary>
    public IReadOnlyList<Message> Messages { get; init; } = [];

    /// <summary>True if the write must be fsynced. If false, losing the write in a crash is safe.</summary>
    public bool MustSync { get; init; }
}
