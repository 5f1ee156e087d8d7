using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Raft;
using EtcdNet.Server.Snapshots;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Errors;
using Serilog;

namespace EtcdNet.Server.Consensus;

/// <summary>
/// Applies committed entries in order, the only writer of the state machine. A batch becomes visible to readers before
/// its clients hear of it, so that whoever was answered finds the write. A snapshot of the leader replaces the state
/// between two batches. Then it does the housekeeping that needs the writer: slices of compaction and the start of checkpoints.
/// </summary>
internal sealed class Applier
{
    private readonly StateMachine.StateMachine _machine;
    private readonly ConsensusState _state;
    private readonly PendingProposals _pending;
    private readonly RaftLoop _loop;
    private readonly IHousekeeping _housekeeping;
    private readonly TimeProvider _time;
    private readonly ILogger _log;
    // The loop hands out no more than 1 MiB that it does not know to be applied, and may have to hear of it to go on.
    // Whatever it has handed out is applied in two batches at most, so that one of them is larger than this if it waits.
    private const int QuietBytesMax = 128 << 10;

    // Housekeeping is the applier's own, and follows what is applied.
    private const int StandInTurnsMax = 32;

    private const int CalmBatchesMin = 32;

    private readonly Mailbox<ApplierWork> _inbox = new();
    private readonly List<Message> _messages = [];
    private readonly List<Settled> _settled = [];
    private readonly AnswerBatches _answers = new();
    private List<ApplierWork> _batch = [];
    private ConfState _configuration;
    private readonly ulong _catchUpTo;
    private bool _caughtUp;
    private bool _membersChanged;
    private bool _isBatchPublished;
    private volatile bool _isAbandoned;
    private TimeSpan _requestTime;
    private readonly Func<List<ApplierWork>, bool> _isStandIns;
    private readonly Func<Urgency> _turn;
    private StandIn? _standIn;
    private int _turnsStoodIn;
    private long _calmBatches; // in a row
    private Settled? _settledByStandIn;
    private PendingProposal? _applying; // no longer pending, and not yet settled

    public Applier(
        StateMachine.StateMachine machine, ConsensusState state, PendingProposals pending, RaftLoop loop,
        IHousekeeping housekeeping, ulong committedAtStart, TimeProvider time, ILogger log)
    {
        _machine = machine;
        _state = state;
        _pending = pending;
        _loop = loop;
        _housekeeping = housekeeping;
        _catchUpTo = committedAtStart;
        _configuration = state.Configuration;
        _time = time;
        _log = log.ForContext<Applier>();
        _isStandIns = waiting => waiting is [{ Message.Entries: [var entry] }] && _standIn!.Carries(entry);
        _turn = WorkForStandIn;
    }

    /// <summary>Who may apply its own entry in place of the applier's thread; set before anything is applied.</summary>
    public StandIn StandIn
    {
        set
        {
            _standIn = value;
            _inbox.StandIn = value.Thread;
        }
    }

    /// <summary>An apply that takes longer is logged (<c>--warning-apply-duration</c>).</summary>
    public TimeSpan SlowApply { get; init; } = TimeSpan.FromMilliseconds(100);

    /// <summary>Number of batches that took too long for another reason than their requests.</summary>
    public long SlowApplies { get; private set; }

    /// <summary>Told of every request; null for none.</summary>
    public IApplyObserver? Observer { get; set; }

    /// <summary>Called after each batch, when its effects are visible.</summary>
    public Action Applied { get; set; } = static () => { };

    /// <summary>Called when the first entry of a term is applied, with that term.</summary>
    public Action<ulong> NewTermApplied { get; set; } = static _ => { };

    /// <summary>Called when the members may have changed.</summary>
    public Action MembersChanged { get; set; } = static () => { };

    /// <summary>Called when this member is part of no configuration any more: it has to stop.</summary>
    public Action Removed { get; set; } = static () => { };

    /// <summary>Called when the state was replaced by a leader's, and readers can see it.</summary>
    public Action StateReplaced { get; set; } = static () => { };

    /// <summary>The configuration as applied. Applier's thread.</summary>
    public ConfState Configuration => _configuration;

    /// <summary>The last batches had one entry each. Applier's thread.</summary>
    public bool IsCalm => _calmBatches >= CalmBatchesMin;

    /// <summary>Queues committed entries.</summary>
    public void Apply(Message work) => _inbox.Post(new ApplierWork(work, null, null));

    /// <summary>
    /// Queues a leader's state, which the log counts on already. Everything that was handed out before it is applied, and
    /// everything that follows it is queued behind it.
    /// </summary>
    public void Install(IReceivedState state) => _inbox.Post(new ApplierWork(null, null, state));

    /// <summary>Runs something on the applier's thread between two batches. False when it has stopped.</summary>
    public bool Run(Action work) => _inbox.Post(new ApplierWork(null, work, null));

    /// <summary>Works until <see cref="Stop"/>.</summary>
    public void Run()
    {
        ReportCaughtUp();
        while (_inbox.Wait(_housekeeping.HasWork ? TimeSpan.Zero : _housekeeping.Interval))
            RunOnce();
        if (!_isAbandoned)
            _housekeeping.Finish();
    }

    /// <summary>Ends <see cref="Run"/> after what is queued.</summary>
    public void Stop() => _inbox.Close();

    /// <summary>As <see cref="Stop"/>, without the last checkpoint.</summary>
    public void Abandon()
    {
        _isAbandoned = true;
        Stop();
    }

    /// <summary>
    /// After the applier's thread has ended: ends the waits that a failed batch had taken over, which no deadline would. Not sooner, or the member's own
    /// proposals would report "server stopped" before the cause is known.
    /// </summary>
    public void FailClients()
    {
        EtcdException stopped = EtcdError.Stopped.ToException();
        _applying?.Fail(stopped);
        _applying = null;
        foreach (Settled untold in _settled)
        {
            // Once the batch is visible to readers, its writes have succeeded.
            if (_isBatchPublished)
                untold.Tell();
            else
                untold.Pending.Fail(stopped);
        }
        _settled.Clear();
    }

    /// <summary>Applies the stand-in's entry in place of the applier's thread, if that sleeps and nothing else waits.</summary>
    /// <param name="settled">The client to be told when no turn is held any more; null when it has gone.</param>
    public StandInTurn TryStandIn(out Settled? settled)
    {
        _settledByStandIn = null;
        StandInTurn turn = _inbox.TryStandIn(ref _batch, _isStandIns, _turn);
        settled = _settledByStandIn;
        return turn;
    }

    /// <summary>Wakes the applier's thread for what a stand-in has left.</summary>
    public bool WakeWhenDue() => _inbox.WakeWhenDue();

    /// <summary>Applies everything that waits, then does one slice of housekeeping. False when there was nothing to do.</summary>
    public bool RunOnce()
    {
        bool worked = _inbox.TryTakeAll(ref _batch);
        foreach (ApplierWork work in _batch)
        {
            if (work.Message is { } message)
            {
                _messages.Add(message);
                continue;
            }
            ApplyBatch();
            work.Action?.Invoke();
            if (work.State is { } state)
                Replace(state);
        }
        ApplyBatch();
        return _housekeeping.Step() || worked;
    }

    private Urgency WorkForStandIn()
    {
        _messages.Add(_batch[0].Message!);
        ApplyBatch(settles: false);
        if (_settled.Count != 0)
            _settledByStandIn = _settled[0];
        _settled.Clear();
        return ++_turnsStoodIn % StandInTurnsMax == 0 ? Urgency.Lazy : Urgency.Soon;
    }

    private void ApplyBatch(bool settles = true)
    {
        if (_messages.Count == 0)
            return;
        long started = _time.GetTimestamp();
        _requestTime = TimeSpan.Zero;
        int count = 0;
        long bytes = 0;
        ulong index = 0, term = 0;
        _isBatchPublished = false;
        _machine.BeginBatch();
        foreach (Message message in _messages)
        {
            IReadOnlyList<Entry> entries = message.Entries;
            count += entries.Count;
            for (int i = 0; i < entries.Count; i++)
            {
                Entry entry = entries[i];
                bytes += entry.Data.Length;
                ApplyEntry(entry);
            }
            (index, term) = (entries[^1].Index, entries[^1].Term);
        }
        _machine.EndBatch();
        _calmBatches = count == 1 ? _calmBatches + 1 : 0;
        Observer?.Committed(_time.GetElapsedTime(started));
        _state.PublishApplied(index, term);
        _isBatchPublished = true;
        if (settles)
            Settle();
        Applied();
        foreach (Message message in _messages)
            Respond(message);
        if (bytes > QuietBytesMax)
            _loop.Wake();
        _messages.Clear();
        ReportMembers();
        ReportCaughtUp();
        WarnWhenSlow(started, count);
    }

    private void Replace(IReceivedState state)
    {
        Switch(state.Configuration);
        state.Install();
        _state.PublishApplied(_machine.ConsistentIndex, _machine.ConsistentTerm);
        _loop.Incoming.Installed();
        _log.Information("the state was replaced by the leader's snapshot at entry {Index}", _machine.ConsistentIndex);
        StateReplaced();
        Applied();
        _membersChanged = true;
        ReportMembers();
        ReportCaughtUp();
    }

    private void ReportMembers()
    {
        if (!_membersChanged)
            return;
        _membersChanged = false;
        MembersChanged();
        ulong self = _state.MemberId;
        if (_machine.Members.Removed.Contains(self) && !_configuration.Voters.Contains(self)
            && !_configuration.VotersOutgoing.Contains(self) && !_configuration.Learners.Contains(self))
            Removed();
    }

    private void ApplyEntry(in Entry entry)
    {
        // Raft hands out each entry once. A gap or a repetition here would part this member from the others for ever.
        if (entry.Index != _machine.ConsistentIndex + 1)
            throw new InvalidOperationException($"entry {entry.Index} was to be applied after entry {_machine.ConsistentIndex}");
        if (entry.Type != EntryType.Normal)
        {
            ApplyConfChange(entry);
            return;
        }
        if (entry.Data.IsEmpty)
        {
            // Raft also makes an empty entry of a configuration change that it refuses.
            bool isFirst = entry.Term > _machine.ConsistentTerm;
            _machine.ApplyEmpty(entry.Index, entry.Term);
            if (isFirst)
                NewTermApplied(entry.Term);
            return;
        }
        // The proposer of this very entry still has it in parsed form, and has made sure that all others read the same in it.
        ulong id = EntryHeader.RequestId(entry.Data.Span);
        PendingProposal? pending = _applying = id == 0 ? null : _pending.Remove(id, entry.Data.Span);
        InternalRaftRequest request = pending?.Request ?? EntryReader.Read(entry.Data.Span);
        long started = _time.GetTimestamp();
        ApplyResult result = _machine.Apply(entry.Index, entry.Term, request, isAwaited: pending is not null);
        TimeSpan took = _time.GetElapsedTime(started);
        _requestTime += took;
        Observer?.Applied(request, result, took);
        if (pending is null)
            return;
        pending.Client?.Applied(started, took);
        _settled.Add(new Settled(pending, result));
        _applying = null;
    }

    private void ApplyConfChange(in Entry entry)
    {
        _membersChanged = true;
        MembershipEntry change = MembershipEntry.Read(entry, _machine.Members, _configuration);
        if (change.Refusal is { } refusal)
            _log.Warning("rejected the configuration change at index {Index}: {Reason}", entry.Index, refusal.Message);
        Switch(change.After);
        change.Apply(_machine);
        _loop.ConfChangeApplied(change.ForRaft);
        if (change.Single is { Id: not 0 } single && (_applying = _pending.Remove(single.Id, entry.Data.Span)) is { } pending)
            _settled.Add(new Settled(pending, new ApplyResult(single, change.Refusal?.ToException())));
        _applying = null;
    }

    /// <summary>Before the members change: a removed one must not be sent away while it has a vote in a joint configuration.</summary>
    private void Switch(ConfState configuration)
    {
        _configuration = configuration;
        _state.PublishAppliedConfiguration(configuration);
    }

    private void Settle()
    {
        // If this throws, the list stays for FailClients.
        _answers.Tell(_settled);
        _settled.Clear();
    }

    private void Respond(Message message)
    {
        IReadOnlyList<Message> responses = message.Responses;
        for (int i = 0; i < responses.Count; i++)
            _loop.StepLazily(responses[i]);
    }

    private void ReportCaughtUp()
    {
        if (_caughtUp || _state.AppliedIndex < _catchUpTo)
            return;
        _caughtUp = true;
        _loop.CaughtUp();
    }

    /// <summary>What the requests took themselves is the observer's business; this is about publishing and answering.</summary>
    private void WarnWhenSlow(long started, int count)
    {
        TimeSpan took = _time.GetElapsedTime(started) - _requestTime;
        if (count == 0 || took / count < SlowApply)
            return;
        SlowApplies++;
        // Nobody waits for what was committed before the start.
        if (_state.AppliedIndex > _catchUpTo)
            _log.Warning("apply request took too long; took {Took} for {Count} entries, expected {Expected} each", took, count, SlowApply);
    }

    private readonly record struct ApplierWork(Message? Message, Action? Action, IReceivedState? State);
}
