using EtcdNet.Raft;

namespace EtcdNet.Core.Consensus.Stalls;

/// <summary>
/// Measures whether the member's stages advance and how it compares with its peers, and publishes the result in a
/// <see cref="MemberProgress"/>. Only the Raft loop uses it. The rules are in docs/internals/consensus.md.
/// </summary>
internal sealed class ProgressMonitor
{
    private const int AheadSamplesMax = 1024;

    private static readonly TimeSpan s_stallLimitToRequestTimeout = TimeSpan.FromSeconds(2);

    private readonly ConsensusState _state;
    private readonly CoreSettings _settings;
    private readonly TimeProvider _time;
    private readonly StageTimer _commit;
    private readonly StageTimer _loop;
    private readonly StageTimer _appends = new(TimeSpan.Zero);
    private readonly Dictionary<ulong, FollowerProgress> _followers = [];

    // The applied indexes that other members have reached and this one has not, with the time of each observation.
    private readonly Queue<(TimeSpan At, ulong Index)> _aheadSince = new();
    private ulong _ahead;
    private ulong _aheadQueued;
    private long? _lastTick;
    private ulong _lastIndex;
    private TimeSpan _contactAt;
    private TimeSpan? _clusterPace;
    private bool _isBehind;
    private TimeSpan? _recoveredAt;
    private TimeSpan _hold;
    private TimeSpan _lateAt;

    public ProgressMonitor(ConsensusState state, CoreSettings settings, MemberProgress progress, TimeProvider time)
    {
        (_state, _settings, Progress, _time) = (state, settings, progress, time);
        Unit = settings.ProgressUnit;
        (Wal, Apply, _commit, _loop) = (new(5 * Unit), new(5 * Unit), new(5 * Unit), new(5 * Unit));
    }

    /// <summary>The unit of all time limits, normally the election timeout.</summary>
    public TimeSpan Unit { get; }

    /// <summary>
    /// The time that the loop has spent running. A pause of the process does not count, because it proves nothing
    /// about any stage or peer.
    /// </summary>
    public TimeSpan Now { get; private set; }

    public MemberProgress Progress { get; }

    public StageTimer Wal { get; }

    public StageTimer Apply { get; }

    /// <summary>The other members; empty unless this member leads.</summary>
    public IReadOnlyDictionary<ulong, FollowerProgress> Followers => _followers;

    /// <summary>The number of other voters to which this member is connected.</summary>
    public byte Links { get; private set; }

    /// <summary>The last <see cref="ProgressReport.ArbitersAhead"/> from a leader.</summary>
    public byte ArbitersAhead { get; private set; }

    /// <summary>Until when this member asks not to receive the leadership.</summary>
    public TimeSpan UnfitUntil { get; set; }

    /// <summary>
    /// Whether the others advance while this member waits for its WAL. A write that it forwarded now would take effect
    /// without a response, and the client's retry on another member would conflict with it. etcd forwards none either.
    /// </summary>
    public bool IsBlockedByDisk => _isBehind && Wal.Wait >= Unit;

    private TimeSpan Pace => Max(_loop.Peak, Max(Wal.Peak, Apply.Peak));

    private bool IsStarved => _loop.Peak > TimeSpan.Zero;

    /// <summary>Takes one sample of all stages and publishes the result.</summary>
    public void Tick(in ProgressSample sample)
    {
        long timestamp = _time.GetTimestamp();
        TimeSpan gap = _time.GetElapsedTime(_lastTick ?? timestamp, timestamp);
        TimeSpan elapsed = Min(gap, 2 * _settings.TickInterval);
        (_lastTick, _lastIndex, Links) = (timestamp, sample.LastIndex, sample.Links);
        Now += elapsed;
        ulong applied = _state.AppliedIndex, commit = _state.CommitIndex;
        _loop.Record(Now, Min(gap - elapsed, Unit));
        _appends.Sample(Now, hasWork: true, (ulong)sample.AppendActivity);
        Wal.Sample(Now, sample.WalRequested > sample.WalCompleted, sample.WalCompleted);
        Apply.Sample(Now, Math.Min(commit, sample.DurableIndex) > applied, applied);
        _commit.Sample(Now, _state.Leader != 0 && Math.Max(sample.LastIndex, _ahead) > commit, commit);
        if (_state.IsLeader)
            TickFollowers();
        if (_state.IsOnlyVoter)
            _contactAt = Now;
        Publish(timestamp, applied);
    }

    /// <summary>Starts over with the peers, because what they reported belongs to the previous leader.</summary>
    public void OnLeaderChanged()
    {
        _followers.Clear();
        if (_state.Leader != 0)
            RecordContact();
    }

    /// <summary>Records a heartbeat or a heartbeat response of the current term.</summary>
    public void OnHeartbeat(Message message)
    {
        ProgressReport? report = ProgressReport.Of(message);
        // A replica that is faster than all voters must not make them turn their clients away.
        if (report is { IsReplica: false, Applied: var applied })
            _ahead = Math.Max(_ahead, applied);
        if (message.Type == MessageType.Heartbeat)
        {
            (_clusterPace, ArbitersAhead) = (report?.Pace, report?.ArbitersAhead ?? 0);
            if (report is not { IsUnheard: true })
                RecordContact();
        }
        else if (_followers.TryGetValue(message.From, out FollowerProgress? follower))
        {
            (follower.HeardAt, follower.Report) = (Now, report);
            _state.PublishRole(message.From, report is { IsReplica: true });
        }
    }

    /// <summary>Returns a copy of an outgoing heartbeat or heartbeat response with this member's report.</summary>
    public Message AddReport(Message message)
    {
        bool leads = message.Type == MessageType.Heartbeat;
        FollowerProgress? to = _followers.GetValueOrDefault(message.To);
        return new ProgressReport
        {
            Applied = Math.Max(_state.AppliedIndex, leads ? _ahead : 0),
            Received = _lastIndex,
            Pace = leads ? _clusterPace ?? Pace : Pace,
            Priority = _settings.Options.EffectivePriority,
            Links = Links,
            ArbitersAhead = CountArbitersBelow(message.To),
            IsBehind = _isBehind,
            IsReceiving = _appends.Wait == TimeSpan.Zero,
            IsUnfit = Now < UnfitUntil || _state.Divergence.IsFound,
            IsUnheard = Now - to?.HeardAt > Unit / 2,
            IsStarved = IsStarved,
            IsReplica = _state.ActsAsReplica,
        }.AddTo(message);
    }

    private static TimeSpan Max(TimeSpan a, TimeSpan b) => a > b ? a : b;

    private static TimeSpan Min(TimeSpan a, TimeSpan b) => a < b ? a : b;

    private byte CountArbitersBelow(ulong member)
    {
        byte count = 0;
        foreach ((ulong id, FollowerProgress follower) in _followers)
        {
            if (id < member && follower.Report?.Priority == ConsensusOptions.ArbiterPriority
                && _state.Configuration.Voters.Contains(id))
                count++;
        }
        return count;
    }

    private void RecordContact()
    {
        _contactAt = Now;
        Progress.EndIsolation();
    }

    private void TickFollowers()
    {
        ConfState configuration = _state.Configuration;
        List<TimeSpan> silences = [], paces = [];
        TimeSpan gapMin = Max(0.3 * Unit, 3 * _settings.TickInterval);
        foreach (ulong id in configuration.Voters.Concat(configuration.Learners))
        {
            FollowerProgress? follower = null;
            if (id != _state.MemberId && !_followers.TryGetValue(id, out follower))
                _followers[id] = follower = new FollowerProgress(Now, Unit);
            follower?.Tick(Now, gapMin, _lastIndex, IsStarved);
            if (silences.Count == configuration.Voters.Count)
                continue;
            TimeSpan silence = Now - (follower?.HeardAt ?? Now);
            silences.Add(silence);
            // A follower that does not report is assumed to be no faster than this member.
            paces.Add(follower?.Report is { } report && silence < Unit ? report.Pace : Pace);
        }
        if (silences.Count == 0)
            return;
        silences.Sort();
        paces.Sort();
        _contactAt = Max(_contactAt, Now - silences[silences.Count / 2]);
        _clusterPace = paces[paces.Count / 2];
    }

    /// <summary>Returns how long ago another member applied an entry that this one has still not applied.</summary>
    private TimeSpan MeasureLag(ulong applied)
    {
        if (_ahead > _aheadQueued)
            _aheadSince.Enqueue((Now, _aheadQueued = _ahead));
        while (_aheadSince.Count > AheadSamplesMax || (_aheadSince.Count > 0 && _aheadSince.Peek().Index <= applied))
            _aheadSince.Dequeue();
        return _aheadSince.Count == 0 ? TimeSpan.Zero : Now - _aheadSince.Peek().At;
    }

    private void Publish(long timestamp, ulong applied)
    {
        TimeSpan lag = MeasureLag(applied), silence = Now - _contactAt;
        TimeSpan wait = Max(_commit.Wait, Max(Wal.Wait, Apply.Wait));
        TimeSpan peak = Max(_commit.Peak, Max(Wal.Peak, Apply.Peak));
        // A slow disk or applier also delays commits, so replication is the cause only if neither explains the wait.
        // A member that lags although no stage waits long is receiving or applying entries too slowly.
        Stage stage = peak < Unit ? (_state.CommitIndex > applied ? Stage.Apply : Stage.Commit)
            : 2 * Wal.Peak >= peak ? Stage.Wal : 2 * Apply.Peak >= peak ? Stage.Apply : Stage.Commit;
        bool isStalled = wait >= Progress.StallLimit;
        TimeSpan allowance = 2 * _clusterPace.GetValueOrDefault();
        TimeSpan lagLimit = (peak >= Unit ? 2 * Unit : Progress.StallLimit) + allowance;
        // A leader that sends no reports gives no evidence of its progress, other than that it remains the leader.
        bool isLate = lag >= lagLimit || (isStalled && _clusterPace is null && silence < Unit);
        // Without a leader, missing entries are no sign that the others are better off.
        bool isLeaderless = silence >= Unit && stage == Stage.Commit;
        bool isIsolated = silence >= 2.5 * Unit;
        bool hasCaughtUp = lag < (Unit / 2) + allowance && wait < Unit + allowance;
        UpdateBehind(isLate && !isLeaderless, hasCaughtUp || (isLeaderless && isIsolated));
        Impairment impairment = _isBehind ? Impairment.Behind : isIsolated ? Impairment.Isolated : Impairment.None;
        // Until the request timeout, the member must assume that its clients would rather wait.
        bool isLong = Max(silence, Max(wait, lag)) >= Progress.StallLimit + s_stallLimitToRequestTimeout;
        Progress.Publish(new ProgressResult
        {
            Timestamp = timestamp,
            WalWait = Wal.Wait, CommitWait = _commit.Wait, ApplyWait = Apply.Wait,
            Stall = _isBehind || isStalled ? new Stall(stage, Max(Unit, Max(wait, lag))) : null,
            Impairment = impairment,
            Redirects = impairment != Impairment.None && (isLong || _settings.Options.RedirectsEarly),
            EndsAtIndex = _isBehind && _hold > TimeSpan.Zero ? ulong.MaxValue : Math.Max(_ahead, applied + 1),
            RenewsLeases = wait < Unit && silence < Unit,
        });
    }

    /// <summary>
    /// Enters or leaves <see cref="Impairment.Behind"/>. A member that falls behind again soon after it recovered must
    /// then stay well for a while, so that load balancers do not move its clients back and forth.
    /// </summary>
    private void UpdateBehind(bool isLate, bool isWell)
    {
        if (!isWell)
            _lateAt = Now;
        if (!_isBehind && isLate)
            (_isBehind, _hold) = (true, Now - _recoveredAt < 10 * Unit ? 5 * Unit : TimeSpan.Zero);
        else if (_isBehind && isWell && Now - _lateAt >= _hold)
            (_isBehind, _recoveredAt) = (false, Now);
    }
}

/// <summary>The positions of the stages that <see cref="ConsensusState"/> does not publish.</summary>
/// <param name="WalRequested">The number of WAL writes requested.</param>
/// <param name="WalCompleted">The number of those that are durable.</param>
/// <param name="LastIndex">The last index of the log.</param>
/// <param name="DurableIndex">The last index in the WAL.</param>
/// <param name="Links">The number of other voters to which this member is connected.</param>
/// <param name="AppendActivity">A number that changes whenever bytes of entries arrive from the leader.</param>
internal readonly record struct ProgressSample(
    ulong WalRequested, ulong WalCompleted, ulong LastIndex, ulong DurableIndex, byte Links, long AppendActivity);
