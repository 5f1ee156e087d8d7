using EtcdNet.Core.Auth;
using EtcdNet.Core.AutoRecovery;
using EtcdNet.Core.Backups;
using EtcdNet.Core.Capacity;
using EtcdNet.Core.Compaction;
using EtcdNet.Core.Consensus;
using EtcdNet.Core.Consensus.Loop;
using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Core.Inspection;
using EtcdNet.Core.Leases;
using EtcdNet.Core.Locks;
using EtcdNet.Core.Membership;
using EtcdNet.Core.Options;
using EtcdNet.Core.Persistence;
using EtcdNet.Core.Policies;
using EtcdNet.Core.Services;
using EtcdNet.Core.Serving;
using EtcdNet.Core.Watch;
using EtcdNet.Memory;
using EtcdNet.StateMachine.Auth;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.Storage.Faster;
using Serilog;

namespace EtcdNet.Core;

/// <summary>
/// Wires up the components around a member's consensus core: watches, leases, auth, membership, quotas and the API
/// services.
/// </summary>
internal sealed class MemberComponents : IDisposable
{
    private readonly LeaderMonitor _leaderMonitor;
    private readonly ITokenProvider _tokens;
    private readonly Passwords _passwords;
    private readonly LeaseRouter _leaseRouter;
    private readonly MembershipChanges _changes;
    private readonly CancellationTokenSource _serving;
    private readonly AutoCompactor? _autoCompactor;
    private readonly BudgetSizer _budget;
    private PolicyEnforcer? _policy;
    private bool _isStopped;

    /// <param name="options">The member's settings.</param>
    /// <param name="storage">The recovered storage.</param>
    /// <param name="core">The consensus components.</param>
    /// <param name="removed">Called when a peer reports that this member was removed.</param>
    /// <param name="checkpointed">Called for each checkpoint.</param>
    /// <param name="time">The clock.</param>
    /// <param name="log">The process log.</param>
    /// <param name="stopping">Cancelled at shutdown to close client streams.</param>
    public MemberComponents(
        MemberOptions options, MemberStorage storage, MemberCore core, Action removed,
        Action<CheckpointResult> checkpointed, TimeProvider time, ILogger log, CancellationToken stopping)
    {
        StateMachine.StateMachine machine = storage.Machine;
        MembershipStore members = machine.Members;
        Housekeeping = new Housekeeping(
            storage, options, core, () => Quota!.UsedFraction(0), () => CheckGrowth(0), checkpointed, log);
        Headers = new HeaderSource(core.State);
        var alarm = new NoSpaceAlarm(storage.MemberId, machine.Alarms, core.Proposer, log, stopping);
        WalRetention = new WalRetentionGuard(storage.Log, core.Writer, storage.Space, time, log);
        // Queue the removal of WAL segments that were retained before the restart but that no checkpoint needs.
        // Segments stay if a component that this constructor creates, such as a log archive, places a hold on them.
        core.Writer.ReleaseBefore(storage.Checkpointer.LowestNeededIndex);
        var size = new StoreQuota(machine, options.QuotaBytes);
        MemoryQuota memory = MakeMemoryQuota(options, machine, log);
        V2StoreBytes = () => V2Sizing.StoreBytes(options, memory.UsedBytes);
        _budget = new BudgetSizer(
            options, () => memory.UsedBytes + V2Sizing.MemoryOf(machine.V2), core.Loop.Incoming,
            () => machine.Auth.View.Enabled, time);
        BudgetSizer.WarnIfTooLarge(options, log);
        Headroom = new Headroom(size, memory, storage.Space);
        Quota = new QuotaGuard(size, memory, storage.Space, () => core.Pending.Bytes, alarm.Raise, time)
        {
            // Once the NOSPACE alarm is raised, writes are rejected anyway, so they must not wait for a compaction.
            IsCompacting = () => !machine.Alarms.HasNoSpace && machine.Compactor.IsPending,
            IsReclaimPending = () =>
                !machine.Alarms.HasNoSpace && (WalRetention.Reclaim() || Housekeeping.IsReclaimingSpace),
        };
        WatchHub = new WatchHub(machine.Store, options.ForWatches(), Memory, time);
        machine.Store.WatchSink = WatchHub;
        WatchHub.SubscribeToAuthChanges(machine.Auth);
        machine.Store.ResponseBytesMax = options.ResponseBytesMax;
        _leaderMonitor = new LeaderMonitor(core.State, time, options.ElectionTimeout);
        _tokens = options.AuthToken.Make(core.Reads, () => core.State.AppliedIndex, storage.Entries.LastIndex, time);
        if (_tokens is SimpleTokens simple && storage.Tokens is { } kept)
            simple.Remember(new TokenPersistence(kept, machine.ConsistentIndex, () => machine.Auth.View.Revision));
        machine.Auth.Observer = _tokens as IAuthObserver;
        Serving = new MemberServing(
            core, storage.History, machine, options.Proposals.RequestTimeout, options.ElectionTimeout, time);
        Guard = new AuthGuard(machine.Auth, machine.Leases, _tokens, Serving);
        Keys = new KeyInspector(machine, core, Guard);
        _passwords = new Passwords(options.BcryptCost);
        if (options.Root is { } root)
            RootUserBootstrap = new RootUserBootstrap(root, machine, core.Proposer, core.Reads, _passwords, time, log);
        var own = new RootProposer(core.Proposer, machine.Auth);
        var expiry = new LeaseExpirerOptions
        { Checkpoints = options.LeaseCheckpoints, Timestamps = core.Progress.GetLeaseTimestamp };
        Leases = new LeaseExpirer(machine.Leases, own, core.Reads, core.State, time, expiry, log);
        var leaseOptions = new LeaseServiceOptions { RequestTimeout = options.Proposals.RequestTimeout, ElectionTimeout = options.ElectionTimeout };
        _leaseRouter = new LeaseRouter(Leases, core.Reads, core.State, () => core.Client, time, leaseOptions);
        var check = new ReconfigurationCheck(storage.MemberId, members, () => core.Client, time);
        _changes = new MembershipChanges(core, members, options.StrictReconfigurationCheck ? check : null, () => core.Client, options.Proposals, time);
        if (options.AutoRecovery is { } recovery)
            EnableAutoRecovery(recovery, new RecoveryCluster(core, machine, _changes, Headroom), time, log);
        Leadership = new Leadership(core, members, options, time, log);
        Versions = new ClusterVersionMonitor(members, core.State, core.Proposer, () => core.Client, time, log)
        { DowngradeInterval = options.DowngradeCheckInterval, V2 = machine.V2 };
        Integrity = new MemberIntegrity(options, machine, core, time, log);
        _autoCompactor = AutoCompactor.For(options, machine.Store, core.State, core.Proposer, time, log);
        Snapshots = new DatabaseSnapshots(machine, core.Applier.Run, time, log, core.Stopped);
        Backups = new MemberBackups(
            options, storage, SnapshotsForBackups(machine, core, time, log), core.State,
            () => storage.History.Identity, Memory, time, log)
        { Reads = core.Reads };
        _serving = CancellationTokenSource.CreateLinkedTokenSource(stopping, core.State.Divergence.Found);
        Services = MakeServices(options, machine, core, time, log, _serving.Token);
        Receiver = new PeerReceiver(
            core.Inbox, removed, _leaseRouter, Services.Cluster.PromoteForwardedAsync, machine, Integrity.Hasher,
            core.Applier.Run, () => storage.Capture(core.Applier.Configuration), core.Stopped)
        { Diverged = core.State.Divergence.Found };
    }

    public Housekeeping Housekeeping { get; }

    public HeaderSource Headers { get; }

    public QuotaGuard Quota { get; }

    public MemoryBudget Memory => _budget.Budget;

    public Headroom Headroom { get; }

    /// <summary>Promotes learners; null if that is off.</summary>
    public AutoPromoter? Promoter { get; private set; }

    /// <summary>Clears the NOSPACE alarm; null if that is off.</summary>
    public AutoDisarmer? Disarmer { get; private set; }

    public WalRetentionGuard WalRetention { get; }

    public WatchHub WatchHub { get; }

    public AuthGuard Guard { get; }

    public KeyInspector Keys { get; }

    /// <summary>Creates the root user of a new cluster; null if none is configured.</summary>
    public RootUserBootstrap? RootUserBootstrap { get; }

    public LeaseExpirer Leases { get; }

    public Leadership Leadership { get; }

    public ClusterVersionMonitor Versions { get; }

    public MemberIntegrity Integrity { get; }

    public DatabaseSnapshots Snapshots { get; }

    public MemberBackups Backups { get; }

    public IPeerReceiver Receiver { get; }

    public MemberServices Services { get; }

    public MemberServing Serving { get; }

    /// <summary>Returns the size up to which the v2 store may grow now.</summary>
    public Func<long> V2StoreBytes { get; }

    /// <summary>Creates the components that enforce a policy file.</summary>
    public PolicyEnforcer EnablePolicy(
        StateMachine.StateMachine machine, MemberCore core, Action<string, string> rejected, TimeProvider time,
        ILogger log)
    {
        var quotas = new QuotaTracker(machine, core.Applier.Run, time, log);
        Services.Kv.PrefixQuotas = new QuotaProposer(
            quotas, new QuotaLedger(rejected), Guard, machine.Leases, core.Proposer, core.Reads, time);
        return _policy = new PolicyEnforcer(new ClientLimiter(machine, _tokens, rejected, Memory, time), quotas);
    }

    /// <summary>Stops the background components. Call before the consensus threads stop.</summary>
    public void Stop()
    {
        if (_isStopped)
            return;
        _isStopped = true;
        _budget.Dispose();
        Keys.Dispose();
        _policy?.Stop();
        _autoCompactor?.Dispose();
        WalRetention.Dispose();
        Leases.Dispose();
        _leaderMonitor.Dispose();
    }

    /// <summary>
    /// Stops the token provider. Call after the applier has stopped and before the storage is closed.
    /// </summary>
    public void StopTokens() => (_tokens as IDisposable)?.Dispose();

    /// <summary>Releases the remaining resources. Call after the threads have stopped.</summary>
    public void Dispose()
    {
        Versions.Dispose();
        Integrity.Dispose();
        _serving.Dispose();
        Backups.Dispose();
    }

    /// <summary>Raises the NOSPACE alarm if space is short, unless retained WAL segments can be freed.</summary>
    public void CheckGrowth(long unappliedBytes)
    {
        if (!WalRetention.Reclaim())
            Quota.CheckGrowth(unappliedBytes);
    }

    private void EnableAutoRecovery(
        AutoRecoveryOptions options, RecoveryCluster cluster, TimeProvider time, ILogger log)
    {
        if (options.PromoteAfter is { } healthyFor)
            Promoter = new AutoPromoter(cluster, healthyFor, options.PermanentLearners, time, log);
        if (options.DisarmAfter is { } freeFor)
            Disarmer = new AutoDisarmer(cluster, freeFor, time, log);
    }

    /// <summary>Creates a source of snapshots that fails once the member has diverged.</summary>
    private DatabaseSnapshots SnapshotsForBackups(
        StateMachine.StateMachine machine, MemberCore core, TimeProvider time, ILogger log)
    {
        return new DatabaseSnapshots(machine, Run, time, log, core.Stopped) { Sent = took => Snapshots.Sent(took) };

        bool Run(Action pin) =>
            core.State.Divergence.IsFound ? throw Divergence.Error.ToException() : core.Applier.Run(pin);
    }

    private static MemoryQuota MakeMemoryQuota(MemberOptions options, StateMachine.StateMachine machine, ILogger log)
    {
        var quota = new MemoryQuota(() => machine.Store.Footprint, () => MemorySizing.QuotaOf(options), log);
        quota.WarnWhenNearlyFull();
        return quota;
    }

    private MemberServices MakeServices(
        MemberOptions options, StateMachine.StateMachine machine, MemberCore core, TimeProvider time, ILogger log, CancellationToken stopping)
    {
        var audit = new AuditLog(log);
        var kv = new KvService(machine, core.Proposer, core.Reads, Guard, Headers, Quota, Housekeeping.Compactions, options.TxnOpsMax, time);
        var watch = new WatchService(WatchHub, machine.Store, Headers, _leaderMonitor, time, Guard, stopping)
        {
            Diverged = core.State.Divergence.Found,
        };
        var lease = new LeaseService(core.Proposer, core.Reads, Leases, _leaseRouter, machine.Store, Headers, _leaderMonitor, Guard,
            Quota.CheckLeaseGrantAsync, stopping)
        {
            TtlMin = options.LeaseTtlMin,
        };
        var queue = new LockQueue(kv, watch, lease, Guard);
        var health = new HealthService(options.StopServingOnDefragmentation, () => Serving.Problem is null, log);
        core.State.Divergence.Found.Register(health.Refresh);
        core.Progress.Changed = health.Refresh;
        core.State.Divergence.Found.Register(Leases.StopExpiring);
        return new MemberServices(
            kv,
            watch,
            lease,
            new ClusterService(machine.Members, core.Reads, Guard, Serving, Headers, _changes, audit),
            new MaintenanceService(
                machine, machine.Backend, core.State, core.Proposer, core.Reads, Guard, Headers, Quota,
                core.Applier.Run, Housekeeping.DefragmentAsync, Leadership, health, Snapshots, audit, core.Stopped)
            { FindStall = () => core.Progress.Stall },
            new AuthService(machine, core.Proposer, core.Reads, Headers, Guard, _tokens, _passwords, audit, log),
            new LockService(kv, Headers, queue),
            new ElectionService(Headers, queue),
            health);
    }
}
