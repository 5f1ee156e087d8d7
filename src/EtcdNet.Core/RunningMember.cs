using EtcdNet.Core.Auth;
using EtcdNet.Core.AutoRecovery;
using EtcdNet.Core.Backups;
using EtcdNet.Core.Compaction;
using EtcdNet.Core.Consensus;
using EtcdNet.Core.Consensus.Apply;
using EtcdNet.Core.Consensus.Loop;
using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.Consensus.Reads;
using EtcdNet.Core.Consensus.Stalls;
using EtcdNet.Core.Corruption;
using EtcdNet.Core.History;
using EtcdNet.Core.Inspection;
using EtcdNet.Core.Joining;
using EtcdNet.Core.Leases;
using EtcdNet.Core.Membership;
using EtcdNet.Core.Options;
using EtcdNet.Core.Persistence;
using EtcdNet.Core.Policies;
using EtcdNet.Core.Services;
using EtcdNet.Core.Serving;
using EtcdNet.Core.V2;
using EtcdNet.Core.Watch;
using EtcdNet.Memory;
using EtcdNet.Raft;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Faster;
using Serilog;

namespace EtcdNet.Core;

/// <summary>
/// A running member. It owns the storage, the consensus threads and the services, and starts and stops them in order.
/// <see cref="Open"/> recovers the data, <see cref="StartAsync"/> completes when the member can serve, and
/// <see cref="DisposeAsync"/> shuts it down gracefully.
/// </summary>
public sealed class RunningMember : IAsyncDisposable, ICoreOwner
{
    private static readonly TimeSpan s_stopTimeout = TimeSpan.FromSeconds(10);

    private readonly MemberOptions _options;
    private readonly MemberStorage _storage;
    private readonly TimeProvider _time;
    private readonly ILogger _log;
    private readonly MemberCore _core;
    private readonly ConsensusThreads _threads;
    private readonly MemberComponents _parts;
    private readonly Action<Exception> _fatal;
    private readonly CancellationTokenSource _stopping = new();
    private readonly TaskCompletionSource _removed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _leaderKnown = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly List<Task> _jobs = [];
    private BackupListing? _backupListing;
    private IHistoryChannel? _historyChannel;
    private bool _hasThreads;
    private Task _started = Task.CompletedTask;

    private RunningMember(MemberOptions options, MemberStorage storage, Action<Exception> fatal, TimeProvider time, ILogger log)
    {
        _options = options;
        _storage = storage;
        _fatal = fatal;
        _time = time;
        _log = log.ForContext<RunningMember>();
        var recovered =
            new RecoveredState(storage.Log, storage.Entries, storage.Machine, storage.Configuration, storage);
        _core = new MemberCore(
            recovered, options.ForCore(storage.MemberId, time, log), core => new StageRouter(core, this), time, log);
        StorageSizing.Report(storage, options, _log);
        _threads = new ConsensusThreads(_core.Loop, _core.Writer, _core.Applier, fatal, log);
        storage.WriteFailed = _threads.Fail;
        _parts = new MemberComponents(
            options, storage, _core, OnRemoved, result => Checkpointed?.Invoke(result), time, log, _stopping.Token);
        V2 = new V2Service(storage.Machine, _core, _parts.Serving, _parts.V2StoreBytes, _stopping.Token);
        Sponsor = new JoinSponsor(_core, storage.Machine.Members, options, time, log);
    }

    /// <summary>The services that implement the client API.</summary>
    public MemberServices Services => _parts.Services;

    /// <summary>Lists keys, their versions and their usage.</summary>
    public KeyInspector Keys => _parts.Keys;

    /// <summary>The service behind the v2 API.</summary>
    public V2Service V2 { get; }

    /// <summary>Adds members that ask to join.</summary>
    public JoinSponsor Sponsor { get; }

    /// <summary>This member's view of the consensus state.</summary>
    public IConsensusStatus Status => _core.State;

    /// <summary>The members after the committed part of the recovered log. They are never updated.</summary>
    public StateMachine.Cluster.MembershipStore StoredMembers => _storage.StoredMembers;

    /// <summary>The applied members, or <see cref="StoredMembers"/> while the recovered log is replayed.</summary>
    public StateMachine.Cluster.MembershipStore LatestMembers => _storage.LatestMembers;

    /// <summary>The history that this member belongs to.</summary>
    public MemberHistory History => _storage.History;

    /// <summary>Whether this member's state differs from that of a majority, so that it must not serve it.</summary>
    public Divergence Divergence => _core.State.Divergence;

    /// <summary>Whether this member makes progress.</summary>
    public MemberProgress Progress => _core.Progress;

    /// <summary>Whether this member may serve.</summary>
    public MemberServing Serving => _parts.Serving;

    /// <summary>How long a request may wait for the cluster.</summary>
    public TimeSpan RequestTimeout => _options.Proposals.RequestTimeout;

    /// <summary>The replicated state.</summary>
    public StateMachine.StateMachine Machine => _storage.Machine;

    /// <summary>The store's backend, which reports its size.</summary>
    public StateMachine.IBackend Backend => _storage.Machine.Backend;

    /// <summary>Confirms that reads are linearizable; for health checks.</summary>
    public IReadIndexGate Reads => _core.Reads;

    /// <summary>
    /// Whether a new cluster still needs its root user. If so, do not serve clients until <see cref="StartAsync"/> has
    /// completed.
    /// </summary>
    public bool AwaitsRoot => _parts.RootUserBootstrap is { IsDue: true };

    /// <summary>Authorizes administrative requests that are not RPCs.</summary>
    public IAdminAuthorizer Administration => Guard;

    /// <summary>Lists the scheduled backups. It is created on first use.</summary>
    public BackupListing BackupListing =>
        LazyInitializer.EnsureInitialized(ref _backupListing, () => new BackupListing(Backups, _time, _stopping.Token));

    /// <summary>Receives messages and requests from the peer transport.</summary>
    public IPeerReceiver Receiver => _parts.Receiver;

    /// <summary>
    /// Completes when this member has been permanently removed from its cluster. The process should exit a few election
    /// timeouts later, because peers may still need to learn from it that the removal is committed.
    /// </summary>
    public Task Removed => _removed.Task;

    /// <inheritdoc cref="ConsensusState.WasVoter"/>
    public bool WasVoter => _core.State.WasVoter;

    /// <summary>Whether this member is a voter and knows a leader.</summary>
    public bool IsVoterWithLeader =>
        _core.State.Leader != 0 && _core.State.AppliedConfiguration.Voters.Contains(_storage.MemberId);

    /// <summary>Called on the applier's thread for each checkpoint.</summary>
    internal Action<CheckpointResult>? Checkpointed { get; set; }

    /// <summary>Called when a received snapshot is durable, with the time since its first byte.</summary>
    internal Action<CheckpointResult, TimeSpan> StateSaved
    {
        set => _storage.StateSaved = value;
    }

    /// <summary>The number of heartbeats that this member sent late as the leader.</summary>
    internal long LateHeartbeats => _core.Loop.LateHeartbeats;

    /// <summary>Whether a snapshot from the leader is being installed.</summary>
    internal bool IsInstallingState => _core.Loop.Incoming.IsInstalling;

    /// <summary>The current record store, which a snapshot from the leader replaces.</summary>
    internal FasterBackend RecordStore => _storage.Backend;

    internal DiskSpaceGuard Space => _storage.Space;

    internal FollowerCatchUps CatchUps => _core.CatchUps;

    internal LeaderHandover Handover => _core.Handover;

    internal PeerInbox Peers => _core.Inbox;

    internal ReadIndexGate ReadGate => _core.Reads;

    internal int PendingProposalCount => _core.Pending.Count;

    internal long ProposalsFailed => _core.ProposalsFailed;

    internal long LeaderChanges { get; private set; }

    internal long SlowApplies => _core.Applier.SlowApplies;

    /// <summary>Sets the observer of applied requests. Set before <see cref="StartAsync"/>.</summary>
    internal IApplyObserver? ApplyObserver
    {
        set => _core.Applier.Observer = value;
    }

    internal TimeSpan SlowApply => _options.SlowApply;

    internal ILogger Log => _log;

    internal LeaseExpirer Leases => _parts.Leases;

    internal StateCheck StateCheck => _parts.Integrity.State;

    internal HeaderSource Headers => _parts.Headers;

    internal QuotaGuard Quota => _parts.Quota;

    internal AutoPromoter? Promoter => _parts.Promoter;

    internal AutoDisarmer? Disarmer => _parts.Disarmer;

    internal WalRetentionGuard WalRetention => _parts.WalRetention;

    internal AuthGuard Guard => _parts.Guard;

    internal WatchHub WatchHub => _parts.WatchHub;

    internal DatabaseSnapshots Snapshots => _parts.Snapshots;

    internal IReadOnlyList<BackupSchedule> Backups => _parts.Backups.Schedules;

    internal Housekeeping Housekeeping => _parts.Housekeeping;

    IHousekeeping ICoreOwner.Housekeeping => _parts.Housekeeping;

    /// <summary>Recovers a member from its data directory, or bootstraps a new one if the directory is empty.</summary>
    /// <param name="options">The member's settings.</param>
    /// <param name="fatal">Called when the member cannot continue and the process must exit.</param>
    /// <param name="time">The clock.</param>
    /// <param name="log">The process log.</param>
    /// <param name="walObserver">Notified of every WAL sync; may be null.</param>
    /// <exception cref="Storage.DataDirectoryException">The directory cannot be used.</exception>
    public static RunningMember Open(
        MemberOptions options, Action<Exception> fatal, TimeProvider time, ILogger log, Storage.WriteAhead.IWalObserver? walObserver = null) =>
        Open(options, FileDisk.Create(), fatal, time, log, walObserver);

    /// <summary>Opens a member on the given disk, which may be simulated.</summary>
    internal static RunningMember Open(
        MemberOptions options, IDisk disk, Action<Exception> fatal, TimeProvider time, ILogger log, Storage.WriteAhead.IWalObserver? walObserver = null) =>
        OpenFitted(MemorySizing.Fit(StorageSizing.Fit(options, disk)), disk, fatal, time, log, walObserver);

    private static RunningMember OpenFitted(
        MemberOptions options, IDisk disk, Action<Exception> fatal, TimeProvider time, ILogger log, Storage.WriteAhead.IWalObserver? walObserver)
    {
        MemberStorage storage = MemberStorage.Open(options, disk, time, log, walObserver);
        try
        {
            return new RunningMember(options, storage, fatal, time, log);
        }
        catch
        {
            storage.Dispose();
            throw;
        }
    }

    /// <inheritdoc cref="AuthGuard.IdentifyAsync"/>
    public ValueTask<StateMachine.Auth.Caller> IdentifyAsync(Calls.CallContext call) => Guard.IdentifyAsync(call);

    /// <summary>Prepares the member to enforce a policy. Call it at most once, before clients are served.</summary>
    /// <param name="rejected">Receives the limit and the policy entry of each rejection.</param>
    /// <param name="time">The clock of the rate limits; null for the system clock.</param>
    public PolicyEnforcer EnablePolicy(Action<string, string> rejected, TimeProvider? time = null) =>
        _parts.EnablePolicy(Machine, _core, rejected, time ?? TimeProvider.System, _log);

    /// <summary>The limits on queued log entries.</summary>
    public EntryLimits EntryLimits => _options.Entries!;

    /// <summary>The budget for connections and work in flight.</summary>
    public MemoryBudget Memory => _parts.Memory;

    /// <inheritdoc cref="Capacity.Headroom.DescribeShortage"/>
    public string DescribeSpaceShortage() => _parts.Headroom.DescribeShortage();

    /// <summary>Connects the member to its peers. Call before <see cref="StartAsync"/>.</summary>
    /// <param name="transport">Sends Raft messages.</param>
    /// <param name="client">
    /// Sends non-Raft requests. If null, checks treat all peers as disconnected, and leader-only requests fail on a
    /// follower.
    /// </param>
    /// <param name="history">Exchanges history cards. If null, the member takes part in Raft at once.</param>
    public void Connect(IPeerTransport transport, IPeerClient? client = null, IHistoryChannel? history = null)
    {
        _historyChannel = history;
        if (history is not null)
            _core.Loop.Admitted = History.Admitted;
        _core.Connect(transport, client);
        transport.MembersChanged(Machine.Members.Members, Machine.Members.Removed);
    }

    /// <summary>
    /// Prepares a shutdown: stops expiring leases, and transfers the leadership if another member can take it.
    /// </summary>
    public Task LeaveLeadershipAsync(CancellationToken cancellation)
    {
        Leases.StopExpiring();
        return _parts.Leadership.LeaveAsync(cancellation);
    }

    /// <summary>
    /// Requests a leadership transfer, which is ignored if it is not possible. <see cref="Status"/> shows the outcome.
    /// </summary>
    public void TransferLeader(ulong to) => _core.Loop.TransferLeader(to);

    /// <summary>Proposes a single-member change and waits until this member has applied it.</summary>
    /// <exception cref="EtcdException">
    /// The change conflicts with the membership, there is no leader, or it timed out.
    /// </exception>
    public async ValueTask ChangeMemberAsync(ConfChange change, CancellationToken cancellation) =>
        await _core.Proposer.ProposeConfChangeAsync(change, cancellation).ConfigureAwait(false);

    /// <summary>
    /// Starts the threads. Completes when a leader is known and the member has applied its log and published its name
    /// and URLs.
    /// </summary>
    public Task StartAsync(CancellationToken cancellation) => _started = StartUntilStoppedAsync(cancellation);

    private async Task StartUntilStoppedAsync(CancellationToken stop)
    {
        using var either = CancellationTokenSource.CreateLinkedTokenSource(stop, _stopping.Token);
        CancellationToken cancellation = either.Token;
        if (_options.InitialCorruptCheck)
            await _parts.Integrity.Corruption.BeforeServingAsync(cancellation).ConfigureAwait(false);
        _threads.Start();
        _hasThreads = true;
        if (_historyChannel is { } channel)
            StartJob(end => History.RunAsync(channel, _options.BootstrapNeedsAllMembers, () => IsVoterWithLeader, end));
        StartJob(new StoreScrub(_storage, _time, _log).RunAsync);
        AdvanceFirstElection();
        ClusterVersionMonitor versions = _parts.Versions;
        await versions.Releases.WaitForClusterAsync(_leaderKnown.Task, cancellation).ConfigureAwait(false);
        _storage.ReleaseRecoveryMemory();
        await new AttributePublisher(_options, _core.State, _core.Proposer, versions.Releases, _time, _log).PublishAsync(cancellation).ConfigureAwait(false);
        History.MarkCurrent();
        // Compare hashes with the peers again now that the log is applied. The first check covered only the last
        // checkpoint.
        await _parts.Integrity.BeforeServingAsync(cancellation).ConfigureAwait(false);
        // A sole voter can set the cluster version at once, so that the first clients see it.
        if (_core.State.IsSoleLeader)
            await versions.DecideAsync(cancellation).ConfigureAwait(false);
        if (_parts.RootUserBootstrap is { } founding)
            await founding.RunAsync(cancellation).ConfigureAwait(false);
        var defragmentation = new DefragmentationAtStart(_options.DefragmentAtStartMegabytes, Backend, RunOnApplier, Housekeeping.DefragmentAsync, _log);
        var v2Expirer = new V2Expirer(Machine.V2, _core.State, _core.Proposer, _time, _log);
        StartJob(versions.RunAsync);
        StartJob(_parts.Integrity.RunAsync);
        StartJob(defragmentation.RunAsync);
        StartJob(_parts.Backups.RunAsync);
        StartJob(v2Expirer.RunAsync);
        if (Promoter is { } promoter)
            StartJob(promoter.RunAsync);
        if (Disarmer is { } disarmer)
            StartJob(disarmer.RunAsync);
    }

    /// <summary>Starts a job that runs until the member stops. Only startup calls this, so it needs no lock.</summary>
    private void StartJob(Func<CancellationToken, Task> run) => _jobs.Add(MonitorAsync(run));

    private void AdvanceFirstElection()
    {
        if (!_options.ElectionTickAdvance)
        {
            _log.Information("skipping initial election tick advance; {ElectionTicks}", _options.ElectionTicks);
            return;
        }
        var election = new FirstElection(
            _core.State, () => _core.Client, _core.Loop.AdvanceElection, _options.ElectionTicks, _time, _log);
        StartJob(async cancellation =>
        {
            await _core.Loop.Admitted.WaitAsync(cancellation).ConfigureAwait(false);
            await election.RunAsync(cancellation).ConfigureAwait(false);
        });
    }

    /// <summary>
    /// Shuts down gracefully: fails streams and waits with "server stopped", finishes the queued log work, writes a
    /// checkpoint and closes the files. If a consensus thread has failed, or fails in the meantime, it continues as
    /// <see cref="AbandonAsync"/>.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync().ConfigureAwait(false);
        await Task.WhenAny(WaitForJobsAsync(), _threads.Failed).ConfigureAwait(false);
        _parts.Stop();
        if (!_threads.Stop())
        {
            await AbandonAsync().ConfigureAwait(false);
            return;
        }
        _parts.StopTokens();
        _core.Dispose();
        if (_hasThreads && !Divergence.IsFound)
            await _parts.Backups.FinishAsync().ConfigureAwait(false);
        _storage.Dispose();
        _parts.Dispose();
        _stopping.Dispose();
    }

    /// <summary>
    /// Stops the member as if its process had been killed: it writes no checkpoint or clean-shutdown marker, and blocks
    /// further disk writes. Use it after a fatal error or to simulate a crash.
    /// </summary>
    /// <returns>
    /// False if a thread did not exit. The member's memory then stays allocated, and the data directory stays locked
    /// until any write in progress has finished.
    /// </returns>
    public async ValueTask<bool> AbandonAsync()
    {
        await _stopping.CancelAsync().ConfigureAwait(false);
        // Clients and jobs may be waiting for a thread that has failed.
        _core.EndWaits();
        _threads.FailClientsOfApplier();
        await WaitForJobsAsync().WaitAsync(s_stopTimeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _parts.Stop();
        bool hasEnded = _threads.Abandon(s_stopTimeout);
        if (hasEnded)
            _parts.Housekeeping.Abandon();
        _parts.StopTokens();
        _core.Dispose();
        _storage.Abandon(isInUse: !hasEnded);
        _parts.Dispose();
        _stopping.Dispose();
        return hasEnded;
    }

    private async Task WaitForJobsAsync()
    {
        // Wait for startup first, because it starts the other jobs.
        await _started.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await Task.WhenAll(_jobs).ConfigureAwait(false);
    }

    void ICoreOwner.OnLeaderChanged(LeaderChange change)
    {
        Serving.Election.OnLeaderChanged(change);
        if (change.Leader != 0)
            LeaderChanges++;
        if (change.Leader == _storage.MemberId)
            return; // the leader is ready once the first entry of its term is applied
        Leases.Demote();
        if (change.Leader != 0)
            _leaderKnown.TrySetResult();
    }

    // The applier may lag far behind the WAL, so the disk could fill up before it notices the growth.
    void ICoreOwner.OnWalGrew() => _parts.CheckGrowth(_storage.Entries.BytesAfter(_core.State.AppliedIndex));

    void ICoreOwner.OnStateReplaced() => WatchHub.OnRestored();

    void ICoreOwner.OnRemoved() => OnRemoved();

    private void OnRemoved()
    {
        if (_removed.TrySetResult())
            _log.Error("the member has been permanently removed from the cluster; member {LocalMemberId:x}", _storage.MemberId);
    }

    void ICoreOwner.OnNewTermApplied(ulong term)
    {
        if (!Leases.Promote(term, _options.ElectionTimeout))
            return;
        _leaderKnown.TrySetResult();
        _parts.Versions.Wake();
    }

    private async Task MonitorAsync(Func<CancellationToken, Task> run)
    {
        try
        {
            await run(_stopping.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            // The member is shutting down.
        }
        catch (EtcdException) when (_stopping.IsCancellationRequested)
        {
            // The background job's request failed because the member is shutting down.
        }
        catch (Exception error)
        {
            _fatal(error);
        }
    }

    /// <summary>
    /// Queues work to run on the applier's thread between batches. Returns false if the member is stopping.
    /// </summary>
    internal bool RunOnApplier(Action work) => _core.Applier.Run(work);
}
