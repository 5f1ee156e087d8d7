using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Server.Consensus;

/// <summary>
/// Makes reads linearizable (Raft thesis §6.4). One round of leadership confirmation serves every read that waits when
/// it starts; reads that come later wait for the next round, since a round only covers writes acknowledged before it.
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

    // Every round until its reads have been notified, so that none is lost if a thread fails in between.
    private readonly List<ReadRound> _open = [];
    private readonly StartOfNext _startOfNext;
    private ReadRound? _next;
    private ReadRound? _running;
    private ulong _lastRound;
    private Exception? _closedBy;

    /// <param name="lastRound">Rounds are numbered from the next number on. Unique among the members: a follower's round is confirmed by its leader.</param>
    /// <param name="state">Applied index and the short cut of a member that leads alone.</param>
    /// <param name="startRound">Asks the loop for a confirmation; false when it has stopped.</param>
    /// <param name="requestTimeout">How long a read waits in all.</param>
    /// <param name="time">Clock.</param>
    public ReadIndexGate(ulong lastRound, ConsensusState state, Func<ulong, bool> startRound, TimeSpan requestTimeout, TimeProvider time)
    {
        _lastRound = lastRound;
        _state = state;
        _startRound = startRound;
        _requestTimeout = requestTimeout;
        _time = time;
        _startOfNext = new StartOfNext(this);
    }

    /// <summary>Rounds that failed (etcd_server_read_indexes_failed_total).</summary>
    public long Failed { get; private set; }

    /// <summary>Rounds that had to be asked for again (etcd_server_slow_read_indexes_total).</summary>
    public long Slow { get; private set; }

    /// <inheritdoc/>
    public ValueTask WaitAsync(CancellationToken cancellation)
    {
        // Alone, the local state is up to date by construction; KvService reads it after this check, and a second voter
        // cannot have counted before the flag fell.
        if (_state.LeadsAlone)
            return ValueTask.CompletedTask;
        Task done;
        lock (_gate)
        {
            if (_closedBy is not null)
                return ValueTask.FromException(_closedBy);
            done = NextUnderLock().Join();
            StartNextUnderLock(isComplete: true);
        }
        return new ValueTask(done.WaitAsync(cancellation));
    }

    /// <inheritdoc/>
    public ValueTask WaitAsync(IWaitingClient client)
    {
        if (_state.LeadsAlone)
            return ValueTask.CompletedTask;
        if (client is not { PostAnswer: { } answer, PostBatch: { } batch })
            return WaitAsync(client.Cancellation);
        bool isFirst;
        ValueTask done;
        lock (_gate)
        {
            if (_closedBy is not null)
                return ValueTask.FromException(_closedBy);
            done = NextUnderLock().Join(client, answer, out isFirst);
        }
        // Another place may be held up by something that takes long.
        if (isFirst)
            batch(_startOfNext);
        return done;
    }

    /// <summary>Loop's thread: the leader confirmed <paramref name="round"/> at <paramref name="index"/>.</summary>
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

    /// <summary>Any thread: the applied index has moved.</summary>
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
    /// Loop's thread: there is another leader, and a read in flight may never be answered (rule 51). While there is none, reads wait for one.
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

    /// <summary>Loop's thread, each tick: asks again for what got lost, ends what took too long.</summary>
    public void Tick()
    {
        List<ReadRound> unapplied;
        ReadRound? unconfirmed = null;
        var cancelled = new List<PendingRead>();
        lock (_gate)
        {
            _open.RemoveAll(static round => round.HasEnded);
            _next?.RemoveCancelled(cancelled);
            _running?.RemoveCancelled(cancelled);
            _waitingForApply.ForEach(round => round.RemoveCancelled(cancelled));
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
        foreach (PendingRead read in cancelled)
            read.Client.PostAnswer!(new AnswerBatch<PendingRead>([read]));
    }

    /// <summary>Ends every wait, and every later one at once.</summary>
    public void Close(Exception error)
    {
        ReadRound[] all;
        lock (_gate)
        {
            _closedBy = error;
            all = [.. _open.Where(static round => !round.HasEnded)];
            _open.Clear();
            (_running, _next) = (null, null);
            _waitingForApply.Clear();
        }
        foreach (ReadRound round in all)
            round.End(error, usesThreadPool: true);
    }

    private bool IsOver(ReadRound round) => _time.GetElapsedTime(round.Started) >= _requestTimeout;

    private ReadRound NextUnderLock()
    {
        if (_next is null)
        {
            _open.RemoveAll(static round => round.HasEnded);
            _open.Add(new ReadRound(++_lastRound));
            _next = _open[^1];
        }
        return _next;
    }

    /// <summary>Starts the next round if none is running and all that come together are in it.</summary>
    /// <param name="isComplete">They are by now.</param>
    private void StartNextUnderLock(bool isComplete = false)
    {
        if (_next is not { } next)
            return;
        next.IsComplete |= isComplete;
        if (_running is not null || !next.IsComplete)
            return;
        _next = null;
        _running = next;
        next.Started = next.Asked = _time.GetTimestamp();
        _startRound(next.Number);
    }

    /// <summary>Runs when the requests that have come together are read.</summary>
    private sealed class StartOfNext(ReadIndexGate gate) : IThreadPoolWorkItem
    {
        public void Execute()
        {
            lock (gate._gate)
                gate.StartNextUnderLock(isComplete: true);
        }
    }
}
