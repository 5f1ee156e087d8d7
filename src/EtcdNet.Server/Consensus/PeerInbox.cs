using EtcdNet.Raft;
using EtcdNet.Server.Snapshots;
using EtcdNet.StateMachine.Cluster;

namespace EtcdNet.Server.Consensus;

/// <summary>Where a transport hands in what it received from the other members, and what became of its sending. Any thread.</summary>
internal sealed class PeerInbox : IThreadPoolWorkItem
{
    private readonly ConsensusState _state;
    private readonly RaftLoop _loop;
    private readonly MemberStore _members;
    private readonly IncomingSnapshots _snapshots;
    private readonly IStateStore _states;
    private int _isTurnPosted;

    public PeerInbox(ConsensusState state, RaftLoop loop, MemberStore members, IncomingSnapshots snapshots, IStateStore states)
    {
        (_state, _loop, _members, _snapshots, _states) = (state, loop, members, snapshots, states);
    }

    /// <summary>Returns whether the applier is so far behind that no more entries should be accepted.</summary>
    public Func<bool> IsApplyBacklogFull { get; init; } = static () => false;

    /// <summary>This member.</summary>
    public ulong MemberId => _state.MemberId;

    /// <summary>Its cluster.</summary>
    public ulong ClusterId => _state.ClusterId;

    /// <summary>
    /// True for a former member: it is told so instead of being heard (etcd answers it 410 Gone). One that is on its way out
    /// through a joint configuration still has its vote (Raft paper §6).
    /// </summary>
    public bool IsRemoved(ulong id) => _members.Removed.Contains(id) && !_state.AppliedConfiguration.VotersOutgoing.Contains(id);

    /// <summary>Takes a message that came from member <paramref name="peer"/>.</summary>
    /// <param name="peer">Who sent it, as far as the connection proves it.</param>
    /// <param name="message">Anything but a <see cref="MessageType.Snap"/>, which comes with its state.</param>
    /// <param name="post">Runs work when the messages that have come together are received; null: nobody knows which those are.</param>
    public ReceiveResult Receive(ulong peer, Message message, Action<IThreadPoolWorkItem>? post = null)
    {
        if (message.Type == MessageType.Snap)
            return ReceiveResult.Refused;
        if (Validate(peer, message) is var verdict and not ReceiveResult.Taken)
            return verdict;
        // Raft treats this as a lost message: the leader sends the entries again after a heartbeat.
        if (message is { Type: MessageType.App, Entries.Count: > 0 } && IsApplyBacklogFull())
            return ReceiveResult.Taken;
        if (!_loop.StepQuietly(message, out bool wouldWake))
            return ReceiveResult.Stopped;
        if (!wouldWake)
            return ReceiveResult.Taken;
        if (post is null)
            _loop.StandInWhenDue();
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
            // The next message tries again.
            Volatile.Write(ref _isTurnPosted, 0);
            throw;
        }
    }

    /// <summary>Handles what was received.</summary>
    public void Execute()
    {
        Volatile.Write(ref _isTurnPosted, 0);
        _loop.StandInWhenDue();
    }

    /// <summary>
    /// Takes a snapshot: reads its state, proves it, and hands both to Raft. Blocks on the stream, so
    /// call it on a thread of its own. One at a time: <see cref="ReceiveResult.Busy"/> while another one is under way.
    /// </summary>
    /// <exception cref="InvalidDataException">The stream does not hold the state that it should; nothing changed.</exception>
    /// <exception cref="IOException">The stream broke; nothing changed.</exception>
    public ReceiveResult ReceiveSnapshot(ulong peer, Message message, Stream state)
    {
        if (message.Type != MessageType.Snap || message.Snapshot is not { IsEmpty: false } snapshot)
            return ReceiveResult.Refused;
        if (Validate(peer, message) is var result and not ReceiveResult.Taken)
            return result;
        if (!_snapshots.TryBegin())
            return ReceiveResult.Busy;
        IReceivedState received;
        try
        {
            received = _states.Receive(snapshot, state);
        }
        catch
        {
            _snapshots.Fail();
            throw;
        }
        _snapshots.Offer(received);
        if (_loop.Step(message))
            return ReceiveResult.Taken;
        _snapshots.Judged();
        return ReceiveResult.Stopped;
    }

    /// <summary>A message to that member could not be delivered.</summary>
    public void ReportUnreachable(ulong peer) => _loop.ReportUnreachable(peer);

    /// <summary>That member's process has ended: its connections closed, and it takes no new ones.</summary>
    public void ReportGone(ulong peer) => _loop.ReportGone(peer);

    /// <summary>Whether a snapshot has reached that member.</summary>
    public void ReportSnapshot(ulong peer, bool ok) => _loop.ReportSnapshot(peer, ok);

    private ReceiveResult Validate(ulong peer, Message message)
    {
        // Only the sender is told: a member that passes on what a former member asked is none itself.
        if (IsRemoved(peer))
            return ReceiveResult.Removed;
        // Requests that were passed on keep the name of who asked first; everything else is said by the sender itself.
        bool mayBePassedOn = message.Type is MessageType.Prop or MessageType.ReadIndex or MessageType.TransferLeader;
        bool isHonest = message.To == MemberId && !LocalThreads.Contains(message.From) && !MessageTypes.IsLocal(message.Type)
            && message.Responses.Count == 0 && (mayBePassedOn || message.From == peer);
        return isHonest ? ReceiveResult.Taken : ReceiveResult.Refused;
    }
}

/// <summary>What became of something received.</summary>
public enum ReceiveResult
{
    /// <summary>Handed to Raft.</summary>
    Taken,

    /// <summary>The sender is no member any more.</summary>
    Removed,

    /// <summary>It is not for this member, not from who it says, or of a kind that members do not send.</summary>
    Refused,

    /// <summary>Another snapshot is under way.</summary>
    Busy,

    /// <summary>This member is stopping.</summary>
    Stopped,
}
