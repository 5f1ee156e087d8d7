namespace EtcdNet.Raft;

/// <summary>The kind of payload in an <see cref="Entry"/>. The values match raftpb.EntryType.</summary>
public enum EntryType
{
    /// <summary>A state machine request, or the empty first entry of a term.</summary>
    Normal = 0,

    /// <summary>A membership change for one member (raftpb.ConfChange).</summary>
    ConfChange = 1,

    /// <summary>
    /// A membership change for several members, possibly using joint consensus (raftpb.ConfChangeV2).
    /// </summary>
    ConfChangeV2 = 2,
}

/// <summary>An entry of the replicated log (Raft paper §5.3).</summary>
/// <param name="Type">The format of <paramref name="Data"/>.</param>
/// <param name="Term">The term of the leader that appended the entry.</param>
/// <param name="Index">The position in the log, starting at 1.</param>
/// <param name="Data">The payload. It is opaque to Raft and must not be modified.</param>
public readonly record struct Entry(EntryType Type, ulong Term, ulong Index, ReadOnlyMemory<byte> Data)
{
    /// <summary>The term and index, which uniquely identify the entry (log matching, Raft paper §5.3).</summary>
    public EntryId Id => new(Term, Index);
}

/// <summary>
/// Identifies a log entry. If two entries have the same ID, they and all preceding entries are identical.
/// </summary>
public readonly record struct EntryId(ulong Term, ulong Index);
