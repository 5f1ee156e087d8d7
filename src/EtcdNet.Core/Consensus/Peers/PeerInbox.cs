using EtcdNet.Core.Consensus.Loop;
using EtcdNet.Core.Consensus.Snapshots;
using EtcdNet.Raft;
using EtcdNet.StateMachine.Cluster;

namespace EtcdNet.Core.Consensus.Peers;

/// <summary>Receives Raft messages and delivery reports from the peer transport. Thread-safe.</summary>
internal sealed class PeerInbox(
    ConsensusState state, RaftLoop loop, MembershipStore members, IncomingSnapshots snapshots, IStateStore states)
    : IThreadPoolWorkItem
{
    private int _isTurnPosted;

    /// <summary>Returns whether the disk or the applier is too far behind to accept more entries.</summary>
    public required Func<bool> IsBacklogFull { get; init; }

    public ulong MemberId => state.MemberId;

    public ulong ClusterId => state.ClusterId;

    /// <summary>
    /// Returns whether a member has been removed, in which case its messages are rejected (etcd responds with 410
    /// Gone). A member that is leaving through a joint configuration still votes (Raft paper §6).
    /// </summary>
    public bool IsRemoved(ulong id) =>
        members.Removed.Contains(id) && !state.AppliedConfiguration.VotersOutgoing.Contains(id);

    /// <summary>Validates and queues a message from a peer.</summary>
    /// <param name="peer">The sender, as identified by the connection.</param>
    /// <param name="message">Any message except <see cref="MessageType.Snap"/>, which arrives with its state.</param>
    /// <param name="post">
    /// Schedules work to run after the current batch of messages; null if batches are unknown.
    /// </param>
    public ReceiveResult Receive(ulong peer, Message message, Action<IThreadPoolWorkItem>? post = null)
    {
        if (message.Type == MessageType.Snap)
            return ReceiveResult.Refused;
        if (Validate(peer, message) is var verdict and not ReceiveResult.Taken)
            return verdict;
        // Raft treats this as a lost message: the leader sends the entries again after a heartbeat.
        if (message is { Type: MessageType.App, Entries.Count: > 0 } && IsBacklogFull())
            return ReceiveResult.Taken;
        if (message is { Type: MessageType.App or MessageType.Prop, Entries.Count: > 0 } && !loop.TryAdmit(message))
            return ReceiveResult.Taken;
        if (!loop.StepWithoutWake(message, out bool wouldWake))
            return ReceiveResult.Stopped;
        if (!wouldWake)
            return ReceiveResult.Taken;
        if (post is null)
            loop.RunInlineWhenDue();
        else if (Interlocked.Exchange(ref _isTurnPosted, 1) == 0)
            PostTurn(post);
        return ReceiveResult.Taken;
    }

    private void PostTurn(Action<IThreadPoolWorkItem> post)
    {
        try
        {
            post(this);
        }
        catch
        {
            // Scheduling failed. Clear the flag so that the next message schedules the Raft loop again.
            Volatile.Write(ref _isTurnPosted, 0);
            throw;
        }
    }

    /// <summary>Runs the Raft loop inline, or wakes it, to process the received messages.</summary>
    public void Execute()
    {
        Volatile.Write(ref _isTurnPosted, 0);
        loop.RunInlineWhenDue();
    }

    /// <summary>
    /// Reads and verifies a snapshot's state, then passes the snapshot to Raft. Blocks on the stream, so call it on a
    /// dedicated thread. Returns <see cref="ReceiveResult.Busy"/> while another snapshot is in progress.
    /// </summary>
    /// <exception cref="InvalidDataException">
    /// The stream does not contain the announced state. Nothing was changed.
    /// </exception>
    /// <exception cref="IOException">Reading the stream failed. Nothing was changed.</exception>
    public ReceiveResult ReceiveSnapshot(ulong peer, Message message, Stream state)
    {
        if (message.Type != MessageType.Snap || message.Snapshot is not { IsEmpty: false } snapshot)
            return ReceiveResult.Refused;
        if (Validate(peer, message) is var result and not ReceiveResult.Taken)
            return result;
        if (!snapshots.TryBegin())
            return ReceiveResult.Busy;
        IReceivedState received;
        try
        {
            received = states.Receive(snapshot, state);
        }
        catch
        {
            snapshots.Fail();
            throw;
        }
        snapshots.Offer(received);
        if (loop.Step(message))
            return ReceiveResult.Taken;
        snapshots.TakeRejected();
        return ReceiveResult.Stopped;
    }

    /// <summary>Reports that a message to a peer could not be delivered.</summary>
    public void ReportUnreachable(ulong peer) => loop.ReportUnreachable(peer);

    /// <summary>Reports that a peer's process has exited: its connections closed, and it refuses new ones.</summary>
    public void ReportGone(ulong peer) => loop.ReportGone(peer);

    /// <summary>Reports whether a snapshot reached a peer.</summary>
    public void ReportSnapshot(ulong peer, bool ok) => loop.ReportSnapshot(peer, ok);

    private ReceiveResult Validate(ulong peer, Message message)
    {
        // Check only the direct sender. A member that forwards a removed member's request is not itself removed.
        if (IsRemoved(peer))
            return ReceiveResult.Removed;
        // Forwarded requests keep the ID of their origin. All other messages must come from the peer itself.
        bool mayBePassedOn = message.Type is MessageType.Prop or MessageType.ReadIndex or MessageType.TransferLeader;
        bool isHonest = message.To == MemberId && !LocalThreads.Contains(message.From)
            && !MessageTypes.IsLocal(message.Type)
            && message.Responses.Count == 0 && (mayBePassedOn || message.From == peer);
        return isHonest ? ReceiveResult.Taken : ReceiveResult.Refused;
    }
}

/// <summary>The outcome of receiving a message from a peer.</summary>
public enum ReceiveResult
{
    /// <summary>Handed to Raft.</summary>
    Taken,

    /// <summary>The sender has been removed from the cluster.</summary>
    Removed,

    /// <summary>The message has the wrong recipient or sender, or a type that peers do not send.</summary>
    Refused,

    /// <summary>Another snapshot is in progress.</summary>
    Busy,

    /// <summary>This member is stopping.</summary>
    Stopped,
}
