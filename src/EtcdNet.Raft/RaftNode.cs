using EtcdNet.Raft.Reads;
using EtcdNet.Raft.Tracking;

namespace EtcdNet.Raft;

/// <summary>
/// The Raft state machine of one member, based on the Raft paper and thesis and on etcd's implementation. It uses no
/// clock, threads, disk or network. The caller supplies events (<see cref="Tick"/>, <see cref="Step"/>,
/// <see cref="Propose"/>) and performs the work that <see cref="Ready"/> returns; docs/internals/raft.md describes this
/// loop. Not thread-safe.
/// </summary>
/// <remarks>If any call throws <see cref="RaftInvariantException"/>, the node must be stopped.</remarks>
public sealed partial class RaftNode
{
    private readonly RaftOptions _options;
    private readonly ulong _id;
    private readonly RaftTrace _trace;
    private readonly RaftLog _log;
    private readonly ReadOnlyQueue _reads = new();
    private ProgressTracker _tracker;

    private ulong _term;
    private ulong _vote;
    private ulong _lead;
    private RaftRole _role;
    private int _electionElapsed;
    private int _heartbeatElapsed;
    private int _randomizedElectionTimeout;

    /// <summary>Creates a follower from the state in storage.</summary>
    /// <exception cref="ArgumentException">An option is out of range.</exception>
    public RaftNode(RaftOptions options, IRaftStorage storage)
    {
        ArgumentNullException.ThrowIfNull(options);
        ArgumentNullException.ThrowIfNull(storage);
        options.Validate();
        (_options, _id) = (options, options.Id);
        _trace = new RaftTrace(options.Logger);
        _log = new RaftLog(storage, options.AppliedWindow, _trace);
        _tracker = NewTracker();

        var (hardState, configuration) = storage.InitialState();
        RestoreConfiguration(configuration);
        LoadHardState(hardState);
        if (options.Applied > 0)
        {
            // Applied entries are committed, even if the stored commit index lags.
            _log.CommitTo(options.Applied);
            _log.AppliedTo(options.Applied, 0);
        }

        BecomeFollower(_term, 0);
        _previousSoftState = SoftState;
        _previousHardState = HardState;
        LogStart();
    }

    /// <summary>This member's ID.</summary>
    public ulong Id => _id;

    /// <summary>Current term.</summary>
    public ulong Term => _term;

    /// <summary>The leader of the current term, or 0 if it is unknown.</summary>
    public ulong Leader => _lead;

    /// <summary>This member's current role.</summary>
    public RaftRole Role => _role;

    /// <summary>Highest index known to be committed.</summary>
    public ulong CommitIndex => _log.Committed;

    /// <summary>Highest index reported as applied.</summary>
    public ulong AppliedIndex => _log.Applied;

    /// <summary>Index of the last entry of the log, durable or not.</summary>
    public ulong LastIndex => _log.LastIndex;

    /// <summary>True while a received snapshot is deferred until the entries being applied have finished.</summary>
    public bool HoldsSnapshot => _heldSnapshot is not null;

    /// <summary>The target of the leadership transfer in progress, or 0.</summary>
    public ulong LeadTransferee => _leadTransferee;

    /// <summary>A copy of the node's state. It includes the members' replication progress only on the leader.</summary>
    public RaftStatus Status => new()
    {
        Id = _id, Term = _term, Vote = _vote, Commit = _log.Committed, Applied = _log.Applied, Lead = _lead, Role = _role,
        LeadTransferee = _leadTransferee, Config = _tracker.Configuration.ToConfState(),
        Progress = _role == RaftRole.Leader ? Array.ConvertAll(_tracker.Members, m => m.ToStatus()) : [],
    };

    internal RaftLog Log => _log;

    internal ProgressTracker Tracker => _tracker;

    private SoftState SoftState => new(_lead, _role);

    private HardState HardState => new(_term, _vote, _log.Committed);

    /// <summary>Advances the logical clock by one tick.</summary>
    public void Tick()
    {
        if (_role == RaftRole.Leader)
            TickLeader();
        else
            TickElection();
    }

    /// <summary>
    /// Starts an election now, beginning with a pre-vote if <see cref="RaftOptions.PreVote"/> is enabled.
    /// </summary>
    public void Campaign() => Hup(_options.PreVote ? CampaignKind.PreElection : CampaignKind.Election);

    /// <summary>
    /// Processes a message from another member or a local worker. Stale, duplicate and unknown messages are harmless.
    /// </summary>
    public StepResult Step(Message message)
    {
        ArgumentNullException.ThrowIfNull(message);
        var fromWorker = LocalThreads.Contains(message.From);
        if (MessageTypes.IsLocal(message.Type) && !fromWorker)
            return StepResult.LocalMessageRejected;
        if (MessageTypes.IsResponse(message.Type) && !fromWorker && _tracker.Find(message.From) is null)
            return StepResult.PeerNotFound;
        if (!fromWorker && MessageTypes.NeedsTerm(message.Type) && (message.Term == 0 || message.From == 0))
            return StepResult.Malformed;
        return Handle(message);
    }

    /// <summary>
    /// Reports that a message to <paramref name="id"/> could not be delivered. The leader stops pipelining appends to
    /// that member and probes it again, one append at a time.
    /// </summary>
    public void ReportUnreachable(ulong id)
    {
        if (_role == RaftRole.Leader && _tracker.Find(id) is { } member)
            HandleUnreachable(member);
    }

    /// <summary>
    /// Reports the result of sending a snapshot to <paramref name="id"/>. Replication to that member stays paused until
    /// this is called.
    /// </summary>
    public void ReportSnapshot(ulong id, bool ok)
    {
        if (_role == RaftRole.Leader && _tracker.Find(id) is { } member)
            HandleSnapshotStatus(member, ok);
    }

    /// <summary>Reports that <see cref="RaftOptions.RetainedLog"/> has loaded entries for a member.</summary>
    public void ReportRetainedEntries(ulong id)
    {
        if (_role != RaftRole.Leader || _tracker.Find(id) is not { } member)
            return;
        var probes = member.State == ProgressState.Probe;
        while (SendAppend(member, sendIfEmpty: probes))
            probes = false;
    }

    /// <summary>
    /// Makes a follower forget its leader, so that it can vote immediately. It is ignored with lease-based reads.
    /// </summary>
    public void ForgetLeader()
    {
        if (_role == RaftRole.Follower)
            HandleForgetLeader();
    }

    /// <summary>
    /// Requests a leadership transfer to <paramref name="transferee"/>. The transfer is aborted after an election
    /// timeout.
    /// </summary>
    public void TransferLeader(ulong transferee) =>
        Handle(new Message { Type = MessageType.TransferLeader, From = transferee });

    internal void SetRandomizedElectionTimeout(int ticks) => _randomizedElectionTimeout = ticks;

    /// <summary>Checks the message's term (Raft paper §5.1), then dispatches it by type and role.</summary>
    private StepResult Handle(Message message)
    {
        if (message.Term > _term)
        {
            if (IgnoresVoteInLease(message))
                return StepResult.Handled;
            FollowHigherTerm(message);
        }
        else if (message.Term != 0 && message.Term < _term)
        {
            HandleLowerTerm(message);
            return StepResult.Handled;
        }

        switch (message.Type)
        {
            case MessageType.StorageAppendResp:
                HandleStorageAppended(message);
                return StepResult.Handled;
            case MessageType.StorageApplyResp:
                HandleStorageApplied(message);
                return StepResult.Handled;
            case MessageType.Vote or MessageType.PreVote:
                HandleVoteRequest(message);
                return StepResult.Handled;
            case MessageType.Prop:
                return HandleForwardedProposal(message);
            default:
                StepByRole(message);
                return StepResult.Handled;
        }
    }

    private void StepByRole(Message message)
    {
        switch (_role)
        {
            case RaftRole.Leader:
                StepLeader(message);
                break;
            case RaftRole.Follower:
                StepFollower(message);
                break;
            default:
                StepCandidate(message);
                break;
        }
    }

    private void FollowHigherTerm(Message message)
    {
        // Pre-vote requests and grants carry a hypothetical future term, which must not change ours. A rejection
        // carries the sender's real term.
        if (message.Type == MessageType.PreVote || (message.Type == MessageType.PreVoteResp && !message.Reject))
            return;
        _trace.Write(RaftLogLevel.Info, $"{_id:x} [term: {_term}] received a {Describe.Type(message.Type)} message with higher term from {message.From:x} [term: {message.Term}]");
        var fromLeader = message.Type is MessageType.App or MessageType.Heartbeat or MessageType.Snap;
        BecomeFollower(message.Term, fromLeader ? message.From : 0);
    }

    private void HandleLowerTerm(Message message)
    {
        switch (message.Type)
        {
            case MessageType.Heartbeat or MessageType.App
                when _options.CheckQuorum || _options.PreVote || !IsPromotable:
                // The sender is a stale leader. With PreVote or CheckQuorum, or if this node cannot campaign, it would
                // not learn the new term from our vote requests, so respond with our term to make it step down.
                Send(new Message { Type = MessageType.AppResp, To = message.From, From = _id, Term = _term });
                break;
            case MessageType.PreVote:
                // Send our term to the candidate, or it could retry indefinitely.
                LogVote("rejected", message);
                Send(new Message { Type = MessageType.PreVoteResp, To = message.From, From = _id, Term = _term, Reject = true });
                break;
            case MessageType.Vote
                when _role == RaftRole.Candidate && !_tracker.Configuration.Voters.Contains(message.From):
                // The sender may be a voter whose addition we have not applied. It gets none of our vote requests, so
                // without PreVote, our term could stay ahead of its term indefinitely.
                LogVote("rejected", message);
                Send(new() { Type = MessageType.VoteResp, To = message.From, From = _id, Term = _term, Reject = true });
                break;
            case MessageType.StorageAppendResp:
                // Ignore the confirmation of entries written in an earlier term, because they may have been overwritten
                // since. A snapshot is committed state, so its confirmation stays valid.
                if (message.Index != 0)
                    _trace.Write(RaftLogLevel.Info, $"{_id:x} [term: {_term}] ignored entry appends from a {Describe.Type(message.Type)} message with lower term [term: {message.Term}]");
                if (message.Snapshot is not null)
                    AppliedSnapshot(message.Snapshot);
                break;
            default:
                _trace.Write(RaftLogLevel.Info, $"{_id:x} [term: {_term}] ignored a {Describe.Type(message.Type)} message with lower term from {message.From:x} [term: {message.Term}]");
                break;
        }
    }

    private ProgressTracker NewTracker() => new(_options.MaxInflightMessages, _options.MaxInflightBytes);

    private void LoadHardState(HardState state)
    {
        if (state.IsEmpty)
            return;

        // The stored commit index need not be synced, so it may lag the snapshot. It must never exceed the last index.
        Invariant.Holds(state.Commit <= _log.LastIndex,
            $"state.commit {state.Commit} is out of range [{_log.Committed}, {_log.LastIndex}]");
        _log.CommitTo(state.Commit);
        (_term, _vote) = (state.Term, state.Vote);
    }

    private void LogStart()
    {
        if (!_trace.IsEnabled(RaftLogLevel.Info))
            return;
        var peers = string.Join(',', _tracker.Configuration.Voters.Ids.Select(id => $"{id:x}"));
        var last = _log.LastId;
        _trace.Write(RaftLogLevel.Info, $"newRaft {_id:x} [peers: [{peers}], term: {_term}, commit: {_log.Committed}, applied: {_log.Applied}, lastindex: {last.Index}, lastterm: {last.Term}]");
    }
}
