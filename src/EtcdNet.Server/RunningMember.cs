using EtcdNet.Raft;
using EtcdNet.Server.Auth;
using EtcdNet.Server.Backups;
using EtcdNet.Server.Compaction;
using EtcdNet.Server.Consensus;
using EtcdNet.Server.Corruption;
using EtcdNet.Server.Leasing;
using EtcdNet.Server.Membership;
using EtcdNet.Server.Services;
using EtcdNet.Server.Watching;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Storage.Checkpoints;
using EtcdNet.Storage.Disk;
using Serilog;

namespace EtcdNet.Server;

/// <summary>
/// One running member: owns its storage, its three threads and its services, and starts and stops them in the right
/// order. <see cref="Open"/> recovers, <see cref="StartAsync"/> returns when the member can serve,
/// <see cref="DisposeAsync"/> stops in peace.
/// </summary>
public sealed class RunningMember : IAsyncDisposable
{
    private static readonly TimeSpan s_endPatience = TimeSpan.FromSeconds(10);

    private readonly MemberOptions _options;
    private readonly MemberStorage _storage;
    private readonly TimeProvider _time;
    private readonly ILogger _log;
    private readonly MemberCore _core;
    private readonly ConsensusThreads _threads;
    private readonly MemberParts _parts;
    private readonly Action<Exception> _fatal;
    private readonly CancellationTokenSource _stopping = new();
    private readonly TaskCompletionSource _removed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _leaderKnown = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private Task _started = Task.CompletedTask;
    private Task _monitored = Task.CompletedTask;
    private Task _firstElection = Task.CompletedTask;

    private RunningMember(MemberOptions options, MemberStorage storage, Action<Exception> fatal, TimeProvider time, ILogger log)
    {
        _options = options;
        _storage = storage;
        _fatal = fatal;
        _time = time;
        _log = log.ForContext<RunningMember>();
        var recovered = new CoreParts(storage.Log, storage.Entries, storage.Machine, storage.Configuration, storage);
        _core = new MemberCore(
            recovered, options.ForCore(storage.MemberId, time, log), core => new Housekeeping(storage, options, core, result => Checkpointed?.Invoke(result), log), time, log);
        VolumeFit.Report(storage, options, _log);
        _threads = new ConsensusThreads(_core.Loop, _core.Writer, _core.Applier, _core.StandIn, fatal, log);
        storage.WriteFailed = _threads.Fail;
        _parts = new MemberParts(options, storage, _core, OnRemoved, time, log, _stopping.Token);
        _core.LeaderChanged = OnLeaderChanged;
        _core.NewTermApplied = OnNewTermApplied;
        _core.Applier.StateReplaced = WatchHub.OnRestored;
        _core.Applier.Removed = OnRemoved;
    }

    /// <summary>The API.</summary>
    public MemberServices Services => _parts.Services;

    /// <summary>What this member knows of the consensus.</summary>
    public IConsensusStatus Status => _core.State;

    /// <summary>The replicated state.</summary>
    public StateMachine.StateMachine Machine => _storage.Machine;

    /// <summary>Size of the store.</summary>
    public StateMachine.IBackend Backend => _storage.Machine.Backend;

    /// <summary>Confirms that reads are linearizable; for health checks.</summary>
    public IReadIndexGate Reads => _core.Reads;

    /// <summary>Clients must not be served before <see cref="StartAsync"/> has completed: the cluster is fresh and is to get its first user.</summary>
    public bool AwaitsRoot => _parts.RootFounding is { IsDue: true };

    /// <summary>For what is no RPC.</summary>
    public IAdministration Administration => Guard;

    /// <summary>Where a transport hands in what the other members say and ask.</summary>
    public IPeerReceiver Receiver => _parts.Receiver;

    /// <summary>
    /// Completes when this member was removed from its cluster for good: the process has to end, some election timeouts
    /// later, since the others may have to hear from it that the change is committed.
    /// </summary>
    public Task Removed => _removed.Task;

    /// <summary>Told of each checkpoint on the applier's thread.</summary>
    internal Action<CheckpointResult>? Checkpointed { get; set; }

    /// <summary>Told of each state of a leader that was made durable, and how long that took from its first byte on.</summary>
    internal Action<CheckpointResult, TimeSpan> StateSaved
    {
        set => _storage.StateSaved = value;
    }

    /// <summary>Heartbeats that this member, as the leader, sent too late.</summary>
    internal long LateHeartbeats => _core.Loop.LateHeartbeats;

    /// <summary>A leader's state is taking the place of this member's.</summary>
    internal bool IsInstallingState => _core.Loop.Incoming.IsInstalling;

    internal FollowerCatchUps CatchUps => _core.CatchUps;

    internal PeerInbox Peers => _core.Inbox;

    internal ReadIndexGate ReadGate => _core.Reads;

    internal int PendingProposalCount => _core.Pending.Count;

    internal long ProposalsFailed => _core.ProposalsFailed;

    internal long LeaderChanges { get; private set; }

    internal long SlowApplies => _core.Applier.SlowApplies;

    /// <summary>Told of every request that is applied; before <see cref="StartAsync"/>.</summary>
    internal IApplyObserver? ApplyObserver
    {
        set => _core.Applier.Observer = value;
    }

    internal TimeSpan SlowApply => _options.SlowApply;

    internal ILogger Log => _log;

    internal LeaseExpirer Leases => _parts.Leases;

    internal HeaderSource Headers => _parts.Headers;

    internal QuotaGuard Quota => _parts.Quota;

    internal WalRetentionGuard WalRetention => _parts.WalRetention;

    internal AuthGuard Guard => _parts.Guard;

    internal WatchHub WatchHub => _parts.WatchHub;

    internal DatabaseSnapshots Snapshots => _parts.Snapshots;

    internal IReadOnlyList<BackupSchedule> Backups => _parts.Backups.Schedules;

    internal Housekeeping Housekeeping => _parts.Housekeeping;

    /// <summary>Recovers the member of a data directory, or founds a new cluster of one in an empty one.</summary>
    /// <param name="options">Settings.</param>
    /// <param name="fatal">Called when the member cannot go on; the process has to end.</param>
    /// <param name="time">Clock.</param>
    /// <param name="log">Log of the process.</param>
    /// <param name="walObserver">Told about every sync, or null.</param>
    /// <exception cref="Storage.DataDirectoryException">The directory cannot be used.</exception>
    public static RunningMember Open(
        MemberOptions options, Action<Exception> fatal, TimeProvider time, ILogger log, Storage.WriteAhead.IWalObserver? walObserver = null) =>
        Open(options, FileDisk.Create(), fatal, time, log, walObserver);

    /// <summary>As <see cref="Open(MemberOptions, Action{Exception}, TimeProvider, ILogger, Storage.WriteAhead.IWalObserver?)"/>, on any disk.</summary>
    internal static RunningMember Open(
        MemberOptions options, IDisk disk, Action<Exception> fatal, TimeProvider time, ILogger log, Storage.WriteAhead.IWalObserver? walObserver = null) =>
        OpenFitted(MemoryFit.Fit(VolumeFit.Fit(options, disk)), disk, fatal, time, log, walObserver);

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

    /// <summary>Connects the member to the others; before <see cref="StartAsync"/>.</summary>
    /// <param name="transport">Carries messages.</param>
    /// <param name="client">Asks the others; null: nobody ever is connected, as far as checks are concerned, and what only a leader can do fails elsewhere.</param>
    public void Connect(IPeerTransport transport, IPeerClient? client = null)
    {
        _core.Client = client;
        _core.Loop.Transport = transport;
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

    /// <summary>Asks for another leader; nothing happens when it cannot be done. The new one shows in <see cref="Status"/>.</summary>
    public void TransferLeader(ulong to) => _core.Loop.TransferLeader(to);

    /// <summary>Changes one member of the cluster; completes when this member has applied the change.</summary>
    /// <exception cref="EtcdException">It does not fit the members there are, there is no leader, or it timed out.</exception>
    public async ValueTask ChangeMemberAsync(ConfChange change, CancellationToken cancellation) =>
        await _core.Proposer.ProposeConfChangeAsync(change, cancellation).ConfigureAwait(false);

    /// <summary>Starts the threads; completes when a leader is known, and the member has applied its log and told its name and URLs.</summary>
    public Task StartAsync(CancellationToken cancellation) => _started = StartUntilStoppedAsync(cancellation);

    private async Task StartUntilStoppedAsync(CancellationToken stop)
    {
        using var either = CancellationTokenSource.CreateLinkedTokenSource(stop, _stopping.Token);
        CancellationToken cancellation = either.Token;
        if (_options.InitialCorruptCheck)
            await _parts.Corruption.BeforeServingAsync(cancellation).ConfigureAwait(false);
        _threads.Start();
        HastenFirstElection();
        ClusterVersionMonitor versions = _parts.Versions;
        await versions.Releases.WaitForClusterAsync(_leaderKnown.Task, cancellation).ConfigureAwait(false);
        _storage.ReleaseRecoveryMemory();
        await new AttributePublisher(_options, _core.State, _core.Proposer, versions.Releases, _time, _log).PublishAsync(cancellation).ConfigureAwait(false);
        // Its log is applied now; before, there was only the last checkpoint to compare.
        if (_options.InitialCorruptCheck)
            await _parts.Corruption.BeforeServingAsync(cancellation).ConfigureAwait(false);
        // Alone there is nobody to ask, and clients find the version decided.
        if (_core.State.LeadsAlone)
            await versions.DecideAsync(cancellation).ConfigureAwait(false);
        if (_parts.RootFounding is { } founding)
            await founding.RunAsync(cancellation).ConfigureAwait(false);
        var corruption = new CorruptionMonitor(_parts.Corruption, _options.CorruptCheckInterval, _options.CompactHashCheckInterval, _core.State, _time, _log);
        var defragmentation = new DefragmentationAtStart(_options.DefragmentAtStartMegabytes, Backend, RunOnApplier, Housekeeping.DefragmentAsync, _log);
        Func<CancellationToken, Task>[] jobs =
            [versions.RunAsync, corruption.RunAsync, defragmentation.RunAsync, _parts.Backups.RunAsync];
        _monitored = Task.WhenAll(jobs.Select(MonitorAsync));
    }

    private void HastenFirstElection()
    {
        if (_options.ElectionTickAdvance)
            _firstElection = MonitorAsync(new FirstElection(_core.State, () => _core.Client, _core.Loop.AdvanceElection, _options.ElectionTicks, _time, _log).RunAsync);
        else
            _log.Information("skipping initial election tick advance; {ElectionTicks}", _options.ElectionTicks);
    }

    /// <summary>
    /// Ends streams and waits with "server stopped", finishes what is in the log, makes a checkpoint and closes the
    /// files. If a consensus thread has failed, or fails in the meantime, it continues as <see cref="AbandonAsync"/>.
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
        await _parts.Backups.FinishAsync().ConfigureAwait(false);
        _storage.Dispose();
        _parts.Dispose();
        _stopping.Dispose();
    }

    /// <summary>
    /// Ends like a killed process, in one that lives on: no checkpoint, no mark of an orderly end, and the disk takes nothing more. For a member that
    /// cannot continue, or that is to fail on purpose.
    /// </summary>
    /// <returns>False when a thread does not end; then it keeps its memory, and the data directory only until a write that it is in the middle of has ended.</returns>
    public async ValueTask<bool> AbandonAsync()
    {
        await _stopping.CancelAsync().ConfigureAwait(false);
        // Clients and jobs may be waiting for a thread that has failed.
        _core.EndWaits();
        _threads.FailClientsOfApplier();
        await WaitForJobsAsync().WaitAsync(s_endPatience).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _parts.Stop();
        bool hasEnded = _threads.Abandon(s_endPatience);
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
        // The start comes first, because it sets the other two.
        await _started.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _monitored.ConfigureAwait(false);
        await _firstElection.ConfigureAwait(false);
    }

    private void OnLeaderChanged(LeaderChange change)
    {
        if (change.Leader != 0)
            LeaderChanges++;
        if (change.Leader == _storage.MemberId)
            return; // ready with the first entry of its term
        Leases.Demote();
        if (change.Leader != 0)
            _leaderKnown.TrySetResult();
    }

    private void OnRemoved()
    {
        if (_removed.TrySetResult())
            _log.Error("the member has been permanently removed from the cluster; member {LocalMemberId:x}", _storage.MemberId);
    }

    private void OnNewTermApplied(ulong term)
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
            // Stopped.
        }
        catch (EtcdException) when (_stopping.IsCancellationRequested)
        {
            // The job's request was failed by the shutdown.
        }
        catch (Exception error)
        {
            _fatal(error);
        }
    }

    /// <summary>Runs something between two batches of entries; false when the member stops.</summary>
    internal bool RunOnApplier(Action work) => _core.Applier.Run(work);
}
