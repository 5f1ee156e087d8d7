namespace EtcdNet.Raft;

/// <summary>
/// An immutable message between members, or between a member and its local workers. As in raftpb.Message, the meaning
/// of the fields depends on <see cref="Type"/>.
/// </summary>
public sealed class Message
{
    public MessageType Type { get; init; }

    /// <summary>Receiver: a member id or one of <see cref="LocalThreads"/>.</summary>
    public ulong To { get; init; }

    /// <summary>The sender, or 0 if the message comes from this node's caller.</summary>
    public ulong From { get; init; }

    /// <summary>
    /// The sender's term, or the election term for votes. It is 0 for local messages and forwarded requests.
    /// </summary>
    public ulong Term { get; init; }

    /// <summary>
    /// The term of the entry at <see cref="Index"/>, or at <c>RejectHint</c> in a rejected AppResp.
    /// </summary>
    public ulong LogTerm { get; init; }

    /// <summary>
    /// A log index that depends on the type. App: the index before the first entry. AppResp: the index up to which the
    /// logs match, or the rejected index. Vote: the candidate's last index. ReadIndexResp: the read index.
    /// </summary>
    public ulong Index { get; init; }

    /// <summary>The log entries in the message.</summary>
    public IReadOnlyList<Entry> Entries { get; init; } = [];

    /// <summary>
    /// The index up to which the receiver may commit. It may be lower than the sender's commit index.
    /// </summary>
    public ulong Commit { get; init; }

    /// <summary>StorageAppend only: the vote to make durable together with <see cref="Term"/> and <see cref="Commit"/>.</summary>
    public ulong Vote { get; init; }

    /// <summary>Snap, StorageAppend, StorageAppendResp: the snapshot.</summary>
    public Snapshot? Snapshot { get; init; }

    /// <summary>True if this response rejects the request.</summary>
    public bool Reject { get; init; }

    /// <summary>
    /// Rejected AppResp: the highest index at which the follower's log could still match the leader's.
    /// </summary>
    public ulong RejectHint { get; init; }

    /// <summary>Heartbeat: identifies the read to confirm. Vote: the reason for the campaign.</summary>
    public ReadOnlyMemory<byte> Context { get; init; }

    /// <summary>
    /// StorageAppend, StorageApply: the messages to deliver, in order, once the entries are durable or applied.
    /// </summary>
    public IReadOnlyList<Message> Responses { get; init; } = [];

    /// <summary>StorageAppend: the hard state to write; empty when it does not change.</summary>
    public HardState HardState => new(Term, Vote, Commit);

    internal Message Forward(ulong from, ulong to, ulong term) => new()
    {
        Type = Type, To = to, From = From == 0 ? from : From, Term = term, LogTerm = LogTerm, Index = Index, Entries = Entries,
        Commit = Commit, Snapshot = Snapshot, Reject = Reject, RejectHint = RejectHint, Context = Context,
    };

    /// <inheritdoc/>
    public override string ToString() => Describe.Message(this);
}
