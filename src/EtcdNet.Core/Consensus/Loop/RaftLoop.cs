using System.Buffers.Binary;
using EtcdNet.Core.Consensus.Apply;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.Consensus.Snapshots;
using EtcdNet.Core.Logging;
using EtcdNet.Core.Threading;
using EtcdNet.Raft;
using Serilog;
using ConfChangeV2 = EtcdNet.Protocol.Raftpb.ConfChangeV2;

namespace EtcdNet.Core.Consensus.Loop;

/// <summary>
/// Owns and drives the <see cref="RaftNode"/>. Each iteration feeds it all queued input (proposals, messages, reads,
/// storage responses and ticks) and routes its output: writes to the <see cref="WalWriter"/>, committed entries to the
/// <see cref="Applier"/>, and messages to peers. The loop does no I/O, so a slow disk never delays heartbeats. A thread
/// drives it with <see cref="Run"/> and a simulator with <see cref="RunOnce"/>. While the thread sleeps, another
/// thread may run an iteration.
/// </summary>
public sealed class RaftLoop
{
    private readonly RaftNode _node;
    private readonly ConsensusState _state;
    private readonly TimeProvider _time;
    private readonly ILogger _log;
    private readonly LogThrottle _stalls;
    private readonly TimeSpan _tickInterval;
    private const int ReadContextBytes = 3 * sizeof(ulong);

    private readonly Mailbox<RaftInput> _inbox = new();
    private readonly IRaftLoopOutput _output;
    private readonly Func<List<RaftInput>, bool> _isRoutine;
    private readonly Func<List<RaftInput>, bool> _suitsWalWriter;
    private readonly Func<Urgency> _turn;
    private readonly ProposalQueue _proposals;
    private readonly EntryLimits _limits;
    private List<RaftInput> _batch = [];
    private long _receivedBytes;
    private long _receivedSmallBytes;
    private long _lastTick;
    private ulong _readsAsked;
    private bool _hasTicked;
    private int _writes;
    private bool _campaignWhenAlone;
    private bool _snapshotPending;

    internal RaftLoop(
        RaftNode node, ConsensusState state, PendingProposals pending, IRaftLoopOutput output,
        TimeSpan tickInterval, EntryLimits limits, TimeProvider time, ILogger log)
    {
        _output = output;
        _node = node;
        _state = state;
        _proposals = new ProposalQueue(node, pending, new ProposalWindow(limits, state, pending), limits);
        _limits = limits;
        Forwarded = new ForwardedProposals(node, limits);
        _tickInterval = tickInterval;
        _time = time;
        _log = log.ForContext<RaftLoop>();
        _stalls = new LogThrottle(time);
        _lastTick = time.GetTimestamp();
        Predicate<RaftInput> isRoutine = IsRoutine;
        _isRoutine = waiting => waiting.TrueForAll(isRoutine);
        _suitsWalWriter = waiting => !output.AwaitsWal && _isRoutine(waiting);
        _turn = () =>
        {
            Work(ticked: false);
            return WakesAt;
        };
    }

    /// <summary>Tracks the snapshot that is being received.</summary>
    internal IncomingSnapshots Incoming { get; } = new();

    /// <summary>Signals that the member has stopped, so that queued work may never run.</summary>
    internal CancellationToken Stopped { get; init; }

    /// <summary>The node does not tick or campaign before this completes. Set it before running the loop.</summary>
    internal Task Admitted { get; set; } = Task.CompletedTask;

    /// <summary>Returns whether the election timer is paused.</summary>
    public required Func<bool> DefersElection { get; init; }

    /// <summary>Returns whether a follower keeps proposals to itself.</summary>
    public required Func<bool> HoldsProposals { get; init; }

    /// <summary>The waiting proposals of other members.</summary>
    internal ForwardedProposals Forwarded { get; }

    /// <summary>The proposals that wait for a leader. Access it only on the loop's thread.</summary>
    internal ProposalQueue Queued => _proposals;

    /// <summary>The Raft node. Access it only between calls of <see cref="RunOnce"/>.</summary>
    internal RaftNode Node => _node;

    /// <summary>Counts a peer's entries. Returns false if too many have arrived since the last iteration.</summary>
    internal bool TryAdmit(Message message)
    {
        long bytes = EntryLimits.PayloadOf(message);
        ref long received = ref _limits.IsSmallProposal(message) ? ref _receivedSmallBytes : ref _receivedBytes;
        bool hasRoom = Interlocked.Add(ref received, bytes) - bytes < _limits.QueueBytes;
        if (!hasRoom && message.Type == MessageType.Prop)
            Forwarded.Dropped?.Invoke();
        return hasRoom;
    }

    /// <summary>Queues a proposal. False when the loop has stopped.</summary>
    internal bool Propose(ulong id, ReadOnlyMemory<byte> data) =>
        _inbox.Post(RaftInput.Proposal(id, data), Urgency.Soon);

    /// <summary>
    /// Queues a proposal and runs the loop inline if it is asleep. The caller must not hold a lock or own a
    /// stage. Returns false if the loop has stopped.
    /// </summary>
    internal bool ProposeInline(ulong id, ReadOnlyMemory<byte> data)
    {
        bool isTaken = _inbox.PostWithoutWake(RaftInput.Proposal(id, data), Urgency.Soon, out bool wouldWake);
        if (wouldWake)
            RunInlineWhenDue();
        return isTaken;
    }

    /// <summary>
    /// Queues a message like <see cref="Step"/>, but without waking the loop. If <c>wouldWake</c> is true, the caller
    /// must call <see cref="RunInlineWhenDue"/>.
    /// </summary>
    internal bool StepWithoutWake(Message message, out bool wouldWake) =>
        _inbox.PostWithoutWake(RaftInput.Message(message), Urgency.Now, out wouldWake);

    /// <summary>
    /// Runs the loop inline if it is asleep and has work. The caller must not hold a lock or own a stage.
    /// </summary>
    internal void RunInlineWhenDue() => _inbox.TryRunInline(ref _batch, _isRoutine, _turn);

    /// <summary>
    /// Queues a proposal that fails with NotLeader unless this member leads in the given term. Returns false if the
    /// loop has stopped.
    /// </summary>
    internal bool ProposeAsLeader(ulong id, ReadOnlyMemory<byte> data, ulong term) =>
        _inbox.Post(RaftInput.LeaderProposal(id, data, term), Urgency.Soon);

    /// <summary>Queues the proposal of an encoded configuration change. False when the loop has stopped.</summary>
    internal bool ProposeConfChange(ulong id, EntryType type, ReadOnlyMemory<byte> change) =>
        _inbox.Post(RaftInput.ConfChange(id, type, change));

    /// <summary>Queues a configuration change that fails with NotLeader unless this member leads in the term.</summary>
    internal bool ProposeConfChangeAsLeader(ulong id, EntryType type, ReadOnlyMemory<byte> change, ulong term) =>
        Post(_ => _proposals.AddConfChange(id, type, change, term));

    /// <summary>Asks the leader, which may be this member, to transfer leadership. Does nothing if it cannot.</summary>
    internal bool TransferLeader(ulong to) => _inbox.Post(RaftInput.Transfer(to));

    /// <summary>Runs a function that reads the node on the loop's thread.</summary>
    /// <exception cref="StateMachine.Errors.EtcdException">Stopped.</exception>
    internal Task<T> InspectAsync<T>(Func<RaftNode, T> look, CancellationToken cancellation) =>
        StageCall.RunAsync(work => Post(_ => work()), () => look(_node), null, Stopped, cancellation);

    /// <summary>Queues work that needs the node. Returns false if the loop has stopped.</summary>
    internal bool Post(Action<RaftNode> work) => _inbox.Post(RaftInput.Run(work));

    /// <summary>Reports that a message to a peer was not delivered.</summary>
    internal bool ReportUnreachable(ulong peer) => _inbox.Post(RaftInput.Unreachable(peer));

    /// <summary>Reports that a peer's process has exited.</summary>
    internal bool ReportGone(ulong peer) => _inbox.Post(RaftInput.Gone(peer));

    /// <summary>Reports the outcome of sending a snapshot.</summary>
    internal bool ReportSnapshot(ulong peer, bool ok) => _inbox.Post(RaftInput.SnapshotSent(peer, ok));

    /// <summary>Queues a Raft message from a peer, the WAL writer or the applier.</summary>
    public bool Step(Message message) => _inbox.Post(RaftInput.Message(message));

    /// <summary>Queues a message without waking the loop. It is processed at the next tick at the latest.</summary>
    internal bool StepLazily(Message message) => _inbox.Post(RaftInput.Message(message), Urgency.Lazy);

    /// <summary>Wakes the loop to process the messages that <c>StepLazily</c> queued.</summary>
    internal void Wake() => _inbox.Wake();

    /// <summary>
    /// Queues a ReadIndex request for a read round (the linearizable reads that share one such request).
    /// </summary>
    internal bool ReadIndex(ulong round) => _inbox.Post(RaftInput.ReadIndex(round));

    /// <summary>Reports an applied configuration change. Call before reporting its entry as applied.</summary>
    internal bool ConfChangeApplied(ConfChangeV2 change) => _inbox.Post(RaftInput.ConfChangeApplied(change));

    /// <summary>Advances the election timer if no leader is known (<see cref="FirstElection"/>).</summary>
    internal void AdvanceElection(int ticks) => _inbox.Post(RaftInput.Run(node => FirstElection.Advance(node, ticks)));

    /// <summary>
    /// Reports that all entries committed before startup are applied, so a sole voter may campaign at once.
    /// </summary>
    internal bool CaughtUp() => _inbox.Post(RaftInput.CaughtUp());

    /// <summary>Runs the loop until <see cref="Stop"/> is called.</summary>
    public void Run()
    {
        // Run once first: entries committed before startup are ready in the node, and nothing wakes the loop for them.
        do
            RunOnce();
        while (_inbox.Wait(UntilNextTick(), WakesAt));
    }

    /// <summary>
    /// Like <see cref="Wake"/>, but runs the loop inline if it is asleep and the calling WAL writer has nothing to
    /// write, which saves two wake-ups. Non-routine work, such as an election, stays on the loop's thread.
    /// </summary>
    internal void WakeOrRunInline() => _inbox.TryRunInline(ref _batch, _suitsWalWriter, _turn, Urgency.Now);

    /// <summary>Makes <see cref="Run"/> return after it has processed the queue.</summary>
    public void Stop() => _inbox.Close();

    /// <summary>
    /// Ticks if due, then processes all queued input and the resulting output. Returns false if there was nothing to
    /// do.
    /// </summary>
    public bool RunOnce()
    {
        bool ticked = TickWhenDue();
        bool worked = _inbox.TryTakeAll(ref _batch);
        Work(ticked);
        return ticked || worked;
    }

    private void Work(bool ticked)
    {
        Volatile.Write(ref _receivedBytes, 0);
        Volatile.Write(ref _receivedSmallBytes, 0);
        foreach (RaftInput input in _batch)
            Handle(input);
        PublishState();
        ProposeCollected(ticked);
        while (_node.HasReady)
            ProcessReady(_node.Ready());
        _state.PublishReported(_node.AppliedIndex);
        DropUnwantedSnapshot();
    }

    /// <summary>
    /// Returns whether an input is ordinary request traffic. Such input changes neither the term nor the leader, so any
    /// thread may process it inline.
    /// </summary>
    private bool IsRoutine(RaftInput input) => input.Kind is RaftInputKind.Proposal or RaftInputKind.ReadIndex
        || (input is { Kind: RaftInputKind.Message, Subject: Message message } && message.Type switch
        {
            MessageType.StorageAppendResp or MessageType.StorageApplyResp => message.Snapshot is null,
            MessageType.Prop or MessageType.ReadIndex => true,
            MessageType.AppResp or MessageType.HeartbeatResp or MessageType.ReadIndexResp => message.Term <= _node.Term,
            MessageType.App or MessageType.Heartbeat => message.Term == _node.Term && message.From == _node.Leader,
            _ => false,
        });

    /// <summary>
    /// Whether a WAL write is in flight on the only voter. New proposals must wait for that write, whose completion
    /// wakes the loop, so they need no wake-up and can share the next write. With other voters, proposals are sent
    /// immediately, because those voters write in parallel.
    /// </summary>
    private bool IsWritingAsSoleVoter => _writes > 0 && _state.IsOnlyVoter;

    private Urgency WakesAt => IsWritingAsSoleVoter ? Urgency.Now : Urgency.Soon;

    private TimeSpan UntilNextTick()
    {
        TimeSpan left = _tickInterval - _time.GetElapsedTime(_lastTick);
        return left > TimeSpan.Zero ? left : TimeSpan.Zero;
    }

    /// <summary>The number of times that this leader's heartbeat came after more than two intervals.</summary>
    public long LateHeartbeats { get; private set; }

    private bool TickWhenDue()
    {
        TimeSpan elapsed = _time.GetElapsedTime(_lastTick);
        if (elapsed < _tickInterval)
            return false;
        // Do not make up for missed ticks. They could trigger an election while the messages that would prevent it are
        // still in the inbox.
        _lastTick = _time.GetTimestamp();
        if (elapsed > _tickInterval * 2 && _state.IsLeader && !_state.IsSoleLeader)
            LateHeartbeats++;
        // A delay before the first tick is only startup time.
        if (elapsed > _tickInterval * 5 && _hasTicked)
            _stalls.Admit(_log)?.Warning("raft loop stalled for {Elapsed} (overloaded CPU?)", elapsed);
        _hasTicked = true;
        if (Admitted.IsCompleted && !DefersElection())
            _node.Tick();
        Forwarded.Tick();
        _output.OnTick();
        return true;
    }

    private void Handle(in RaftInput input)
    {
        switch (input.Kind)
        {
            case RaftInputKind.Proposal:
                _proposals.Add(input.Number, input.Data);
                break;
            case RaftInputKind.LeaderProposal:
                _proposals.Add(input.Number, input.Data, (ulong)input.Subject!);
                break;
            case RaftInputKind.Message:
                HandleMessage((Message)input.Subject!);
                break;
            case RaftInputKind.ReadIndex:
                _node.ReadIndex(ReadContext(input.Number));
                break;
            case RaftInputKind.ConfChangeApplied:
                ConfState configuration = _node.ApplyConfChange((ConfChangeV2)input.Subject!);
                _state.PublishConfiguration(configuration);
                CampaignIfSoleVoter();
                break;
            case RaftInputKind.ConfChange:
                _proposals.AddConfChange(input.Number, (EntryType)input.Subject!, input.Data);
                break;
            case RaftInputKind.Unreachable:
                _node.ReportUnreachable(input.Number);
                break;
            case RaftInputKind.Gone:
                _node.ReportGone(input.Number);
                break;
            case RaftInputKind.SnapshotSent or RaftInputKind.SnapshotFailed:
                _node.ReportSnapshot(input.Number, input.Kind == RaftInputKind.SnapshotSent);
                break;
            case RaftInputKind.Transfer:
                _node.TransferLeader(input.Number);
                break;
            case RaftInputKind.Run:
                ((Action<RaftNode>)input.Subject!)(_node);
                break;
            case RaftInputKind.CaughtUp:
                _campaignWhenAlone = true;
                CampaignIfSoleVoter();
                break;
            default:
                throw new InvalidOperationException($"unknown input {input.Kind}");
        }
    }

    private void HandleMessage(Message message)
    {
        if (message.Type == MessageType.StorageAppendResp)
            _writes--;
        _snapshotPending |= message.Type == MessageType.Snap;
        if (message.Type == MessageType.Prop)
        {
            Forwarded.Receive(message, IsTransferringLeadership);
            return;
        }
        bool isFollower = _node.Role == RaftRole.Follower && _node.Leader != 0;
        _node.Step(message);
        if (message.Term != _node.Term)
            return;
        if (message.Type is MessageType.Heartbeat or MessageType.HeartbeatResp)
            _output.OnHeartbeat(message);
        // A leader with bad links chose a successor that lacks entries of ours and cannot win, so run in its place.
        // With more than three voters, it may win without this vote.
        else if (message is { Type: MessageType.Vote, Context.IsEmpty: false } && isFollower && _node.Leader == 0
            && _node.Status is { Vote: 0, Config.Voters.Count: 3 })
            _node.Campaign();
    }

    /// <summary>
    /// Campaigns at once if this member is the only voter, because no other member can become leader.
    /// </summary>
    private void CampaignIfSoleVoter()
    {
        if (_campaignWhenAlone && _node.Leader == 0 && _state.IsOnlyVoter)
            _node.Campaign();
    }

    private void ProposeCollected(bool ticked)
    {
        // As in etcd, proposals wait for a leader until they time out. They also wait during a leadership transfer,
        // when the leader would drop them.
        if (_node.Leader == 0 || IsTransferringLeadership || (!_state.IsLeader && HoldsProposals()))
        {
            _proposals.Hold(ticked);
            return;
        }
        Forwarded.Release();
        _proposals.Propose(ticked);
    }

    /// <summary>
    /// Whether this leader is transferring leadership and must not append entries (Raft thesis §3.10).
    /// </summary>
    private bool IsTransferringLeadership => _node.LeadTransferee != 0 && _node.Role == RaftRole.Leader;

    private void ProcessReady(Ready ready)
    {
        if (ready.SoftState is { } || ready.HardState is { })
            PublishState();
        if (ready.Snapshot is { } snapshot)
        {
            Incoming.Accept(snapshot.Metadata);
            _state.PublishConfiguration(snapshot.Metadata.ConfState);
        }
        IReadOnlyList<ReadState> reads = ready.ReadStates;
        for (int i = 0; i < reads.Count; i++)
            ConfirmRead(reads[i]);
        IReadOnlyList<Message> messages = ready.Messages;
        for (int i = 0; i < messages.Count; i++)
        {
            if (!MessageCoalescer.IsSuperseded(messages, i))
                Route(messages[i]);
        }
    }

    private void Route(Message message)
    {
        if (message.To != LocalThreads.Append && message.To != LocalThreads.Apply)
            _state.PublishSharedCommit(_node.CommitIndex);
        if (message.To == LocalThreads.Append)
        {
            if (message.Responses is [.., { Type: MessageType.StorageAppendResp }])
                _writes++;
            _output.Append(message);
        }
        else if (message.To == LocalThreads.Apply)
            _output.Apply(message);
        else if (message.Type == MessageType.Snap)
            _output.SendSnapshot(message, message.Snapshot!);
        else
            _output.Send(message);
    }

    /// <summary>Confirms a read round. Responses to requests that this member did not send are ignored.</summary>
    private void ConfirmRead(ReadState read)
    {
        ReadOnlySpan<byte> context = read.Context.Span;
        if (context.Length == ReadContextBytes && BinaryPrimitives.ReadUInt64BigEndian(context) == _node.Id)
            _output.OnReadConfirmed(BinaryPrimitives.ReadUInt64BigEndian(context[sizeof(ulong)..]), read.Index);
    }

    /// <summary>
    /// Builds a ReadIndex context from the member ID, the round and an attempt counter. The ID separates the reads of
    /// different members. The counter is for leaders that put the context in heartbeats, which could mistake a late
    /// response to one attempt for a response to the next.
    /// </summary>
    private byte[] ReadContext(ulong round)
    {
        byte[] context = new byte[ReadContextBytes];
        BinaryPrimitives.WriteUInt64BigEndian(context, _node.Id);
        BinaryPrimitives.WriteUInt64BigEndian(context.AsSpan(sizeof(ulong)), round);
        BinaryPrimitives.WriteUInt64BigEndian(context.AsSpan(2 * sizeof(ulong)), ++_readsAsked);
        return context;
    }

    /// <summary>
    /// Discards a snapshot that Raft ignored. Raft does not report this, so it is inferred when the snapshot was
    /// neither returned in a Ready nor is still held.
    /// </summary>
    private void DropUnwantedSnapshot()
    {
        if (!_snapshotPending || _node.HoldsSnapshot)
            return;
        _snapshotPending = false;
        if (Incoming.TakeRejected() is { } unwanted)
            _log.Information("ignored a snapshot at index {Index}: this member already has that state", unwanted.Index);
    }

    /// <summary>Logs a leader change. A new term with the same leader, or still without one, is not logged.</summary>
    private void LogLeader(LeaderChange change)
    {
        if (change.Leader == change.OldLeader)
            return;
        if (change.OldLeader == 0)
            _log.Information("elected leader {LeaderMemberId:x} at term {Term}", change.Leader, change.Term);
        else if (change.Leader == 0)
            _log.Information("lost leader {PreviousLeaderMemberId:x} at term {Term}", change.OldLeader, change.Term);
        else
            _log.Information("changed leader from {PreviousLeaderMemberId:x} to {LeaderMemberId:x} at term {Term}",
                change.OldLeader, change.Leader, change.Term);
    }

    private void PublishState()
    {
        if (_state.PublishLeadership(_node.Term, _node.Leader, _node.CommitIndex) is { } change)
        {
            LogLeader(change);
            _output.OnLeaderChanged(change);
        }
    }
}
