using System.Numerics;
using EtcdNet.Core.Consensus.Apply;
using EtcdNet.Core.Consensus.Loop;
using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.Consensus.Reads;
using EtcdNet.Core.Consensus.Snapshots;
using EtcdNet.Core.Consensus.Stalls;
using EtcdNet.Raft;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Storage.WriteAhead;
using Serilog;

namespace EtcdNet.Core.Consensus;

/// <summary>
/// Wires up a member's consensus components: the Raft loop, the WAL writer, the applier and their helpers. It has no
/// threads of its own; <see cref="ConsensusThreads"/> or a simulator drives it.
/// </summary>
internal sealed class MemberCore : IDisposable
{
    private readonly TimeProvider _time;
    private readonly MembershipStore _members;
    private readonly RaftEntryLog _entries;
    private readonly TimeSpan _electionTimeout;
    private readonly TimeSpan _requestTimeout;
    private readonly CancellationTokenSource _stopped = new();
    private long _leaderSince;
    private long _expired;
    private volatile LeaderStart _leaderStart = new(0, default);

    /// <param name="parts">The state that was recovered from disk.</param>
    /// <param name="settings">Timing settings and limits.</param>
    /// <param name="createRouter">Creates the router between the stages. It must not use the core yet.</param>
    /// <param name="time">The clock.</param>
    /// <param name="log">The process log.</param>
    public MemberCore(
        RecoveredState parts, CoreSettings settings, Func<MemberCore, StageRouter> createRouter, TimeProvider time,
        ILogger log)
    {
        StageRouter router = createRouter(this);
        _members = parts.Machine.Members;
        _time = time;
        _entries = parts.Entries;
        ElectionTicks = settings.ElectionTicks;
        _electionTimeout = settings.ElectionTicks * settings.TickInterval;
        _requestTimeout = settings.Proposals.RequestTimeout;
        StateMachine.StateMachine machine = parts.Machine;
        WalMetadata identity = parts.Wal.Metadata;
        State = new ConsensusState(identity.MemberId, identity.ClusterId) { Role = settings.Options.Role };
        State.PublishConfiguration(parts.Configuration);
        State.PublishAppliedConfiguration(parts.Configuration);
        State.PublishApplied(machine.AppliedIndex, machine.ConsistentTerm);
        Ids = new RequestIdGenerator(settings.FirstRequestId);
        Stopped = _stopped.Token;
        CatchUps = new FollowerCatchUps(parts.Wal, parts.Entries, State, work => Loop!.Post(work), settings, time, log)
        {
            // Beyond the size of the store, another snapshot costs less than the entries.
            ReplicaBytesMax = () => Math.Max(settings.ReplicaWalBytes, machine.Backend.SizeInUseInBytes),
        };
        ReplicaSnapshots = new ReplicaSnapshots(State, () => router.Housekeeping.Urgent.IsCancellationRequested, log);
        var node = new RaftNode(settings.ForRaft(identity.MemberId, machine.AppliedIndex, CatchUps), parts.Entries);
        EntryLimits limits = settings.Entries;
        Loop = new RaftLoop(node, State, Pending, router, settings.TickInterval, limits, time, log)
        {
            Stopped = Stopped,
            DefersElection = () => Handover!.DefersElection,
            HoldsProposals = () => Monitor!.IsBlockedByDisk,
            Forwarded = { ExpiryTicks = 2 * settings.ElectionTicks, Dropped = settings.ProposalDropped },
        };
        // Like request IDs, the numbers of ReadIndex rounds start at a random value, so that responses meant for a
        // previous process or another member are not mistaken for ours.
        Reads = new ReadIndexGate(
            BitOperations.RotateLeft(settings.FirstRequestId, 32), State, Loop.ReadIndex,
            settings.Proposals.RequestTimeout, time);
        Writer = new WalWriter(parts.Wal, parts.Entries, Loop.Incoming, router);
        AccessBarrier = new AccessBarrier(() => router.StoreCommit(isAwaited: true), router.Release);
        AccessRecovery = new AccessRecovery(parts.Entries, State);
        ulong committed = parts.Entries.InitialState().HardState.Commit;
        Applier = new Applier(machine, State, Pending, Loop, router, committed, time, log)
        {
            SlowApply = settings.SlowApply,
        };
        Proposer = new Proposer(State, Pending, Ids, Loop, settings.Proposals, time)
        {
            AbandonedMax = limits.AbandonedMax,
        };
        Outgoing = new OutgoingSnapshots(
            State, () => Math.Max(parts.Entries.FirstIndex, parts.Wal.Reader.FirstIndex), Applier.Run,
            () => parts.States.Capture(Applier.Configuration));
        var backlog = new ApplyBacklog(parts.Entries, State, settings.ApplyBacklogBytesMax);
        Inbox = new PeerInbox(State, Loop, machine.Members, Loop.Incoming, parts.States)
        {
            IsBacklogFull = () => Writer.QueuedBytes >= limits.QueueBytes || backlog.IsFull(),
        };
        Progress = new MemberProgress(State, settings.ProgressUnit, time, log);
        Monitor = new ProgressMonitor(State, settings, Progress, time);
        Handover = new LeaderHandover(Monitor, State, settings.Options.EffectivePriority, router.Send, log);
        parts.Entries.SetSnapshotSource(Outgoing.Offer);
    }

    public ConsensusState State { get; }

    public MemberProgress Progress { get; }

    public ProgressMonitor Monitor { get; }

    public LeaderHandover Handover { get; }

    public PendingProposals Pending { get; } = new();

    public RequestIdGenerator Ids { get; }

    /// <summary>The followers that are catching up after a snapshot from this member.</summary>
    public FollowerCatchUps CatchUps { get; }

    public ReplicaSnapshots ReplicaSnapshots { get; }

    /// <summary>Cancelled when the member has stopped or failed, and queued work may never run.</summary>
    public CancellationToken Stopped { get; }

    public RaftLoop Loop { get; }

    public WalWriter Writer { get; }

    public AccessBarrier AccessBarrier { get; }

    public AccessRecovery AccessRecovery { get; }

    public Applier Applier { get; }

    public int ElectionTicks { get; }

    /// <summary>Provides snapshots for peers.</summary>
    public OutgoingSnapshots Outgoing { get; }

    public Proposer Proposer { get; }

    public ReadIndexGate Reads { get; }

    /// <summary>Receives messages from the peer transport.</summary>
    public PeerInbox Inbox { get; }

    /// <summary>Carries Raft messages to other members.</summary>
    public IPeerTransport Transport { get; private set; } = new NoPeers();

    /// <summary>The client for non-Raft requests to peers; null without a peer transport.</summary>
    public IPeerClient? Client { get; private set; }

    /// <summary>The number of proposals that exceeded the client's deadline or the request timeout.</summary>
    public long ProposalsFailed => _expired + Proposer.Expired;

    public bool IsVoterWithLeader() => State.Leader != 0 && State.AppliedConfiguration.Voters.Contains(State.MemberId);

    /// <summary>
    /// Connects the core to its peers. The transport needs <see cref="Inbox"/>, so it cannot be a constructor argument.
    /// Call before the stages run.
    /// </summary>
    public void Connect(IPeerTransport transport, IPeerClient? client) => (Transport, Client) = (transport, client);

    /// <summary>
    /// Fails all present and future proposals, reads and <see cref="StageCall"/>s with "server stopped". It may be
    /// called more than once, and while the threads run.
    /// </summary>
    public void EndWaits()
    {
        Pending.Close(EtcdError.Stopped.ToException());
        Reads.Close(EtcdError.Stopped.ToException());
        if (!_stopped.IsCancellationRequested)
            _stopped.Cancel();
    }

    /// <summary>Fails all waits and releases resources. Call after the threads have stopped.</summary>
    public void Dispose()
    {
        EndWaits();
        _stopped.Dispose();
        CatchUps.Dispose();
        Outgoing.Dispose();
    }

    /// <summary>Passes the applied membership to the transport. Called by the applier.</summary>
    public void OnMembersChanged() => Transport.MembersChanged(
        _members.Members, [.. _members.Removed.Except(Applier.Configuration.VotersOutgoing)]);

    /// <summary>Expires waits and checks the progress. Called by the Raft loop once per tick.</summary>
    public void OnTick()
    {
        Outgoing.Tick();
        long now = _time.GetTimestamp();
        _expired += Pending.Expire(now, TimeoutError);
        Pending.ForgetLost(
            now, (long)(_requestTimeout.TotalSeconds * _time.TimestampFrequency), Loop.Node.LastIndex,
            State.AppliedIndex);
        Reads.Tick();
        CatchUps.Tick(Loop.Node);
        ReplicaSnapshots.Tick(Loop.Node);
        Monitor.Tick(new ProgressSample(
            Writer.Requested, Writer.Completed, Loop.Node.LastIndex, _entries.LastIndex, CountLinks(),
            Client?.AppendActivity(State.Leader) ?? 0));
        Loop.Node.DelayedVotersAhead = Monitor.ArbitersAhead;
        Handover.Tick(Loop.Node);
    }

    /// <summary>Retries the waiting reads and notes when the new term began. Called by the Raft loop.</summary>
    public void OnLeaderChanged(LeaderChange change)
    {
        Monitor.OnLeaderChanged();
        if (change.Leader != 0)
        {
            Reads.LeaderChanged();
            _leaderSince = _time.GetTimestamp();
            if (_leaderStart.Term != change.Term)
                _leaderStart = new LeaderStart(change.Term, Loop.Queued.CaptureProposed());
        }
    }

    /// <summary>
    /// Fails proposals that were made under an earlier leader and are still unapplied at the first entry of the new
    /// term. They were almost certainly lost (at best they are forwarded again), so their clients need not wait for a
    /// timeout.
    /// </summary>
    public void OnNewTermApplied(ulong term)
    {
        LeaderStart start = _leaderStart;
        if (start.Term == term && start.Proposed is { Last: not 0 } lost)
            Pending.FailUpTo(lost.Last, EtcdError.TimeoutDueToLeaderFail.ToException(), lost.Queued);
    }

    private byte CountLinks() => (byte)State.Configuration.Voters.Count(
        id => id != State.MemberId && Client?.ActiveSince(id) is not null);

    /// <summary>
    /// Chooses among etcd's three errors for a timed-out proposal: due to a leader failure, due to a lost connection,
    /// or a plain timeout (see docs/internals/state-machine.md).
    /// </summary>
    private EtcdException TimeoutError(long deadline)
    {
        long started = deadline - (long)(_requestTimeout.TotalSeconds * _time.TimestampFrequency);
        long elected = _leaderSince;
        long lost = elected - (long)(2 * _electionTimeout.TotalSeconds * _time.TimestampFrequency);
        if (started > lost && started < elected)
            return EtcdError.TimeoutDueToLeaderFail.ToException();
        return (WasConnectedSince(started) ? EtcdError.Timeout : EtcdError.TimeoutDueToConnectionLost).ToException();
    }

    private bool WasConnectedSince(long started)
    {
        IReadOnlyList<ulong> voters = State.Configuration.Voters;
        if (State.Leader == 0)
            return true;
        if (!State.IsLeader)
            return IsConnected(State.Leader);
        return voters.Count(id => id == State.MemberId || IsConnected(id)) > voters.Count / 2;

        bool IsConnected(ulong id) => Client?.ActiveSince(id) <= started;
    }

    private sealed record LeaderStart(ulong Term, ProposedIds Proposed);
}

/// <summary>The state that a member recovered from disk.</summary>
/// <param name="Wal">The WAL, open for writing.</param>
/// <param name="Entries">The in-memory log entries.</param>
/// <param name="Machine">The state machine, restored from a checkpoint or empty.</param>
/// <param name="Configuration">The Raft configuration at that checkpoint.</param>
/// <param name="States">Captures and receives snapshots.</param>
internal sealed record RecoveredState(
    Wal Wal, RaftEntryLog Entries, StateMachine.StateMachine Machine, ConfState Configuration, IStateStore States);

/// <summary>Timing settings and limits of the consensus components.</summary>
internal sealed record CoreSettings
{
    /// <summary>The first request ID, a 63-bit random number chosen at each startup.</summary>
    public required ulong FirstRequestId { get; init; }

    /// <summary>Length of a Raft tick.</summary>
    public required TimeSpan TickInterval { get; init; }

    /// <summary>Ticks of silence after which a follower campaigns.</summary>
    public required int ElectionTicks { get; init; }

    /// <summary>
    /// The least unit of the time limits for stalls. A short election timeout does not make disks or clients faster.
    /// </summary>
    public TimeSpan ProgressUnitMin { get; init; }

    /// <summary>The unit of the time limits for stalls.</summary>
    public TimeSpan ProgressUnit =>
        ElectionTicks * TickInterval is var election && election > ProgressUnitMin ? election : ProgressUnitMin;

    public ConsensusOptions Options { get; init; } = new();

    public bool CheckQuorum { get; init; } = true;

    /// <summary>Source of election timeouts.</summary>
    public required Random Random { get; init; }

    public IRaftLogger? RaftLogger { get; init; }

    public ProposerLimits Proposals { get; init; } = new();

    /// <summary>Called when a limit drops the proposals of another member.</summary>
    public Action? ProposalDropped { get; init; }

    public TimeSpan SlowApply { get; init; } = TimeSpan.FromMilliseconds(100);

    /// <summary>The maximum size of an append message in bytes.</summary>
    public ulong MessageBytesMax { get; init; } = EntryLimits.MessageBytes;

    /// <summary>The maximum number of in-flight append messages per member.</summary>
    public int InflightMessagesMax { get; init; } = 512;

    /// <summary>Memory for log entries above which a follower accepts no more until it has applied some.</summary>
    public long ApplyBacklogBytesMax { get; init; } = long.MaxValue;

    /// <summary>The limits for a small heap.</summary>
    public EntryLimits Entries { get; init; } = EntryLimits.None;

    /// <summary>The maximum total payload size of uncommitted entries.</summary>
    public ulong UncommittedBytesMax { get; init; } = 1UL << 30;

    /// <summary>How long the WAL is retained for a follower that acknowledges nothing after a snapshot.</summary>
    public required TimeSpan CatchUpStallLimit { get; init; }

    /// <summary>How much WAL may be retained for a replica, or as much as the store's size if that is more.</summary>
    public long ReplicaWalBytes { get; init; } = long.MaxValue;

    /// <summary>
    /// Starts blocking disk work on its own thread. Blocking the thread pool could delay heartbeats, which it sends.
    /// </summary>
    public Action<Action> RunInBackground { get; init; } = static work =>
        Task.Factory.StartNew(work, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    /// <summary>Creates the options for the Raft core.</summary>
    public RaftOptions ForRaft(ulong memberId, ulong applied, IRetainedLog retainedLog) => new()
    {
        RetainedLog = retainedLog,
        Id = memberId,
        ElectionTick = ElectionTicks,
        HeartbeatTick = 1,
        Applied = applied,
        AsyncStorageWrites = true,
        AcknowledgesCommits = false,
        CheckQuorum = CheckQuorum,
        PreVote = Options.PreVote,
        LearnerForgetsLeader = Options.Role == MemberRole.Replica,
        CampaignDelayTicks = Options.Role == MemberRole.Arbiter ? ElectionTicks : 0,
        MaxSizePerMessage = MessageBytesMax,
        MaxInflightMessages = InflightMessagesMax,
        MaxUncommittedEntriesSize = Math.Min(UncommittedBytesMax, (ulong)Entries.Bytes),
        MaxInflightBytes = Math.Max(MessageBytesMax, (ulong)Entries.InflightBytes),
        Random = Random,
        Logger = RaftLogger,
    };
}
