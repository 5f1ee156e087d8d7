namespace EtcdNet.Raft;

/// <summary>The type of a <see cref="Message"/>. The values match raftpb.MessageType.</summary>
public enum MessageType
{
    /// <summary>Local: start an election.</summary>
    Hup = 0,

    /// <summary>Local: the leader's heartbeat is due.</summary>
    Beat = 1,

    /// <summary>A proposal; a follower forwards it to the leader.</summary>
    Prop = 2,

    /// <summary>Replicates entries and the commit index from the leader to a member (Raft paper §5.3).</summary>
    App = 3,

    /// <summary>
    /// The response to <see cref="App"/> and <see cref="Snap"/>: the log matches up to Index, or the append is rejected
    /// with a hint.
    /// </summary>
    AppResp = 4,

    /// <summary>A candidate's request for a vote (Raft paper §5.2).</summary>
    Vote = 5,

    /// <summary>The response to <see cref="Vote"/>.</summary>
    VoteResp = 6,

    /// <summary>Sends a snapshot from the leader to a member (Raft paper §7).</summary>
    Snap = 7,

    /// <summary>A heartbeat from the leader to a member.</summary>
    Heartbeat = 8,

    /// <summary>The response to <see cref="Heartbeat"/>.</summary>
    HeartbeatResp = 9,

    /// <summary>Local: a message to From could not be delivered.</summary>
    Unreachable = 10,

    /// <summary>Local: reports whether a snapshot was delivered to From.</summary>
    SnapStatus = 11,

    /// <summary>Local: checks that a quorum is still in contact with the leader.</summary>
    CheckQuorum = 12,

    /// <summary>Transfers leadership to From (Raft thesis §3.10).</summary>
    TransferLeader = 13,

    /// <summary>Instructs the target of a leadership transfer to campaign immediately (Raft thesis §3.10).</summary>
    TimeoutNow = 14,

    /// <summary>Requests the index for a linearizable read (Raft thesis §6.4).</summary>
    ReadIndex = 15,

    /// <summary>The response to a forwarded <see cref="ReadIndex"/>.</summary>
    ReadIndexResp = 16,

    /// <summary>Asks whether the receiver would grant a vote (Raft thesis §9.6).</summary>
    PreVote = 17,

    /// <summary>The response to <see cref="PreVote"/>.</summary>
    PreVoteResp = 18,

    /// <summary>Local: write entries, hard state and snapshot durably, then deliver Responses.</summary>
    StorageAppend = 19,

    /// <summary>Local: a StorageAppend write is durable.</summary>
    StorageAppendResp = 20,

    /// <summary>Local: apply committed entries, then deliver Responses.</summary>
    StorageApply = 21,

    /// <summary>Local: the entries of a StorageApply message have been applied.</summary>
    StorageApplyResp = 22,

    /// <summary>Local: makes a follower forget its leader, so that it can vote immediately.</summary>
    ForgetLeader = 23,
}

/// <summary>Classifies <see cref="MessageType"/> values.</summary>
public static class MessageTypes
{
    /// <summary>Returns true for types that are never sent between members.</summary>
    public static bool IsLocal(MessageType type) => type is MessageType.Hup or MessageType.Beat or MessageType.Unreachable
        or MessageType.SnapStatus or MessageType.CheckQuorum or MessageType.StorageAppend or MessageType.StorageAppendResp
        or MessageType.StorageApply or MessageType.StorageApplyResp;

    /// <summary>Returns true for responses, which are accepted only from members of the configuration.</summary>
    public static bool IsResponse(MessageType type) => type is MessageType.AppResp or MessageType.VoteResp
        or MessageType.HeartbeatResp or MessageType.Unreachable or MessageType.ReadIndexResp or MessageType.PreVoteResp
        or MessageType.StorageAppendResp or MessageType.StorageApplyResp;

    /// <summary>
    /// Returns true for types that must carry a term. Requests that are only forwarded to the leader need not.
    /// </summary>
    public static bool NeedsTerm(MessageType type) => type is MessageType.App or MessageType.AppResp or MessageType.Vote
        or MessageType.VoteResp or MessageType.Snap or MessageType.Heartbeat or MessageType.HeartbeatResp or MessageType.TimeoutNow
        or MessageType.ReadIndexResp or MessageType.PreVote or MessageType.PreVoteResp;
}
