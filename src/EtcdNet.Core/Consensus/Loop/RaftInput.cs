using EtcdNet.Raft;
using ConfChangeV2 = EtcdNet.Protocol.Raftpb.ConfChangeV2;

namespace EtcdNet.Core.Consensus.Loop;

/// <summary>A work item for the Raft loop. The factory methods describe each kind.</summary>
internal readonly struct RaftInput
{
    private RaftInput(RaftInputKind kind, object? subject, ulong number, ReadOnlyMemory<byte> data)
    {
        Kind = kind;
        Subject = subject;
        Number = number;
        Data = data;
    }

    public RaftInputKind Kind { get; }

    public object? Subject { get; }

    public ulong Number { get; }

    public ReadOnlyMemory<byte> Data { get; }

    /// <summary>A request to append to the log.</summary>
    public static RaftInput Proposal(ulong id, ReadOnlyMemory<byte> data) => new(RaftInputKind.Proposal, null, id, data);

    /// <summary>A request to append only if this member leads in the given term.</summary>
    public static RaftInput LeaderProposal(ulong id, ReadOnlyMemory<byte> data, ulong term) => new(RaftInputKind.LeaderProposal, term, id, data);

    /// <summary>A Raft message from a peer, or a response from the WAL writer or the applier.</summary>
    public static RaftInput Message(Message message) => new(RaftInputKind.Message, message, 0, default);

    /// <summary>
    /// A request to confirm leadership for a read round (the linearizable reads that share one ReadIndex request).
    /// </summary>
    public static RaftInput ReadIndex(ulong round) => new(RaftInputKind.ReadIndex, null, round, default);

    /// <summary>The applier has applied a configuration change.</summary>
    public static RaftInput ConfChangeApplied(ConfChangeV2 change) => new(RaftInputKind.ConfChangeApplied, change, 0, default);

    /// <summary>A configuration change to propose.</summary>
    public static RaftInput ConfChange(ulong id, EntryType type, ReadOnlyMemory<byte> change) => new(RaftInputKind.ConfChange, type, id, change);

    /// <summary>A callback that accesses the node between two messages.</summary>
    public static RaftInput Run(Action<RaftNode> work) => new(RaftInputKind.Run, work, 0, default);

    /// <summary>A report that a message to a peer was not delivered.</summary>
    public static RaftInput Unreachable(ulong peer) => new(RaftInputKind.Unreachable, null, peer, default);

    /// <summary>A report that a peer's process has exited.</summary>
    public static RaftInput Gone(ulong peer) => new(RaftInputKind.Gone, null, peer, default);

    /// <summary>The outcome of sending a snapshot to a peer.</summary>
    public static RaftInput SnapshotSent(ulong peer, bool ok) => new(ok ? RaftInputKind.SnapshotSent : RaftInputKind.SnapshotFailed, null, peer, default);

    /// <summary>A request to transfer leadership.</summary>
    public static RaftInput Transfer(ulong to) => new(RaftInputKind.Transfer, null, to, default);

    /// <summary>A report that all entries committed before startup have been applied.</summary>
    public static RaftInput CaughtUp() => new(RaftInputKind.CaughtUp, null, 0, default);
}

internal enum RaftInputKind
{
    Proposal,
    LeaderProposal,
    Message,
    ReadIndex,
    ConfChangeApplied,
    ConfChange,
    Unreachable,
    Gone,
    SnapshotSent,
    SnapshotFailed,
    Transfer,
    CaughtUp,
    Run,
}
