using EtcdNet.Core.Consensus.Entries;
using EtcdNet.Core.Consensus.Loop;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.Consensus.Snapshots;
using EtcdNet.Core.Logging;
using EtcdNet.Core.Threading;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Raft;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Errors;
using Serilog;

namespace EtcdNet.Core.Consensus.Apply;

/// <summary>
/// Applies committed entries in order, and is the only writer of the state machine. Entries that are queued together
/// are applied as one batch. A batch becomes visible to readers before its clients get responses, so clients can read
/// their own writes. Between batches the applier installs snapshots from the leader and runs housekeeping, such as
/// compacting for a few milliseconds or starting a checkpoint.
/// </summary>
internal sealed class Applier
{
    private readonly StateMachine.StateMachine _machine;
    private readonly ConsensusState _state;
    private readonly PendingProposals _pending;
    private readonly RaftLoop _loop;
    private readonly IApplierOutput _output;
    private readonly TimeProvider _time;
    private readonly ILogger _log;
    private readonly LogThrottle _slowBatches;
    private readonly LogThrottle _rejectedChanges;
    // A batch up to this size is acknowledged without waking the Raft loop. The loop hands out at most 1 MiB of entries
    // before it waits for an acknowledgement. Those entries are applied in at most two batches, so if the loop is
    // waiting, one batch exceeds this size and wakes it.
    private const int QuietBytesMax = 128 << 10;

    private const int CalmBatchesMin = 32;

    private readonly Mailbox<ApplierWork> _inbox = new();
    private readonly List<Message> _messages = [];
    private readonly List<AppliedProposal> _settled = [];
    private List<ApplierWork> _batch = [];
    private ConfState _configuration;
    private readonly ulong _catchUpTo;
    private bool _caughtUp;
    private bool _membersChanged;
    private bool _isBatchPublished;
    private volatile bool _isAbandoned;
    private TimeSpan _requestTime;
    private long _calmBatches; // consecutive single-entry batches
    private PendingProposal? _applying; // no longer pending, but not yet completed

    public Applier(
        StateMachine.StateMachine machine, ConsensusState state, PendingProposals pending, RaftLoop loop,
        IApplierOutput output, ulong committedAtStart, TimeProvider time, ILogger log)
    {
        _machine = machine;
        _state = state;
        _pending = pending;
        _loop = loop;
        _output = output;
        _catchUpTo = committedAtStart;
        _configuration = state.Configuration;
        _time = time;
        (_slowBatches, _rejectedChanges) = (new LogThrottle(time), new LogThrottle(time));
        _log = log.ForContext<Applier>();
    }

    /// <summary>The duration above which an apply is logged as slow (<c>--warning-apply-duration</c>).</summary>
    public TimeSpan SlowApply { get; init; } = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// The number of batches of entries that were slow, not counting the time spent applying their requests.
    /// </summary>
    public long SlowApplies { get; private set; }

    /// <summary>Notified of every applied request; may be null.</summary>
    public IApplyObserver? Observer { get; set; }

    /// <summary>Gets every applied request with its error and its entry; may be null. It must be fast.</summary>
    public Action<InternalRaftRequest, EtcdException?, ReadOnlySpan<byte>>? Inspector { get; set; }

    /// <summary>The last applied configuration. Read only on the applier's thread.</summary>
    public ConfState Configuration => _configuration;

    /// <summary>Whether the recent batches had one entry each. Read only on the applier's thread.</summary>
    public bool IsLightlyLoaded => _calmBatches >= CalmBatchesMin;

    /// <summary>Queues committed entries.</summary>
    public void Apply(Message work) => _inbox.Post(new ApplierWork(work, null, null));

    /// <summary>
    /// Queues the installation of a snapshot that the WAL already refers to. It runs after the entries queued earlier
    /// and before those queued later.
    /// </summary>
    public void Install(IReceivedState state) => _inbox.Post(new ApplierWork(null, null, state));

    /// <summary>
    /// Queues work to run on the applier's thread between batches. Returns false if the applier has stopped.
    /// </summary>
    public bool Run(Action work) => _inbox.Post(new ApplierWork(null, work, null));

    /// <summary>Runs the applier until <see cref="Stop"/> is called.</summary>
    public void Run()
    {
        IHousekeeping housekeeping = _output.Housekeeping;
        ReportCaughtUp();
        while (_inbox.Wait(housekeeping.HasWork ? TimeSpan.Zero : housekeeping.Interval))
            RunOnce();
        if (!_isAbandoned)
            housekeeping.Finish();
    }

    /// <summary>Makes <see cref="Run"/> return after it has processed the queue.</summary>
    public void Stop() => _inbox.Close();

    /// <summary>Stops like <see cref="Stop"/>, but skips the final checkpoint.</summary>
    public void Abandon()
    {
        _isAbandoned = true;
        Stop();
    }

    /// <summary>
    /// Completes the proposals of a failed batch, which would otherwise wait forever because they can no longer time
    /// out. Call only after the applier's thread has exited, or the member's own proposals would report "server
    /// stopped" before the cause is known.
    /// </summary>
    public void FailClients()
    {
        EtcdException stopped = EtcdError.Stopped.ToException();
        _applying?.Fail(stopped);
        _applying = null;
        foreach (AppliedProposal untold in _settled)
        {
            // Once the batch is visible to readers, its writes have succeeded.
            if (_isBatchPublished)
                untold.Tell();
            else
                untold.Pending.Fail(stopped);
        }
        _settled.Clear();
    }

    /// <summary>
    /// Applies all queued work, then runs one slice of housekeeping. Returns false if there was nothing to do.
    /// </summary>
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
        return _output.Housekeeping.Step() || worked;
    }

    private void ApplyBatch()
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
        // Raft drops a client's next membership change unless it has learned that this one is applied.
        if (_membersChanged)
            Respond();
        Settle();
        _output.OnApplied();
        Respond();
        if (bytes > QuietBytesMax)
            _loop.Wake();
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
        _output.OnStateReplaced();
        _output.OnApplied();
        _membersChanged = true;
        ReportMembers();
        ReportCaughtUp();
    }

    private void ReportMembers()
    {
        if (!_membersChanged)
            return;
        _membersChanged = false;
        _output.OnMembersChanged();
        ulong self = _state.MemberId;
        if (_machine.Members.Removed.Contains(self) && !_configuration.Voters.Contains(self)
            && !_configuration.VotersOutgoing.Contains(self) && !_configuration.Learners.Contains(self))
            _output.OnRemoved();
    }

    private void ApplyEntry(in Entry entry)
    {
        // Raft delivers each entry once. A gap or a duplicate would make this member diverge permanently.
        if (entry.Index != _machine.ConsistentIndex + 1)
            throw new InvalidOperationException(
                $"entry {entry.Index} cannot be applied after entry {_machine.ConsistentIndex}");
        if (entry.Type != EntryType.Normal)
        {
            ApplyConfChange(entry);
            return;
        }
        if (entry.Data.IsEmpty)
        {
            // An empty entry does not always start a term: Raft also replaces a rejected configuration change with one.
            bool isFirst = entry.Term > _machine.ConsistentTerm;
            _machine.ApplyEmpty(entry.Index, entry.Term);
            if (isFirst)
                _output.OnNewTermApplied(entry.Term);
            return;
        }
        // Reuse the parsed request if it was proposed here. The proposer verified that it matches the entry.
        ulong id = EntryHeader.RequestId(entry.Data.Span);
        PendingProposal? pending = _applying = id == 0 ? null : _pending.Remove(id, entry.Data.Span);
        InternalRaftRequest request = pending?.Request ?? EntryReader.Read(entry.Data.Span);
        long started = _time.GetTimestamp();
        ApplyResult result = _machine.Apply(entry.Index, entry.Term, request, isAwaited: pending is not null);
        TimeSpan took = _time.GetElapsedTime(started);
        _requestTime += took;
        Observer?.Applied(request, result, took);
        Inspector?.Invoke(request, result.Error, entry.Data.Span);
        if (pending is null)
            return;
        pending.Client?.Applied(started, took);
        _settled.Add(new AppliedProposal(pending, result));
        _applying = null;
    }

    private void ApplyConfChange(in Entry entry)
    {
        _membersChanged = true;
        MembershipEntry change = MembershipEntry.Read(entry, _machine.Members, _configuration);
        if (change.Refusal is { } refusal)
        {
            _rejectedChanges.Admit(_log, refusal.Message)?.Warning(
                "rejected the configuration change at index {Index}: {Reason}", entry.Index, refusal.Message);
        }
        // Entries of etcd and older members contain no learner limit, so a replay with other flags might accept this.
        if (change.Refusal == EtcdError.TooManyLearners)
            _output.Housekeeping.RequestCheckpoint();
        Switch(change.After);
        change.Apply(_machine);
        _loop.ConfChangeApplied(change.ForRaft);
        if (change.Single is { Id: not 0 } single && (_applying = _pending.Remove(single.Id, entry.Data.Span)) is { } pending)
            _settled.Add(new AppliedProposal(pending, new ApplyResult(single, change.Refusal?.ToException())));
        _applying = null;
    }

    /// <summary>
    /// Publishes the applied configuration. Call before the membership changes, so that a removed member is not
    /// rejected while it still votes in a joint configuration.
    /// </summary>
    private void Switch(ConfState configuration)
    {
        _configuration = configuration;
        _state.PublishAppliedConfiguration(configuration);
    }

    private void Settle()
    {
        // Clear the list only afterwards: if notifying the clients throws, FailClients completes the proposals in it.
        foreach (AppliedProposal settled in _settled)
            settled.Tell();
        _settled.Clear();
    }

    private void Respond()
    {
        foreach (Message message in _messages)
        {
            IReadOnlyList<Message> responses = message.Responses;
            for (int i = 0; i < responses.Count; i++)
                _loop.StepLazily(responses[i]);
        }
        _messages.Clear();
    }

    private void ReportCaughtUp()
    {
        if (_caughtUp || _state.AppliedIndex < _catchUpTo)
            return;
        _caughtUp = true;
        _loop.CaughtUp();
    }

    /// <summary>
    /// Warns if a batch took too long to become visible and to notify its clients. The time spent applying its requests
    /// is excluded, because the observer reports it.
    /// </summary>
    private void WarnWhenSlow(long started, int count)
    {
        TimeSpan took = _time.GetElapsedTime(started) - _requestTime;
        if (count == 0 || took / count < SlowApply)
            return;
        SlowApplies++;
        // No client waits for entries that were committed before startup.
        if (_state.AppliedIndex > _catchUpTo)
        {
            _slowBatches.Admit(_log)?.Warning(
                "apply request took too long; took {Took} for {Count} entries, expected {Expected} each",
                took, count, SlowApply);
        }
    }

    private readonly record struct ApplierWork(Message? Message, Action? Action, IReceivedState? State);
}
