using System.Buffers.Binary;
using EtcdNet.Raft;
using EtcdNet.Server.Snapshots;
using Serilog;

namespace EtcdNet.Server.Consensus;

/// <summary>
/// The only owner of the <see cref="RaftNode"/>. Takes everything that waits (proposals, messages, reads, finished
/// storage work, time), steps the node, and passes on what the node wants done: writes to the <see cref="LogWriter"/>,
/// committed entries to the <see cref="Applier"/>, messages to the peers. Does no IO itself, so a slow disk never
/// keeps it from answering a heartbeat. A thread drives it through <see cref="Run"/>, a simulator through
/// <see cref="RunOnce"/>; while the thread sleeps a <see cref="StandIn"/> may have a turn.
/// </summary>
public sealed class RaftLoop
{
    private readonly RaftNode _node;
    private readonly ConsensusState _state;
    private readonly TimeProvider _time;
    private readonly ILogger _log;
    private readonly TimeSpan _tickInterval;
    // More than one client sends: the thread is worth waking.
    private const int StandInItemsMax = 8;
    private const int ReadContextBytes = 3 * sizeof(ulong);

    private readonly Mailbox<RaftInput> _inbox = new();
    private readonly Func<List<RaftInput>, bool> _isRoutine;
    private readonly Func<List<RaftInput>, bool> _isLittle;
    private readonly Func<Urgency> _turn;
    private readonly ProposalQueue _proposals;
    private readonly List<Message> _heldMessages = [];
    private List<RaftInput> _batch = [];
    private long _lastTick;
    private ulong _readsAsked;
    private bool _hasTicked;
    private int _writes;
    private bool _campaignWhenAlone;
    private bool _snapshotUnderJudgement;

    internal RaftLoop(
        RaftNode node, ConsensusState state, PendingProposals pending, TimeSpan tickInterval, TimeProvider time, ILogger log)
    {
        _node = node;
        _state = state;
        _proposals = new ProposalQueue(node, pending);
        _tickInterval = tickInterval;
        _time = time;
        _log = log.ForContext<RaftLoop>();
        _lastTick = time.GetTimestamp();
        Predicate<RaftInput> isRoutine = IsRoutine;
        _isRoutine = waiting => waiting.TrueForAll(isRoutine);
        _isLittle = waiting => waiting.Count <= StandInItemsMax && waiting.TrueForAll(isRoutine);
        _turn = () =>
        {
            Work(ticked: false);
            return WakesAt;
        };
    }

    /// <summary>The thread that may do turns in place of this one's; set before the loop runs.</summary>
    internal StandInThread? StandIn
    {
        set => _inbox.StandIn = value;
    }

    /// <summary>Takes the writes of the node; set before the loop runs.</summary>
    internal Action<Message> AppendWork { get; set; } = static _ => throw new InvalidOperationException("no log writer");

    /// <summary>Takes the committed entries; set before the loop runs.</summary>
    internal Action<Message> ApplyWork { get; set; } = static _ => throw new InvalidOperationException("no applier");

    /// <summary>Takes confirmed reads: round and index; set before the loop runs.</summary>
    internal Action<ulong, ulong> ReadConfirmed { get; set; } = static (_, _) => { };

    /// <summary>Carries messages to other members.</summary>
    internal IPeerTransport Transport { get; set; } = new NoPeers();

    /// <summary>States of other members on their way in.</summary>
    internal IncomingSnapshots Incoming { get; } = new();

    /// <summary>States of this member on their way out; set before the loop runs.</summary>
    internal OutgoingSnapshots? Outgoing { get; set; }

    /// <summary>Called on the loop's thread with the receiver of each snapshot, before it is sent.</summary>
    internal Action<ulong, SnapshotMetadata> SendingSnapshot { get; set; } = static (_, _) => { };

    /// <summary>Signals that the member has stopped, so that queued work may never run.</summary>
    internal CancellationToken Stopped { get; init; }

    /// <summary>Called on the loop's thread when leader or term have changed.</summary>
    internal Action<LeaderChange> LeaderChanged { get; set; } = static _ => { };

    /// <summary>Called on the loop's thread once a tick.</summary>
    internal Action Ticked { get; set; } = static () => { };

    /// <summary>Requests up to this id were handed to the node; none of them is held here. Loop's thread.</summary>
    internal ulong LastProposed => _proposals.LastProposed;

    /// <summary>The core, to be looked at between two calls of <see cref="RunOnce"/>.</summary>
    internal RaftNode Node => _node;

    /// <summary>Queues a proposal. False when the loop has stopped.</summary>
    internal bool Propose(ulong id, ReadOnlyMemory<byte> data) => _inbox.Post(RaftInput.Proposal(id, data), Urgency.Soon);

    /// <summary>
    /// Queues proposals that were made together, and has a turn in place of the loop's thread if that sleeps: for threads that hold nothing. False when the
    /// loop has stopped.
    /// </summary>
    internal bool ProposeHere(List<RaftInput> proposals)
    {
        bool isTaken = _inbox.PostQuietly(proposals, Urgency.Soon, out bool wouldWake);
        if (wouldWake)
            StandInWhenDue();
        return isTaken;
    }

    /// <summary>As <see cref="Step"/>, but a loop that would have been woken is left to the caller (<see cref="StandInWhenDue"/>).</summary>
    internal bool StepQuietly(Message message, out bool wouldWake) => _inbox.PostQuietly(RaftInput.Message(message), Urgency.Now, out wouldWake);

    /// <summary>Has a turn in place of the loop's thread if that sleeps and should not: for threads that hold nothing.</summary>
    internal void StandInWhenDue() => _inbox.TryStandIn(ref _batch, _isRoutine, _turn);

    /// <summary>As <see cref="Propose(ulong, ReadOnlyMemory{byte})"/>, but a loop that would have been woken is left to the caller.</summary>
    internal bool ProposeQuietly(ulong id, ReadOnlyMemory<byte> data, out bool wouldWake) =>
        _inbox.PostQuietly(RaftInput.Proposal(id, data), Urgency.Soon, out wouldWake);

    /// <summary>Queues a proposal that is made only if this member leads in a term, and refused with NotLeader otherwise. False when the loop has stopped.</summary>
    internal bool ProposeAsLeader(ulong id, ReadOnlyMemory<byte> data, ulong term) =>
        _inbox.Post(RaftInput.LeaderProposal(id, data, term), Urgency.Soon);

    /// <summary>Queues the proposal of a configuration change, in encoded form. False when the loop has stopped.</summary>
    internal bool ProposeConfChange(ulong id, EntryType type, ReadOnlyMemory<byte> change) => _inbox.Post(RaftInput.ConfChange(id, type, change));

    /// <summary>Asks the leader, which may be this member, to hand over; nothing happens when it cannot.</summary>
    internal bool TransferLeader(ulong to) => _inbox.Post(RaftInput.Transfer(to));

    /// <summary>Looks at the node on the loop's thread.</summary>
    /// <exception cref="StateMachine.Errors.EtcdException">Stopped.</exception>
    internal Task<T> InspectAsync<T>(Func<RaftNode, T> look, CancellationToken cancellation) =>
        StageCall.RunAsync(work => Post(_ => work()), () => look(_node), null, Stopped, cancellation);

    /// <summary>Queues work that needs the node. Returns false if the loop has stopped.</summary>
    internal bool Post(Action<RaftNode> work) => _inbox.Post(RaftInput.Run(work));

    /// <summary>Reports that a message to a peer was not delivered.</summary>
    internal bool ReportUnreachable(ulong peer) => _inbox.Post(RaftInput.Unreachable(peer));

    /// <summary>Reports that a peer's process has ended.</summary>
    internal bool ReportGone(ulong peer) => _inbox.Post(RaftInput.Gone(peer));

    /// <summary>Reports how sending a snapshot went.</summary>
    internal bool ReportSnapshot(ulong peer, bool ok) => _inbox.Post(RaftInput.SnapshotSent(peer, ok));

    /// <summary>Queues a message of a peer or of this member's storage threads.</summary>
    public bool Step(Message message) => _inbox.Post(RaftInput.Message(message));

    /// <summary>Queues a message that may wait until the loop is awake for something else, a tick at the latest.</summary>
    internal bool StepLazily(Message message) => _inbox.Post(RaftInput.Message(message), Urgency.Lazy);

    /// <summary>Makes the loop look at what was queued lazily.</summary>
    internal void Wake() => _inbox.Wake();

    /// <summary>Queues the confirmation of a read round.</summary>
    internal bool ReadIndex(ulong round) => _inbox.Post(RaftInput.ReadIndex(round));

    /// <summary>Reports a configuration change that the applier has applied; before the apply is reported as done.</summary>
    internal bool ConfChangeApplied(ConfChangeV2 change) => _inbox.Post(RaftInput.ConfChangeApplied(change));

    /// <summary>Lets time pass for a member that knows no leader (<see cref="FirstElection"/>).</summary>
    internal void AdvanceElection(int ticks) => _inbox.Post(RaftInput.Run(node => FirstElection.Advance(node, ticks)));

    /// <summary>Reports that everything committed before the start is applied: a member that is alone may lead at once.</summary>
    internal bool CaughtUp() => _inbox.Post(RaftInput.CaughtUp());

    /// <summary>Works until <see cref="Stop"/>.</summary>
    public void Run()
    {
        // What was committed before the start waits in the node, and nothing wakes the loop for it.
        do
            RunOnce();
        while (_inbox.Wait(UntilNextTick(), WakesAt));
    }

    /// <summary>One round in place of the loop's thread if that sleeps and little waits; time passes on that thread only.</summary>
    internal StandInTurn TryStandIn() => _inbox.TryStandIn(ref _batch, _isLittle, _turn);

    /// <summary>
    /// As <see cref="Wake"/>, for the log writer when it has nothing to write before the loop has worked: it does one round itself if the loop's thread sleeps,
    /// and saves waking it and being woken. What else there is, as an election, stays with the loop's thread.
    /// </summary>
    internal void WakeOrStandIn() => _inbox.TryStandIn(ref _batch, _isRoutine, _turn, Urgency.Now);

    /// <summary>Wakes the loop's thread for what a stand-in has left.</summary>
    internal bool WakeWhenDue() => _inbox.WakeWhenDue();

    /// <summary>Ends <see cref="Run"/> after what is queued.</summary>
    public void Stop() => _inbox.Close();

    /// <summary>One round: time, everything that waits, everything that follows from it. False when there was nothing to do.</summary>
    public bool RunOnce()
    {
        bool ticked = TickWhenDue();
        bool worked = _inbox.TryTakeAll(ref _batch);
        Work(ticked);
        return ticked || worked;
    }

    private void Work(bool ticked)
    {
        foreach (RaftInput input in _batch)
            Handle(input);
        PublishState();
        ProposeCollected(ticked);
        while (_node.HasReady)
            ProcessReady(_node.Ready());
        _state.PublishReported(_node.AppliedIndex);
        DropUnwantedSnapshot();
    }

    /// <summary>What requests bring here all the time, on this member or another. It changes neither term nor leader, and so may be done by any thread.</summary>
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
    /// The log is being written, and nobody but the log waits for entries: a proposal could not be written before that is
    /// done, which wakes the loop, so it is not worth a wake-up of its own, and more of them share the next write. With
    /// other voters each proposal leaves at once, since those write at the same time.
    /// </summary>
    private bool WritesAlone => _writes > 0 && _state.IsOnlyVoter;

    private Urgency WakesAt => WritesAlone ? Urgency.Now : Urgency.Soon;

    private TimeSpan UntilNextTick()
    {
        TimeSpan left = _tickInterval - _time.GetElapsedTime(_lastTick);
        return left > TimeSpan.Zero ? left : TimeSpan.Zero;
    }

    /// <summary>Times that the others had to wait for this leader's heartbeat for more than two intervals.</summary>
    public long LateHeartbeats { get; private set; }

    private bool TickWhenDue()
    {
        TimeSpan elapsed = _time.GetElapsedTime(_lastTick);
        if (elapsed < _tickInterval)
            return false;
        // A loop that was held up must not make up for lost time: each missed tick would bring an election nearer
        // although the messages that would have prevented it still wait in the inbox.
        _lastTick = _time.GetTimestamp();
        if (elapsed > _tickInterval * 2 && _state.IsLeader && !_state.LeadsAlone)
            LateHeartbeats++;
        // Before the first tick the process was starting.
        if (elapsed > _tickInterval * 5 && _hasTicked)
            _log.Warning("raft loop stalled for {Elapsed} (overloaded CPU?)", elapsed);
        _hasTicked = true;
        _node.Tick();
        Outgoing?.Tick();
        Ticked();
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
                var message = (Message)input.Subject!;
                if (message.Type == MessageType.StorageAppendResp)
                    _writes--;
                _snapshotUnderJudgement |= message.Type == MessageType.Snap;
                if (message.Type == MessageType.Prop && IsHandingOver)
                    _heldMessages.Add(message);
                else
                    _node.Step(message);
                break;
            case RaftInputKind.ReadIndex:
                _node.ReadIndex(ReadContext(input.Number));
                break;
            case RaftInputKind.ConfChangeApplied:
                ConfState configuration = _node.ApplyConfChange((ConfChangeV2)input.Subject!);
                _state.PublishConfiguration(configuration);
                CampaignWhenAlone();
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
                CampaignWhenAlone();
                break;
            default:
                throw new InvalidOperationException($"unknown input {input.Kind}");
        }
    }

    /// <summary>A cluster of one need not wait for an election timeout: nobody else can lead.</summary>
    private void CampaignWhenAlone()
    {
        if (_campaignWhenAlone && _node.Leader == 0 && _state.IsOnlyVoter)
            _node.Campaign();
    }

    private void ProposeCollected(bool ticked)
    {
        // Without a leader the clients wait for one until their time is over, as etcd's do; so they do while one hands over, who would
        // refuse them.
        if (_node.Leader == 0 || IsHandingOver)
        {
            _proposals.Hold(dropAbandoned: ticked);
            return;
        }
        foreach (Message message in _heldMessages)
            _node.Step(message);
        _heldMessages.Clear();
        _proposals.Propose();
    }

    /// <summary>This member leads, and waits for another one to take over: it must not append any more (Raft thesis §3.10).</summary>
    private bool IsHandingOver => _node.LeadTransferee != 0 && _node.Role == RaftRole.Leader;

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
            if (!MessageMerge.IsSuperseded(messages, i))
                Route(messages[i]);
        }
    }

    private void Route(Message message)
    {
        if (message.To == LocalThreads.Append)
        {
            if (message.Responses is [.., { Type: MessageType.StorageAppendResp }])
                _writes++;
            AppendWork(message);
        }
        else if (message.To == LocalThreads.Apply)
            ApplyWork(message);
        else if (message.Type == MessageType.Snap)
            SendSnapshot(message, message.Snapshot!);
        else
            Transport.Send(message);
    }

    private void SendSnapshot(Message message, Snapshot snapshot)
    {
        SendingSnapshot(message.To, snapshot.Metadata);
        Transport.SendSnapshot(message, Outgoing!.Take(snapshot));
    }

    /// <summary>An answer to what this member did not ask is of no interest, whoever sent it.</summary>
    private void ConfirmRead(ReadState read)
    {
        ReadOnlySpan<byte> context = read.Context.Span;
        if (context.Length == ReadContextBytes && BinaryPrimitives.ReadUInt64BigEndian(context) == _node.Id)
            ReadConfirmed(BinaryPrimitives.ReadUInt64BigEndian(context[sizeof(ulong)..]), read.Index);
    }

    /// <summary>
    /// A read is named by member and round: the leader must not take those of two members for one. Each try has a name of its own, for leaders that put it
    /// into their heartbeats: they would take a late answer to the first try for one to the second.
    /// </summary>
    private byte[] ReadContext(ulong round)
    {
        byte[] context = new byte[ReadContextBytes];
        BinaryPrimitives.WriteUInt64BigEndian(context, _node.Id);
        BinaryPrimitives.WriteUInt64BigEndian(context.AsSpan(sizeof(ulong)), round);
        BinaryPrimitives.WriteUInt64BigEndian(context.AsSpan(2 * sizeof(ulong)), ++_readsAsked);
        return context;
    }

    /// <summary>Raft does not say that it ignores a snapshot; it did when the snapshot neither came out nor is held back.</summary>
    private void DropUnwantedSnapshot()
    {
        if (!_snapshotUnderJudgement || _node.HoldsSnapshot)
            return;
        _snapshotUnderJudgement = false;
        if (Incoming.Judged() is { } unwanted)
            _log.Information("ignored a snapshot at index {Index}: this member already has that state", unwanted.Index);
    }

    /// <summary>A new term without a leader, or a leader that stays, is no news.</summary>
    private void LogLeader(LeaderChange change)
    {
        if (change.Leader == change.OldLeader)
            return;
        if (change.OldLeader == 0)
            _log.Information("elected leader {LeaderMemberId:x} at term {Term}", change.Leader, change.Term);
        else if (change.Leader == 0)
            _log.Information("lost leader {PreviousLeaderMemberId:x} at term {Term}", change.OldLeader, change.Term);
        else
            _log.Information("changed leader from {PreviousLeaderMemberId:x} to {LeaderMemberId:x} at term {Term}", change.OldLeader, change.Leader, change.Term);
    }

    private void PublishState()
    {
        if (_state.PublishLeadership(_node.Term, _node.Leader, _node.CommitIndex) is { } change)
        {
            LogLeader(change);
            LeaderChanged(change);
        }
    }
}
