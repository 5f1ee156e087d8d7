using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Core.Consensus.Reads;

/// <summary>
/// Makes reads linearizable with ReadIndex (Raft thesis §6.4). One round of leadership confirmation serves all reads
/// that are waiting when it starts. Later reads wait for the next round, because a round covers only the writes
/// acknowledged before it.
/// </summary>
internal sealed class ReadIndexGate : IReadIndexGate
{
    private readonly ConsensusState _state;
    private readonly Func<ulong, bool> _startRound;
    private readonly TimeProvider _time;
    private readonly TimeSpan _requestTimeout;
    private readonly TimeSpan _retryInterval = TimeSpan.FromMilliseconds(500);
    private readonly Lock _gate = new();
    private readonly List<ReadRound> _waitingForApply = [];

    // Holds every confirmation round until its reads have been notified, so that no read is left waiting if the thread
    // that should notify them fails.
    private readonly List<ReadRound> _open = [];
    private ReadRound? _next;
    private ReadRound? _running;
    private ulong _lastRound;
    private Exception? _closedBy;

    /// <param name="lastRound">
    /// Rounds are numbered from this value plus one. The numbers must be unique across members, because the leader
    /// confirms the followers' rounds.
    /// </param>
    /// <param name="state">Provides the applied index and the single-voter fast path.</param>
    /// <param name="startRound">Asks the Raft loop for a confirmation, and returns false if it has stopped.</param>
    /// <param name="requestTimeout">The total time that a read may wait.</param>
    /// <param name="time">The clock.</param>
    public ReadIndexGate(ulong lastRound, ConsensusState state, Func<ulong, bool> startRound, TimeSpan requestTimeout, TimeProvider time)
    {
        _lastRound = lastRound;
        _state = state;
        _startRound = startRound;
        _requestTimeout = requestTimeout;
        _time = time;
    }

    /// <summary>The number of failed leadership confirmation rounds (etcd_server_read_indexes_failed_total).</summary>
    public long Failed { get; private set; }

    /// <summary>The number of retried ReadIndex requests (etcd_server_slow_read_indexes_total).</summary>
    public long Slow { get; private set; }

    /// <inheritdoc/>
    public ValueTask WaitAsync(CancellationToken cancellation)
    {
        // A sole voter's state is usually current, so it needs no confirmation. This holds while a voter is being added:
        // KvService reads the state after this check, and the new voter cannot count toward a quorum before
        // CanReadLocally becomes false.
        if (_state.CanReadLocally)
            return ValueTask.CompletedTask;
        Task done;
        lock (_gate)
        {
            if (_closedBy is not null)
                return ValueTask.FromException(_closedBy);
            done = NextUnderLock().Done;
            StartNextUnderLock();
        }
        return new ValueTask(done.WaitAsync(cancellation));
    }

    /// <summary>
    /// Records that the leader confirmed <paramref name="round"/> at <paramref name="index"/>. Raft loop only.
    /// </summary>
    public void Confirmed(ulong round, ulong index)
    {
        lock (_gate)
        {
            if (_running is not { } running || running.Number != round)
                return;
            running.Index = index;
            _running = null;
            _waitingForApply.Add(running);
            StartNextUnderLock();
        }
        Applied();
    }

    /// <summary>Releases the reads of every confirmed round whose read index has been applied. Thread-safe.</summary>
    public void Applied()
    {
        List<ReadRound>? done = null;
        lock (_gate)
        {
            ulong applied = _state.AppliedIndex;
            for (int i = _waitingForApply.Count - 1; i >= 0; i--)
            {
                if (_waitingForApply[i].Index > applied)
                    continue;
                (done ??= []).Add(_waitingForApply[i]);
                _waitingForApply.RemoveAt(i);
            }
        }
        done?.ForEach(static round => round.End());
    }

    /// <summary>
    /// Fails the round in flight after a leader change, because it may never be confirmed. While there is no leader,
    /// reads keep waiting. Raft loop only.
    /// </summary>
    public void LeaderChanged()
    {
        ReadRound? lost;
        lock (_gate)
        {
            lost = _running;
            if (lost is null)
                return;
            Failed++;
            _running = null;
            StartNextUnderLock();
        }
        lost.End(EtcdError.LeaderChanged.ToException());
    }

    /// <summary>Retries unconfirmed rounds, and fails reads that timed out. Raft loop only, once per tick.</summary>
    public void Tick()
    {
        List<ReadRound> unapplied;
        ReadRound? unconfirmed = null;
        lock (_gate)
        {
            _open.RemoveAll(static round => round.Done.IsCompleted);
            unapplied = _waitingForApply.FindAll(IsOver);
            _waitingForApply.RemoveAll(unapplied.Contains);
            if (_running is { } running && IsOver(running))
            {
                Failed++;
                (unconfirmed, _running) = (running, null);
                StartNextUnderLock();
            }
            else if (_running is { } slow && _time.GetElapsedTime(slow.Asked) >= _retryInterval)
            {
                Slow++;
                slow.Asked = _time.GetTimestamp();
                _startRound(slow.Number);
            }
        }
        unapplied.ForEach(static round => round.End(EtcdError.TimeoutWaitAppliedIndex.ToException()));
        unconfirmed?.End(EtcdError.Timeout.ToException());
    }

    /// <summary>Fails all current and future reads with the given error.</summary>
    public void Close(Exception error)
    {
        ReadRound[] all;
        lock (_gate)
        {
            _closedBy = error;
            all = [.. _open.Where(static round => !round.Done.IsCompleted)];
            _open.Clear();
            (_running, _next) = (null, null);
            _waitingForApply.Clear();
        }
        foreach (ReadRound round in all)
            round.End(error);
    }

    private bool IsOver(ReadRound round) => _time.GetElapsedTime(round.Started) >= _requestTimeout;

    private ReadRound NextUnderLock()
    {
        if (_next is null)
        {
            _open.RemoveAll(static round => round.Done.IsCompleted);
            _open.Add(new ReadRound(++_lastRound));
            _next = _open[^1];
        }
        return _next;
    }

    /// <summary>Starts the next confirmation round if reads wait for it and none is running.</summary>
    private void StartNextUnderLock()
    {
        if (_running is not null || _next is not { } next)
            return;
        _next = null;
        _running = next;
        next.Started = next.Asked = _time.GetTimestamp();
        _startRound(next.Number);
    }
}
