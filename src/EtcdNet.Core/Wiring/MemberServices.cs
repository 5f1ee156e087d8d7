using EtcdNet.Core.Auth;
using EtcdNet.Core.Consensus;
using EtcdNet.Core.Locks;
using EtcdNet.Core.Services;
using EtcdNet.StateMachine.Mvcc;

namespace EtcdNet.Core.Wiring;

/// <summary>The API of one member.</summary>
/// <param name="Kv">etcdserverpb.KV.</param>
/// <param name="Watch">etcdserverpb.Watch.</param>
/// <param name="Lease">etcdserverpb.Lease.</param>
/// <param name="Cluster">etcdserverpb.Cluster.</param>
/// <param name="Maintenance">etcdserverpb.Maintenance.</param>
/// <param name="Auth">etcdserverpb.Auth.</param>
/// <param name="Lock">v3lockpb.Lock.</param>
/// <param name="Election">v3electionpb.Election.</param>
/// <param name="Health">grpc.health.v1.Health.</param>
public sealed record MemberServices(
    KvService Kv, WatchService Watch, LeaseService Lease, ClusterService Cluster, MaintenanceService Maintenance,
    AuthService Auth, LockService Lock, ElectionService Election, HealthService Health)
{
    /// <summary>Creates the services from a member's other components.</summary>
    /// <param name="parts">The components, which are complete except for the services.</param>
    /// <param name="streamsEnd">Cancelled when the member stops or diverges.</param>
    internal static MemberServices Create(MemberComponents parts, CancellationToken streamsEnd)
    {
        MemberContext context = parts.Context;
        (StateMachine.StateMachine machine, MemberCore core) = (context.Machine, context.Core);
        (MvccStore store, MemberCapacity capacity) = (machine.Store, parts.Capacity);
        (AuthGuard guard, HeaderSource headers) = (parts.Auth.Guard, parts.Headers);
        var audit = new AuditLog(context.Log);
        var kv = new KvService(
            machine, core.Proposer, core.Reads, guard, headers, capacity.Quota, capacity.Housekeeping.Compactions,
            parts.Audit, context.Options.TxnOpsMax, context.Lanes, context.Time);
        var watch = new WatchService(parts.WatchHub, store, headers, parts.Leader, context.Time, guard, streamsEnd)
        {
            Diverged = core.State.Divergence.Found,
        };
        var lease = new LeaseService(
            core.Proposer, core.Reads, parts.Leases.Expirer, parts.Leases.Router, store, headers, parts.Leader, guard,
            capacity.Quota.CheckLeaseGrantAsync, context.Lanes, streamsEnd)
        {
            TtlMin = context.Options.LeaseTtlMin,
            Audit = parts.Audit,
        };
        var cluster = new ClusterService(
            machine.Members, core.Reads, guard, parts.Serving, headers, parts.Cluster.Changes, audit);
        HealthService health = CreateHealth(context, parts);
        var maintenance = new MaintenanceService(
            machine, core.State, core.Proposer, core.Reads, guard, headers, capacity.Quota,
            core.Applier.Run, capacity.Housekeeping.DefragmentAsync, parts.Cluster.Leadership, health, parts.Snapshots,
            audit, context.Lanes, core.Stopped)
        {
            FindStall = () => core.Progress.Stall,
        };
        var auth = new AuthService(
            machine, core.Proposer, core.Reads, core.State, guard, parts.Auth.Tokens, parts.Auth.Passwords,
            new AuthQuota(machine, () => capacity.Quota.Memory.FreeBytes), audit, context.Log);
        var queue = new LockQueue(kv, watch, lease, guard);
        return new MemberServices(
            kv, watch, lease, cluster, maintenance, auth, new LockService(kv, headers, queue),
            new ElectionService(headers, queue), health);
    }

    private static HealthService CreateHealth(MemberContext context, MemberComponents parts)
    {
        var health = new HealthService(
            context.Options.StopServingOnDefragmentation, () => parts.Serving.TakesCalls, context.Time, context.Log);
        context.Core.State.Divergence.Found.Register(health.Refresh);
        context.Core.Progress.Changed = health.Refresh;
        return health;
    }
}
