using EtcdNet.Core.Audit;
using EtcdNet.Core.Consensus;
using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Core.Inspection;
using EtcdNet.Core.Membership;
using EtcdNet.Core.Options;
using EtcdNet.Core.Persistence;
using EtcdNet.Core.Policies;
using EtcdNet.Core.Services;
using EtcdNet.Core.Serving;
using EtcdNet.Core.V2;
using EtcdNet.Core.Watch;
using EtcdNet.StateMachine.Auth;
using Serilog;

namespace EtcdNet.Core.Wiring;

/// <summary>Holds the components around a member's consensus core. Each subject has its own wiring class.</summary>
internal sealed class MemberComponents : IDisposable
{
    private readonly CancellationTokenSource _serving;
    private PolicyEnforcer? _policy;
    private bool _isStopped;

    /// <param name="context">The member's settings, storage and consensus components.</param>
    /// <param name="removed">Called when a peer reports that this member was removed.</param>
    public MemberComponents(MemberContext context, Action removed)
    {
        Context = context;
        (MemberOptions options, MemberStorage storage, MemberCore core, TimeProvider time, ILogger log, _) = context;
        StateMachine.StateMachine machine = context.Machine;
        Headers = new HeaderSource(core.State);
        Capacity = new MemberCapacity(context);
        WatchHub = new WatchHub(machine.Store, options.ForWatches(), Capacity.Memory, context.Lanes, time);
        machine.Store.WatchSink = WatchHub;
        WatchHub.SubscribeToAuthChanges(machine.Auth);
        Leader = new LeaderMonitor(core.State, time, options.ElectionTimeout);
        Serving = new MemberServing(
            core, storage.History, machine, options.Proposals.RequestTimeout, options.ElectionTimeout, time);
        Auth = new MemberAuth(context, Serving);
        Keys = new KeyInspector(machine, core, Auth.Guard, context.Lanes);
        var etcdPeers = new EtcdPeers(() => core.Client);
        var auditLines = new AuditFormatter(options.Name, () => storage.History.Identity.Id, time);
        Audit = new KeyAudit(
            options.AuditOutput, options.AuditExclusions, auditLines, Auth.Guard.IdentifyAsync, time, log)
        {
            // The caller is checked at the current auth revision, which may have advanced since the proposal.
            Authorize = request => RequestPermissions.Check(
                machine.Auth.View, new Caller(request.Header?.Username ?? "", machine.Auth.View.Revision),
                machine.Leases, request),
        };
        Leases = new MemberLeases(context, etcdPeers, Audit);
        Cluster = new MemberCluster(context, Serving);
        Integrity = new MemberIntegrity(context, etcdPeers);
        Snapshots = new DatabaseSnapshots(machine, core.Applier.Run, context.Lanes, time, log, core.Stopped);

        _serving = CancellationTokenSource.CreateLinkedTokenSource(context.Stopping, core.State.Divergence.Found);
        Services = MemberServices.Create(this, _serving.Token);
        core.State.Divergence.Found.Register(Leases.Expirer.StopExpiring);
        storage.History.Wiped = () => core.State.Divergence.Declare([]);
        if (storage.History.Record.IsWiped)
            storage.History.Wiped();
        V2 = new V2Service(
            machine, core, Serving, context.Lanes, () => V2Sizing.StoreBytes(options, Capacity.Quota.Memory.V3Bytes));
        Receiver = new PeerReceiver(
            core.Inbox, removed, Leases.Router, Services.Cluster.PromoteForwardedAsync, machine, Integrity.Hasher,
            core.Applier.Run, () => storage.Capture(core.Applier.Configuration), core.Stopped)
        {
            Diverged = core.State.Divergence.Found,
            Urgent = () => Capacity.Housekeeping.Urgent,
        };
    }

    public MemberContext Context { get; }

    public HeaderSource Headers { get; }

    public MemberCapacity Capacity { get; }

    public WatchHub WatchHub { get; }

    public LeaderMonitor Leader { get; }

    public MemberServing Serving { get; }

    public MemberAuth Auth { get; }

    public KeyInspector Keys { get; }

    public KeyAudit Audit { get; }

    public MemberLeases Leases { get; }

    public MemberCluster Cluster { get; }

    public MemberIntegrity Integrity { get; }

    public DatabaseSnapshots Snapshots { get; }

    public MemberServices Services { get; }

    public V2Service V2 { get; }

    public IPeerReceiver Receiver { get; }

    /// <summary>Creates the components that enforce a policy file.</summary>
    public PolicyEnforcer EnablePolicy(Action<string, string> rejected, TimeProvider time, ILogger log)
    {
        (StateMachine.StateMachine machine, MemberCore core) = (Context.Machine, Context.Core);
        var quotas = new QuotaTracker(machine, core.Applier.Run, time, log);
        Services.Kv.PrefixQuotas = new QuotaProposer(
            quotas, new QuotaLedger(rejected), Auth.Guard, machine.Leases, core.Proposer, core.Reads, time);
        var clients = new ClientLimiter(machine, Auth.Tokens, rejected, Capacity.Memory, time);
        return _policy = new PolicyEnforcer(clients, quotas);
    }

    /// <summary>Stops the background components. Call before the consensus threads stop.</summary>
    public void Stop()
    {
        if (_isStopped)
            return;
        _isStopped = true;
        Keys.Dispose();
        _policy?.Stop();
        Capacity.Dispose();
        Leases.Expirer.Dispose();
        Leader.Dispose();
    }

    /// <summary>Releases the remaining resources. Call after the threads have stopped.</summary>
    public void Dispose()
    {
        Cluster.Versions.Dispose();
        Integrity.Dispose();
        _serving.Dispose();
    }
}
