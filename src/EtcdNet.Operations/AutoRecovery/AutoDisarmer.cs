using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.Metrics;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using Prometheus;
using Serilog;
using Member = EtcdNet.StateMachine.Cluster.Member;

namespace EtcdNet.Operations.AutoRecovery;

/// <summary>
/// Clears all NOSPACE alarms once every current member has had enough free space for a period, while this member leads.
/// It does not matter which member raised an alarm, so the alarm of a removed member is cleared too. Replicas and
/// unreachable learners do not count, because the voters must not depend on them.
/// </summary>
internal sealed class AutoDisarmer(IRecoveryCluster cluster, TimeSpan period, TimeProvider time, ILogger log)
    : RecoveryJob(period, time)
{
    private readonly ILogger _log = log.ForContext<AutoDisarmer>();
    private readonly DisarmBackoff _backoff = new(period, time);
    // The blockers that were logged for this alarm, so that each appears once. The empty string means no blocker.
    private readonly HashSet<string> _logged = [];
    private string _state = "";
    private long? _freeSince;
    private ulong _term;
    private ulong _lastCommitIndex;

    /// <inheritdoc/>
    public override TimeSpan Wait => _backoff.Wait;

    /// <inheritdoc/>
    public override void PublishMetrics(CollectorRegistry registry, ServerMetrics metrics)
    {
        registry.GaugeFrom(
            "etcdnet_auto_disarm_wait_seconds",
            "How long all members must have free space before NOSPACE is cleared, including the backoff.",
            () => Wait.TotalSeconds);
        registry.CounterFrom(
            "etcdnet_auto_disarms_total", "The number of times that this member cleared NOSPACE automatically.",
            () => Completed);
        PublishBlockers(
            registry, "etcdnet_auto_disarm_blocked", "1 for each member that keeps the leader from clearing NOSPACE.");
    }

    /// <inheritdoc/>
    public override async Task CheckAsync(CancellationToken cancellation)
    {
        AlarmMember[] alarms = cluster.Alarms(AlarmType.Nospace);
        bool wasCleared = _backoff.Observe(alarms.Length > 0, cluster.NoSpaceClearCount);
        ConsensusStatus status = cluster.Status;
        ulong goal = _lastCommitIndex;
        _lastCommitIndex = status.CommitIndex;
        ulong term = status.IsLeader && alarms.Length > 0 ? status.Term : 0;
        if (term == 0 || term != _term || wasCleared)
        {
            _term = term;
            _freeSince = null;
            _logged.Clear();
            Blockers = [];
            return;
        }

        string state = DescribeState();
        Blocker?[] found = await Task.WhenAll(cluster.Members.Where(member => !cluster.IsReplica(member.Id))
            .Select(member => FindBlockerAsync(member, goal, cancellation))).ConfigureAwait(false);
        cancellation.ThrowIfCancellationRequested();
        Blockers = [.. found.OfType<Blocker>()];
        // A new member has not been observed for the whole period, and a new alarm shows that space was short between
        // two checks.
        if (Blockers.Length > 0 || state != _state)
            _freeSince = null;
        _state = state;
        LogChanges();
        if (Blockers.Length > 0)
            return;
        _freeSince ??= Time.GetTimestamp();
        if (Time.GetElapsedTime(_freeSince.Value) >= Wait && state == DescribeState())
            await DisarmAsync(alarms, cancellation).ConfigureAwait(false);
    }

    /// <summary>Returns a string that changes whenever the members or the NOSPACE alarms change.</summary>
    private string DescribeState()
    {
        string members = string.Join(',', cluster.Members.Select(static member => $"{member.Id:x}"));
        string alarms = string.Join(',', cluster.Alarms(AlarmType.Nospace).Select(static each => $"{each.MemberID:x}"));
        return $"{members} {alarms} {cluster.NoSpaceClearCount}";
    }

    private async Task<Blocker?> FindBlockerAsync(Member member, ulong goal, CancellationToken cancellation)
    {
        ulong id = member.Id;
        MemberCondition condition = await cluster.AskConditionAsync(id, cancellation).ConfigureAwait(false);
        if (!condition.IsReachable)
        {
            return member.IsLearner
                ? null
                : new Blocker(id, Blocker.Unreachable, $"it is unreachable: {condition.Error}");
        }
        if (condition is not { SpaceShortage: { } shortage, AppliedIndex: { } applied })
        {
            return new Blocker(id, Blocker.Unknown,
                $"its free space is unknown ({condition.Error ?? "its EtcdNet version does not report it"}). "
                + "Check it, then run `etcdnet alarm disarm`");
        }
        if (shortage.Length > 0)
            return new Blocker(id, Blocker.Full, shortage);
        // A lagging member may have free space only because it has not applied the writes that filled the others.
        return applied < goal ? new Blocker(id, Blocker.Behind, $"it has applied index {applied} of {goal}") : null;
    }

    private void LogChanges()
    {
        foreach (Blocker blocker in Blockers)
        {
            if (_logged.Add(blocker.Key))
            {
                _log.Warning(
                    "not clearing alarm NOSPACE because of member {RemotePeerId:x}: {Reason:l}",
                    blocker.Member, blocker.Detail);
            }
        }
        if (Blockers.Length == 0 && _logged.Add(""))
            _log.Information("all members have free space; alarm NOSPACE will be cleared if that lasts {Wait}", Wait);
    }

    private async Task DisarmAsync(AlarmMember[] alarms, CancellationToken cancellation)
    {
        _freeSince = null;
        try
        {
            foreach (AlarmMember alarm in alarms)
                await cluster.DisarmAsync(alarm.MemberID, _term, cancellation).ConfigureAwait(false);
            CountCompleted();
            _log.Information("cleared alarm NOSPACE automatically");
        }
        catch (EtcdException error) when (!cancellation.IsCancellationRequested)
        {
            _log.Warning("failed to clear alarm NOSPACE automatically; the wait restarts: {Reason:l}", error.Message);
        }
    }
}
