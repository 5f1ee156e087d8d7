using System.Diagnostics.CodeAnalysis;
using EtcdNet.Protocol;
using EtcdNet.StateMachine.Errors;
using Serilog;

namespace EtcdNet.Core.Consensus.Stalls;

/// <summary>
/// Whether this member makes progress. It is the one source for health checks, the status, metrics, the log and the
/// redirection of clients. The Raft loop publishes a result on every tick, and any thread may read it.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "A token source without a timer holds no resources.")]
public sealed class MemberProgress
{
    /// <summary>
    /// The error that sends a client to another member. It differs from etcd's "no leader", after which the Go client
    /// cancels a watch instead of resuming it.
    /// </summary>
    public static readonly EtcdError Error = new(
        GrpcStatus.Unavailable,
        "etcdnet: this member is stalled or has poor contact with the leader; use another endpoint and see its log");

    private static readonly TimeSpan s_logInterval = TimeSpan.FromSeconds(30);

    private readonly ConsensusState _state;
    private readonly TimeProvider _time;
    private readonly ILogger _log;
    private readonly long _pauseLimit;
    private readonly long[] _stalls = new long[Enum.GetValues<Stage>().Length];
    private volatile ProgressResult _result = new();
    private volatile CancellationTokenSource _impaired = new();
    private long _redirectedCalls;
    private long _loggedAt;
    private bool _hasHadLeader;

    internal MemberProgress(ConsensusState state, TimeSpan unit, TimeProvider time, ILogger log)
    {
        (_state, _time, _log) = (state, time, log.ForContext<MemberProgress>());
        _pauseLimit = (long)(unit.TotalSeconds * time.TimestampFrequency);
        // Two seconds less than the request timeout, so that health checks fail before requests do.
        StallLimit = TimeSpan.FromSeconds(3) + (2 * unit);
    }

    /// <summary>The stalled stage, or null.</summary>
    public Stall? Stall
    {
        get
        {
            ProgressResult result = _result;
            if (WaitOf(Stage.Raft) is var idle && idle >= StallLimit)
                return new Stall(Stage.Raft, idle);
            return _state.AppliedIndex >= result.EndsAtIndex ? null : result.Stall;
        }
    }

    /// <summary>Whether the member keeps up with its cluster.</summary>
    public Impairment Impairment
    {
        get
        {
            ProgressResult result = _result;
            return result.Impairment == Impairment.Behind && _state.AppliedIndex >= result.EndsAtIndex
                ? Impairment.None
                : result.Impairment;
        }
    }

    /// <summary>Whether the member has been impaired for so long that it asks its clients to move.</summary>
    public bool IsRedirecting => _result.Redirects && Impairment != Impairment.None;

    /// <summary>A token that is cancelled while the member is impaired. It is replaced after the recovery.</summary>
    public CancellationToken Impaired => _impaired.Token;

    /// <summary>The wait after which a stage is stalled, even if the other members are no faster.</summary>
    public TimeSpan StallLimit { get; }

    /// <summary>The number of calls that were rejected because of a redirection.</summary>
    internal long RedirectedCalls => Volatile.Read(ref _redirectedCalls);

    /// <summary>Called on the Raft loop when a stall or an impairment has begun or ended.</summary>
    internal Action Changed { get; set; } = static () => { };

    /// <summary>Counts a call that was rejected because of a redirection.</summary>
    public void CountRedirectedCall() => Interlocked.Increment(ref _redirectedCalls);

    /// <summary>Returns how long a stage has had work without advancing.</summary>
    internal TimeSpan WaitOf(Stage stage) => (stage, _result) switch
    {
        (Stage.Wal, var result) => result.WalWait,
        (Stage.Commit, var result) => result.CommitWait,
        (Stage.Apply, var result) => result.ApplyWait,
        (_, { Timestamp: { } tick }) => _time.GetElapsedTime(tick),
        _ => TimeSpan.Zero,
    };

    /// <summary>Returns how often a stage has stalled.</summary>
    internal long StallsOf(Stage stage) => Volatile.Read(ref _stalls[(int)stage]);

    /// <summary>
    /// Returns the timestamp of a clock that does not advance while the member cannot renew leases, because it is
    /// paused, has no quorum or waits for a stage.
    /// </summary>
    internal long GetLeaseTimestamp()
    {
        ProgressResult result = _result;
        long now = _time.GetTimestamp();
        return now - LostUntil(result, now);
    }

    internal void Publish(ProgressResult result)
    {
        ProgressResult old = _result;
        long now = result.Timestamp ?? _time.GetTimestamp();
        _result = result with { LostTime = LostUntil(old, now) };
        if (old.Timestamp is { } tick && _time.GetElapsedTime(tick, now) >= StallLimit)
            _stalls[(int)Stage.Raft]++;
        _hasHadLeader |= _state.Leader != 0;
        // Cancel asynchronously, because thousands of streams may end.
        if (result.Impairment != Impairment.None)
            _ = _impaired.CancelAsync();
        else if (_impaired.IsCancellationRequested)
            _impaired = new CancellationTokenSource();
        if (result.Stall is { } stall && stall.Stage != old.Stall?.Stage)
            _stalls[(int)stall.Stage]++;
        bool hasChanged = (result.Impairment, result.Redirects, result.Stall?.Stage)
            != (old.Impairment, old.Redirects, old.Stall?.Stage);
        if (hasChanged)
            Changed();
        if (hasChanged || (result.Stall is not null && _time.GetElapsedTime(_loggedAt) >= s_logInterval))
            Log(result, old);
    }

    /// <summary>Ends the isolation as soon as a leader is known, instead of on the next tick.</summary>
    internal void EndIsolation()
    {
        if (_result is { Impairment: Impairment.Isolated } result)
            Publish(result with { Impairment = Impairment.None, Redirects = false });
    }

    private long LostUntil(ProgressResult result, long now) => result.Timestamp is not { } tick ? 0
        : result.LostTime + Math.Max(0, now - tick - (result.RenewsLeases ? _pauseLimit : 0));

    private void Log(ProgressResult result, ProgressResult old)
    {
        _loggedAt = _time.GetTimestamp();
        if (result.Stall is { } stall)
        {
            _log.ForContext("stage", Stall.NameOf(stall.Stage)).Warning(
                result.Redirects
                    ? "member is stalled and redirects its clients: {Reason}"
                    : "member is stalled: {Reason}",
                stall.Message[Stall.Prefix.Length..]);
        }
        else if (result.Impairment == Impairment.Isolated)
        {
            // It is normal for a member to wait for its first leader.
            if (_hasHadLeader && result.Redirects)
                _log.Warning("member has no contact with a leader and redirects its clients");
            else if (_hasHadLeader)
                _log.Warning("member has no contact with a leader");
        }
        else if (old.Stall is not null || old.Impairment != Impairment.None)
        {
            _log.Information("member is making progress");
        }
    }
}

/// <summary>The result of one tick of the <see cref="ProgressMonitor"/>.</summary>
internal sealed record ProgressResult
{
    /// <summary>The time of the tick; null before the first one.</summary>
    public long? Timestamp { get; init; }

    public TimeSpan WalWait { get; init; }

    public TimeSpan CommitWait { get; init; }

    public TimeSpan ApplyWait { get; init; }

    public Stall? Stall { get; init; }

    public Impairment Impairment { get; init; }

    public bool Redirects { get; init; }

    /// <summary>The applied index at which the stall is over, which may be reached before the next tick.</summary>
    public ulong EndsAtIndex { get; init; }

    /// <summary>Whether the member could renew a lease promptly if it were the leader.</summary>
    public bool RenewsLeases { get; init; }

    /// <summary>The total time before this tick during which it could not, in timestamp units.</summary>
    public long LostTime { get; init; }
}
