namespace EtcdNet.Raft;

/// <summary>How the leader confirms its leadership before serving a read (Raft thesis §6.4).</summary>
public enum ReadOnlyOption
{
    /// <summary>Confirms it with a round of heartbeats to a quorum. This does not depend on clocks.</summary>
    Safe = 0,

    /// <summary>
    /// Relies on the lease from <see cref="RaftOptions.CheckQuorum"/>. This requires bounded clock drift.
    /// </summary>
    LeaseBased = 1,
}

/// <summary>The settings of a <see cref="RaftNode"/>. Sizes are in bytes and times in ticks.</summary>
public sealed class RaftOptions
{
    /// <summary>This member's ID. It must not be 0 or one of <see cref="LocalThreads"/>.</summary>
    public required ulong Id { get; init; }

    /// <summary>Ticks without a leader before an election; the real timeout is random in [this, 2 × this).</summary>
    public int ElectionTick { get; init; } = 10;

    /// <summary>Ticks between heartbeats; less than <see cref="ElectionTick"/>.</summary>
    public int HeartbeatTick { get; init; } = 1;

    /// <summary>The index that the state machine had applied before startup, or 0 if it is unknown.</summary>
    public ulong Applied { get; init; }

    /// <summary>
    /// If true (async mode), writes and applies are requested and acknowledged through messages to and from
    /// <c>LocalThreads</c>, instead of through Ready and Advance.
    /// </summary>
    public bool AsyncStorageWrites { get; init; }

    /// <summary>
    /// Whether a follower repeats its last response when an append only advances the commit index, as in etcd. At low
    /// write rates, these responses are a quarter of all messages.
    /// </summary>
    public bool AcknowledgesCommits { get; init; } = true;

    /// <summary>
    /// The maximum size of the entries in one append message, but at least one entry is sent. etcd uses 1 MiB.
    /// </summary>
    public ulong MaxSizePerMessage { get; init; } = 1 << 20;

    /// <summary>
    /// The maximum size of committed entries being applied at once; 0 means <see cref="MaxSizePerMessage"/>.
    /// </summary>
    public ulong MaxCommittedSizePerReady { get; init; }

    /// <summary>The maximum payload size of the leader's uncommitted entries; 0 means no limit.</summary>
    public ulong MaxUncommittedEntriesSize { get; init; }

    /// <summary>The maximum number of in-flight append messages per member. etcd uses 512.</summary>
    public int MaxInflightMessages { get; init; } = 512;

    /// <summary>
    /// The maximum in-flight payload size per member. It must be 0 (no limit) or at least
    /// <see cref="MaxSizePerMessage"/>.
    /// </summary>
    public ulong MaxInflightBytes { get; init; }

    /// <summary>Supplies compacted entries to members that would otherwise need a snapshot; null for none.</summary>
    public IRetainedLog? RetainedLog { get; init; }

    /// <summary>
    /// The maximum number of in-flight append messages to a member that is served from <see cref="RetainedLog"/>. These
    /// entries are loaded only to be sent, so each message costs extra memory. Other messages share their entries with
    /// the in-memory log.
    /// </summary>
    public int MaxInflightRetainedMessages { get; init; } = 8;

    /// <summary>
    /// If true, a leader steps down after an election timeout without contact with a quorum, and voters ignore vote
    /// requests for an election timeout after they hear from the leader (the leader's lease).
    /// </summary>
    public bool CheckQuorum { get; init; }

    /// <summary>If true, a member runs a pre-vote before it increments its term (Raft thesis §9.6).</summary>
    public bool PreVote { get; init; }

    /// <summary>How reads are confirmed. <see cref="Raft.ReadOnlyOption.LeaseBased"/> needs <see cref="CheckQuorum"/>.</summary>
    public ReadOnlyOption ReadOnlyOption { get; init; }

    /// <summary>If true, a follower drops proposals instead of forwarding them to the leader.</summary>
    public bool DisableProposalForwarding { get; init; }

    /// <summary>
    /// If true, configuration changes enter the log without validation. The caller must validate them when applying.
    /// </summary>
    public bool DisableConfChangeValidation { get; init; }

    /// <summary>If true, a leader steps down immediately when it is removed or demoted to a learner.</summary>
    public bool StepDownOnRemoval { get; init; }

    /// <summary>
    /// If true, a learner forgets a leader that is silent for an election timeout, as a voter does by campaigning.
    /// </summary>
    public bool LearnerForgetsLeader { get; init; }

    /// <summary>
    /// Ticks by which this member campaigns later than the others, so that it rarely leads. It votes as early as they
    /// do. Once it has rejected a candidate for an outdated log, it skips the delay until a leader is known.
    /// </summary>
    public int CampaignDelayTicks { get; init; }

    /// <summary>The source of randomized election timeouts. The caller seeds it to make runs reproducible.</summary>
    public required Random Random { get; init; }

    /// <summary>Receives log lines; null for none.</summary>
    public IRaftLogger? Logger { get; init; }

    internal ulong AppliedWindow => MaxCommittedSizePerReady == 0 ? MaxSizePerMessage : MaxCommittedSizePerReady;

    internal ulong UncommittedLimit => MaxUncommittedEntriesSize == 0 ? ulong.MaxValue : MaxUncommittedEntriesSize;

    internal void Validate()
    {
        Check(Id != 0 && !LocalThreads.Contains(Id), nameof(Id), "must be a member id");
        Check(HeartbeatTick > 0, nameof(HeartbeatTick), "must be greater than 0");
        Check(ElectionTick > HeartbeatTick, nameof(ElectionTick), "must be greater than the heartbeat tick");
        Check(CampaignDelayTicks >= 0, nameof(CampaignDelayTicks), "must not be negative");
        Check(MaxSizePerMessage > 0 || MaxCommittedSizePerReady > 0, nameof(MaxCommittedSizePerReady),
            "must be greater than 0 when the message size is 0");
        Check(MaxInflightMessages > 0, nameof(MaxInflightMessages), "must be greater than 0");
        Check(MaxInflightRetainedMessages > 0, nameof(MaxInflightRetainedMessages), "must be greater than 0");
        Check(MaxInflightBytes == 0 || MaxInflightBytes >= MaxSizePerMessage, nameof(MaxInflightBytes),
            "must be 0 or at least the message size");
        Check(ReadOnlyOption != ReadOnlyOption.LeaseBased || CheckQuorum, nameof(CheckQuorum), "must be on for lease based reads");
        Check(Random is not null, nameof(Random), "is required");
    }

    private static void Check(bool valid, string name, string rule)
    {
        if (!valid)
            throw new ArgumentException($"{name} {rule}", name);
    }
}
