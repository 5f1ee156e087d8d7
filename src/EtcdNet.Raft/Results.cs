namespace EtcdNet.Raft;

/// <summary>
/// The result of a proposal. Any result except <see cref="Accepted"/> means that the proposal is not in any log and can
/// be retried.
/// </summary>
public enum ProposeResult
{
    /// <summary>
    /// The proposal was appended to the leader's log or forwarded to the leader. It can still be lost if the leader
    /// fails.
    /// </summary>
    Accepted = 0,

    /// <summary>No leader is known.</summary>
    DroppedNoLeader,

    /// <summary>A leadership transfer is in progress.</summary>
    DroppedTransfer,

    /// <summary><see cref="RaftOptions.MaxUncommittedEntriesSize"/> would be exceeded.</summary>
    DroppedTooMuchUncommitted,

    /// <summary>This leader is no longer in the configuration.</summary>
    DroppedRemoved,

    /// <summary>This follower must not forward (<see cref="RaftOptions.DisableProposalForwarding"/>).</summary>
    DroppedForwardingDisabled,
}

/// <summary>The result of passing a message to <see cref="RaftNode.Step"/>.</summary>
public enum StepResult
{
    /// <summary>The message was processed, or ignored as stale.</summary>
    Handled = 0,

    /// <summary>The message is a response from a member outside the configuration.</summary>
    PeerNotFound,

    /// <summary>The message has a local type but did not come from a local worker.</summary>
    LocalMessageRejected,

    /// <summary>The message is a forwarded proposal that was dropped.</summary>
    ProposalDropped,

    /// <summary>The message lacks a required term or sender.</summary>
    Malformed,
}
