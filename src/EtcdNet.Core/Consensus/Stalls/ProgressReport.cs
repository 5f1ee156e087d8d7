using EtcdNet.Raft;

namespace EtcdNet.Core.Consensus.Stalls;

/// <summary>
/// What the leader and a follower tell each other about their progress. It travels in fields of heartbeats and their
/// responses that Raft does not use, so etcd ignores it (docs/internals/peer-protocol.md).
/// </summary>
internal readonly record struct ProgressReport
{
    private const ulong Present = 1, Unfit = 2, Unheard = 4, Starved = 8, Behind = 32, Receiving = 64, Replica = 128;
    private const int PriorityShift = 8, LinksShift = 16, PaceShift = 24, ArbitersShift = 48;
    private const ulong PaceMax = 0xFFFFFF;

    /// <summary>A follower's applied index. From the leader, the highest applied index of all members.</summary>
    public ulong Applied { get; init; }

    /// <summary>The sender's last log index, which may not be durable yet.</summary>
    public ulong Received { get; init; }

    /// <summary>
    /// The longest recent wait for a follower's disk, applier or processor. From the leader, the pace that a quorum
    /// achieves.
    /// </summary>
    public TimeSpan Pace { get; init; }

    /// <summary>The sender's <c>--etcdnet-leader-priority</c>, or -128 from an arbiter.</summary>
    public sbyte Priority { get; init; }

    /// <summary>The number of other voters to which the sender is connected.</summary>
    public byte Links { get; init; }

    /// <summary>From the leader: how many of its voting followers are arbiters with IDs below the receiver's.</summary>
    public byte ArbitersAhead { get; init; }

    /// <summary>Whether the sender should not become the leader.</summary>
    public bool IsUnfit { get; init; }

    /// <summary>From the leader: whether the receiver's responses have stopped arriving.</summary>
    public bool IsUnheard { get; init; }

    /// <summary>Whether the sender is behind the others, which may be the fault of the leader's links.</summary>
    public bool IsBehind { get; init; }

    /// <summary>Whether bytes of entries keep arriving at the sender, so that its link is at worst slow.</summary>
    public bool IsReceiving { get; init; }

    /// <summary>Whether the sender's Raft loop has recently missed ticks.</summary>
    public bool IsStarved { get; init; }

    /// <summary>Whether the sender is a replica.</summary>
    public bool IsReplica { get; init; }

    /// <summary>Returns the report in a heartbeat or its response, or null if the sender added none.</summary>
    public static ProgressReport? Of(Message message)
    {
        ulong bits = message.RejectHint;
        return (bits & Present) == 0 ? null : new ProgressReport
        {
            Applied = message.Index,
            Received = message.LogTerm,
            Pace = TimeSpan.FromMilliseconds((bits >> PaceShift) & PaceMax),
            Priority = unchecked((sbyte)(bits >> PriorityShift)),
            Links = unchecked((byte)(bits >> LinksShift)),
            ArbitersAhead = unchecked((byte)(bits >> ArbitersShift)),
            IsUnfit = (bits & Unfit) != 0,
            IsUnheard = (bits & Unheard) != 0,
            IsStarved = (bits & Starved) != 0,
            IsBehind = (bits & Behind) != 0,
            IsReceiving = (bits & Receiving) != 0,
            IsReplica = (bits & Replica) != 0,
        };
    }

    /// <summary>Returns a copy of a heartbeat or its response that carries this report.</summary>
    public Message AddTo(Message message) => new()
    {
        Type = message.Type, To = message.To, From = message.From, Term = message.Term, Commit = message.Commit,
        Context = message.Context, Index = Applied, LogTerm = Received,
        RejectHint = Present | (IsUnfit ? Unfit : 0) | (IsUnheard ? Unheard : 0) | (IsReplica ? Replica : 0)
            | (IsStarved ? Starved : 0) | (IsBehind ? Behind : 0) | (IsReceiving ? Receiving : 0)
            | ((ulong)unchecked((byte)Priority) << PriorityShift) | ((ulong)Links << LinksShift)
            | (Math.Min((ulong)Pace.TotalMilliseconds, PaceMax) << PaceShift) | ((ulong)ArbitersAhead << ArbitersShift),
    };
}
