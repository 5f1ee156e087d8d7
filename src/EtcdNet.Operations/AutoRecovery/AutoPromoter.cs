using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.Metrics;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using Prometheus;
using Serilog;
using Member = EtcdNet.StateMachine.Cluster.Member;

namespace EtcdNet.Operations.AutoRecovery;

/// <summary>Promotes learners that have stayed healthy for a period, one at a time, while this member leads.</summary>
/// <remarks>
/// Under steady writes, a learner is never at the current commit index. It therefore counts as caught up if it has
/// stored and applied everything that was committed at the previous check.
/// </remarks>
internal sealed class AutoPromoter(
    IRecoveryCluster cluster, TimeSpan period, IReadOnlyList<string> excluded, TimeProvider time, ILogger log)
    : RecoveryJob(period, time)
{
    private readonly ILogger _log = log.ForContext<AutoPromoter>();
    private List<Candidate> _candidates = [];
    private ulong _term;
    private ulong _lastCommitIndex;

    /// <summary>Called with the outcome of each attempted promotion. Set it before the job runs.</summary>
    public Action<GrpcStatus>? Attempted { get; set; }

    /// <inheritdoc/>
    public override void PublishMetrics(CollectorRegistry registry, ServerMetrics metrics)
    {
        Attempted = code =>
        {
            if (code == GrpcStatus.OK)
                metrics.Consensus.LearnerPromotions.Inc();
            else
                metrics.Consensus.LearnerPromotionFailures.WithLabels(code.ToString()).Inc();
        };
        registry.GaugeFrom(
            "etcdnet_auto_promote_wait_seconds", "How long a learner must stay healthy before it is promoted.",
            () => Wait.TotalSeconds);
        registry.CounterFrom(
            "etcdnet_auto_promotions_total", "The number of learners that this member promoted automatically.",
            () => Completed);
        PublishBlockers(registry, "etcdnet_auto_promote_blocked", "1 for each learner that the leader cannot promote.");
    }

    /// <inheritdoc/>
    public override async Task CheckAsync(CancellationToken cancellation)
    {
        ConsensusStatus status = cluster.Status;
        ulong goal = _lastCommitIndex;
        _lastCommitIndex = status.CommitIndex;
        if (!status.IsLeader || status.Term != _term)
        {
            _term = status.IsLeader ? status.Term : 0;
            _candidates.Clear();
            Blockers = [];
            return;
        }
        _candidates =
            [.. cluster.Members.Where(member => member.IsLearner && !cluster.IsReplica(member.Id)).Select(Track)];
        try
        {
            await Task.WhenAll(_candidates.Select(candidate => ObserveAsync(candidate, goal, cancellation)))
                .ConfigureAwait(false);
            if (_candidates.Find(IsDue) is { } due)
                await PromoteAsync(due, cancellation).ConfigureAwait(false);
        }
        catch (EtcdException error) when (!cancellation.IsCancellationRequested)
        {
            _log.Warning("failed to promote a learner automatically; the wait restarts: {Reason:l}", error.Message);
            Attempted?.Invoke(error.Code);
            RestartAll();
        }
        Blockers = [.. _candidates.Select(static candidate => candidate.Blocker).OfType<Blocker>()];
    }

    private Candidate Track(Member learner)
    {
        Candidate candidate = _candidates.Find(known => known.Id == learner.Id) ?? new Candidate(learner.Id);
        candidate.Name = learner.Name;
        return candidate;
    }

    private bool IsDue(Candidate candidate) =>
        candidate.HealthySince is { } since && Time.GetElapsedTime(since) >= Period;

    private void RestartAll() => _candidates.ForEach(static candidate => candidate.HealthySince = null);

    private async Task ObserveAsync(Candidate candidate, ulong goal, CancellationToken cancellation)
    {
        Blocker? blocker = await FindBlockerAsync(candidate, goal, cancellation).ConfigureAwait(false);
        cancellation.ThrowIfCancellationRequested();
        if (blocker is not null)
        {
            Block(candidate, blocker);
            return;
        }
        // A new connection reveals a restart or an outage between two checks.
        long? connected = cluster.ActiveSince(candidate.Id);
        if (candidate.HealthySince is null || connected != candidate.ConnectedSince)
            candidate.HealthySince = Time.GetTimestamp();
        candidate.ConnectedSince = connected;
        candidate.Blocker = null;
        if (candidate.Logged.Add(""))
        {
            _log.Information(
                "learner {RemotePeerId:x} has caught up, and will be promoted if it stays healthy for {Wait}",
                candidate.Id, Period);
        }
    }

    private async Task<Blocker?> FindBlockerAsync(Candidate candidate, ulong goal, CancellationToken cancellation)
    {
        ulong id = candidate.Id;
        if (candidate.Name.Length == 0)
            return new Blocker(id, Blocker.Unstarted, "it has not started");
        if (excluded.Contains(candidate.Name))
            return new Blocker(id, Blocker.Excluded, "--etcdnet-auto-promote-exclude lists it");
        if (FindAlarm(id) is { } alarm)
            return alarm;
        if (cluster.ActiveSince(id) is null)
            return new Blocker(id, Blocker.Unreachable, "it is not connected");
        ulong match = await cluster.MatchIndexAsync(id, cancellation).ConfigureAwait(false);
        if (match < goal)
            return new Blocker(id, Blocker.Behind, $"its log is at index {match} of {goal}");
        MemberCondition condition = await cluster.AskConditionAsync(id, cancellation).ConfigureAwait(false);
        if (!condition.IsReachable)
            return new Blocker(id, Blocker.Unreachable, $"it is unreachable: {condition.Error}");
        // Its heartbeat responses say so too, but they may not have arrived.
        if (condition.IsReplica)
            return new Blocker(id, Blocker.Excluded, "it is a replica");
        candidate.ReportsProgress = condition.AppliedIndex is not null;
        return condition.AppliedIndex < goal
            ? new Blocker(id, Blocker.Behind, $"it has applied index {condition.AppliedIndex} of {goal}")
            : null;
    }

    // A CORRUPT alarm of the leader also counts, because the learner may have received the leader's data. Member ID 0
    // means that the corrupted member is not known.
    private Blocker? FindAlarm(ulong learner)
    {
        ulong leader = cluster.Status.MemberId;
        foreach (AlarmMember alarm in cluster.Alarms(AlarmType.None))
        {
            bool isCorrupt = alarm.Alarm == AlarmType.Corrupt;
            if (alarm.MemberID == learner || (isCorrupt && (alarm.MemberID == 0 || alarm.MemberID == leader)))
            {
                string name = isCorrupt ? "CORRUPT" : "NOSPACE";
                return new Blocker(learner, Blocker.Alarm, $"alarm {name} is active for member {alarm.MemberID:x}");
            }
        }
        return null;
    }

    private async Task PromoteAsync(Candidate candidate, CancellationToken cancellation)
    {
        Blocker? blocker = null;
        if (!candidate.ReportsProgress
            && !await cluster.HasCaughtUpAsync(candidate.Id, cancellation).ConfigureAwait(false))
        {
            blocker = new Blocker(candidate.Id, Blocker.Behind, "it did not confirm that it has caught up");
        }
        // The requests of this check may have taken seconds. Promoting a learner that has failed since its response
        // can cost the cluster its quorum.
        if (cluster.ActiveSince(candidate.Id) is not { } connected || connected != candidate.ConnectedSince)
            blocker ??= new Blocker(candidate.Id, Blocker.Unreachable, "its connection was interrupted");
        blocker ??= FindAlarm(candidate.Id);
        if (blocker is not null)
        {
            Block(candidate, blocker);
            return;
        }
        await cluster.PromoteAsync(candidate.Id, _term, cancellation).ConfigureAwait(false);
        CountCompleted();
        Attempted?.Invoke(GrpcStatus.OK);
        _log.Information("promoted learner {RemotePeerId:x} automatically", candidate.Id);
        // The new configuration must also be stable for a period before it changes again.
        RestartAll();
    }

    private void Block(Candidate candidate, Blocker blocker)
    {
        candidate.HealthySince = null;
        candidate.Blocker = blocker;
        if (candidate.Logged.Add(blocker.Reason))
            _log.Information("not promoting learner {RemotePeerId:x}: {Reason:l}", candidate.Id, blocker.Detail);
    }

    /// <summary>What this leader has observed of one learner in the current term.</summary>
    private sealed class Candidate(ulong id)
    {
        public ulong Id => id;

        public string Name { get; set; } = "";

        /// <summary>The timestamp since which every check has passed; null if the wait has not begun.</summary>
        public long? HealthySince { get; set; }

        public long? ConnectedSince { get; set; }

        /// <summary>Whether the learner reports its applied index. etcd and older EtcdNet versions do not.</summary>
        public bool ReportsProgress { get; set; }

        public Blocker? Blocker { get; set; }

        /// <summary>The reasons that were logged, so that each appears once. The empty string means healthy.</summary>
        public HashSet<string> Logged { get; } = [];
    }
}
