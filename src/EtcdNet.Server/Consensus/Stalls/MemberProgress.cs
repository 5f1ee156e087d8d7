using System.Diagnostics.CodeAnalysis;
using EtcdNet.Protocol;
using EtcdNet.StateMachine.Errors;
using Serilog;

namespace EtcdNet.Server.Consensus.Stalls;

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

    /// <summary>
    /// The error for a write of the Go client that was not executed. That client retries a read on its next endpoint
    /// after any Unavailable error, but a write only after an error with exactly this message.
    /// </summary>
    public static readonly EtcdError NotExecuted = new(GrpcStatus.Unavailable, "there is no connection available");

    private static readonly TimeSpan s_logInterval = TimeSpan.FromSeconds(30);

    private readonly ConsensusState _state;
    private readonly TimeProvider _time;
    private readonly ILogger _log;
    private readonly long _pauseLimit;
    private readonly long[] _stalls = new long[Enum.GetValues<Stage>().Length];
    private volatile ProgressResult _result = new();
    private volatile CancellationTokenSource _retrying = new();
    private volatile CancellationTokenSource _all = new();
    private long _redirectedCalls;
    private long _redirectedAt;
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

    /// <summary>Which clients are sent to other members now.</summary>
    public Redirect Redirect
    {
        get
        {
            ProgressResult result = _result;
            return result.Redirect == Redirect.Behind && _state.AppliedIndex >= result.EndsAtIndex
                ? Redirect.None
                : result.Redirect;
        }
    }

    /// <summary>The wait after which a stage is stalled, even if the other members are no faster.</summary>
    internal TimeSpan StallLimit { get; }

    /// <summary>The number of calls that were rejected because of a redirection.</summary>
    internal long RedirectedCalls => Volatile.Read(ref _redirectedCalls);

    /// <summary>Called on the Raft loop when a stall or a redirection has begun or ended.</summary>
    internal Action Changed { get; set; } = static () => { };

    /// <summary>Called on the Raft loop whenever clients are redirected, to fail the calls that are waiting.</summary>
    internal Action<Redirect> FailWaitingCalls { get; init; } = static _ => { };

    /// <summary>
    /// Returns a token that is cancelled when clients are next redirected. Get it before reading
    /// <see cref="Redirect"/>, so that no redirection is missed.
    /// </summary>
    /// <param name="retries">Whether the client is known to retry on its other endpoints.</param>
    public CancellationToken NextRedirect(bool retries) => (retries ? _retrying : _all).Token;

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
        // A client without a better endpoint was admitted anyway, but it may have one by now.
        if (result.Redirect > old.Redirect
            || (result.Redirect > Redirect.Lossy && _time.GetElapsedTime(_redirectedAt, now) >= 2 * StallLimit))
            EndCalls(result.Redirect, now);
        if (result.Stall is { } stall && stall.Stage != old.Stall?.Stage)
            _stalls[(int)stall.Stage]++;
        bool hasChanged = result.Redirect != old.Redirect || result.Stall?.Stage != old.Stall?.Stage;
        if (hasChanged)
            Changed();
        if (hasChanged || (result.Stall is not null && _time.GetElapsedTime(_loggedAt) >= s_logInterval))
            Log(result, old);
    }

    /// <summary>Accepts clients again as soon as a leader is known, instead of on the next tick.</summary>
    internal void EndIsolation(Redirect remaining)
    {
        if (_result is { Redirect: Redirect.Isolated } result)
            Publish(result with { Redirect = remaining });
    }

    private long LostUntil(ProgressResult result, long now) => result.Timestamp is not { } tick ? 0
        : result.LostTime + Math.Max(0, now - tick - (result.RenewsLeases ? _pauseLimit : 0));

    private void EndCalls(Redirect redirect, long now)
    {
        _redirectedAt = now;
        // Cancel asynchronously, because thousands of streams may end.
        _ = Interlocked.Exchange(ref _retrying, new CancellationTokenSource()).CancelAsync();
        if (redirect == Redirect.Behind)
            _ = Interlocked.Exchange(ref _all, new CancellationTokenSource()).CancelAsync();
        if (_hasHadLeader && redirect != Redirect.Lossy)
            FailWaitingCalls(redirect);
    }

    private void Log(ProgressResult result, ProgressResult old)
    {
        _loggedAt = _time.GetTimestamp();
        if (result.Stall is { } stall)
        {
            _log.ForContext("stage", Stall.NameOf(stall.Stage)).Warning(
                result.Redirect == Redirect.None
                    ? "member is stalled: {Reason}"
                    : "member is stalled and redirects its clients: {Reason}",
                stall.Message[Stall.Prefix.Length..]);
        }
        else if (result.Redirect == Redirect.Isolated)
        {
            // It is normal for a member to wait for its first leader.
            if (_hasHadLeader)
                _log.Warning("member has no contact with a leader and redirects its clients");
        }
        else if (result.Redirect == Redirect.Lossy)
        {
            _log.Warning("member has a link that loses or delays messages, and redirects its clients");
        }
        else if (old.Stall is not null || old.Redirect != Redirect.None)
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

    public Redirect Redirect { get; init; }

    /// <summary>The applied index at which the stall is over, which may be reached before the next tick.</summary>
    public ulong EndsAtIndex { get; init; }

    /// <summary>Whether the member could renew a lease promptly if it were the leader.</summary>
    public bool RenewsLeases { get; init; }

    /// <summary>The total time before this tick during which it could not, in timestamp units.</summary>
    public long LostTime { get; init; }
}
