using EtcdNet.Core.Consensus;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.Consensus.Stalls;
using EtcdNet.Core.History;
using EtcdNet.Protocol;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Core.Serving;

/// <summary>Decides whether a member may serve. Calls, routes and health checks all ask it. Thread-safe.</summary>
public sealed class MemberServing
{
    /// <summary>The error of a member that is <see cref="ServingState.KeptOut"/>.</summary>
    public static readonly EtcdError KeptOutError = new(
        GrpcStatus.Unavailable,
        "etcdnet: this member does not have the data of its peers; use another endpoint and see its log");

    private readonly ConsensusState _consensus;
    private readonly MemberProgress _progress;
    private readonly MemberHistory _history;
    private readonly StateMachine.StateMachine _machine;
    private readonly IReadIndexGate _reads;
    private readonly TimeSpan _requestTimeout;
    private readonly TimeProvider _time;
    private readonly bool _isRestored;
    private volatile object? _caughtUpEpoch;

    internal MemberServing(
        MemberCore core, MemberHistory history, StateMachine.StateMachine machine, TimeSpan requestTimeout,
        TimeSpan electionTimeout, TimeProvider time)
    {
        Election = new ElectionWait(() => core.State.Leader != 0, electionTimeout, time);
        (_consensus, _progress, _history, _machine) = (core.State, core.Progress, history, machine);
        (_reads, _requestTimeout, _time) = (core.Reads, requestTimeout, time);
        // A restored member has the auth state of its backup, although no member has started with that data.
        _isRestored = machine.Store.CurrentRevision > 1
            && machine.Members.Members.All(static member => member.ClientUrls.Count == 0);
    }

    /// <summary>The current state.</summary>
    public ServingState State => SimulatedState
        ?? (_consensus.Divergence.IsFound ? ServingState.Diverged : 0)
        | (_history.LacksKnownData ? ServingState.KeptOut : 0)
        | (IsJoining ? ServingState.Joining : 0)
        | (_consensus.IsLearner && !_consensus.ActsAsReplica ? ServingState.Learner : 0)
        | (_consensus.Leader == 0 ? ServingState.Leaderless : 0)
        | (_progress.Impairment != Impairment.None ? ServingState.Impaired : 0)
        | (_progress.IsRedirecting ? ServingState.Redirecting : 0);

    /// <summary>Why the member fails its readiness checks, or null.</summary>
    public EtcdError? Problem
    {
        get
        {
            ServingState state = State;
            if (DataError(state) is { } error)
                return error;
            if (_progress.Stall is { } stall)
                return new EtcdError(GrpcStatus.Unavailable, stall.Message);
            return (state & ServingState.Impaired) == 0 ? null
                : (state & ServingState.Leaderless) == 0 ? MemberProgress.Error : EtcdError.NoLeader;
        }
    }

    /// <summary>Whether a load balancer should send ordinary calls to the member.</summary>
    public bool TakesCalls => (State & (ServingState.Learner | ServingState.Joining)) == 0 && Problem is null;

    /// <summary>
    /// Whether the member may have missed entries, such as an auth change: it is impaired, or
    /// <see cref="CatchUpAsync"/> has not completed since it started or last lost its leader.
    /// </summary>
    public bool MayBeOutdated =>
        _progress.Impairment != Impairment.None || !ReferenceEquals(_caughtUpEpoch, _consensus.LeaderEpoch);

    /// <summary>Replaces <see cref="State"/>, so that a test can put a member in any state.</summary>
    internal ServingState? SimulatedState { get; set; }

    internal ElectionWait Election { get; }

    /// <summary>Whether the member has caught up with its cluster since it was opened.</summary>
    internal bool IsCurrent => _history.IsCurrent;

    // A member's client URLs reach its state through the log, after every entry that preceded its first start. A
    // snapshot from the leader replaces the members before the auth state, so the order of the last check matters.
    internal bool IsJoining => !IsCurrent && !_isRestored
        && (_machine.Members.Find(_consensus.MemberId) is not { ClientUrls.Count: > 0 }
            || _machine.Auth.IsBeingReplaced);

    /// <summary>Returns why a member in this state must not serve its data, or null.</summary>
    public static EtcdError? DataError(ServingState state) =>
        (state & ServingState.Diverged) != 0 ? Divergence.Error
        : (state & ServingState.KeptOut) != 0 ? KeptOutError
        : null;

    /// <inheritdoc cref="ElectionWait.WaitAsync"/>
    public Task WaitForElectionAsync(CancellationToken cancellation) => Election.WaitAsync(cancellation);

    /// <summary>
    /// Waits until the member has all acknowledged writes. Call it before authorizing a change that is not authorized
    /// again when it is applied.
    /// </summary>
    /// <exception cref="EtcdException">The request timeout has passed, or the member stops.</exception>
    public async ValueTask CatchUpAsync(CancellationToken cancellation)
    {
        using var timeout = new CancellationTokenSource(_requestTimeout, _time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellation, timeout.Token);
        while (true)
        {
            try
            {
                object epoch = _consensus.LeaderEpoch;
                await _reads.WaitAsync(either.Token).ConfigureAwait(false);
                _caughtUpEpoch = epoch;
                return;
            }
            catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
            {
                throw EtcdError.Timeout.ToException();
            }
            catch (EtcdException error) when (error.Message == EtcdError.LeaderChanged.Message)
            {
                // The change itself would have waited for the new leader.
            }
        }
    }
}
