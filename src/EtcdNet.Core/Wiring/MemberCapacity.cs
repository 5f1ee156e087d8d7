using EtcdNet.Core.Capacity;
using EtcdNet.Core.Compaction;
using EtcdNet.Core.Consensus;
using EtcdNet.Core.Consensus.Loop;
using EtcdNet.Core.Options;
using EtcdNet.Core.Persistence;
using EtcdNet.Core.Services;
using EtcdNet.Memory;
using Serilog;

namespace EtcdNet.Core.Wiring;

/// <summary>Wires up what limits and reclaims a member's disk space and memory.</summary>
internal sealed class MemberCapacity : IDisposable
{
    private readonly BudgetSizer _budget;
    private readonly AutoCompactor? _autoCompactor;

    public MemberCapacity(MemberContext context)
    {
        (MemberOptions options, MemberStorage storage, MemberCore core, TimeProvider time, ILogger log, _) = context;
        StateMachine.StateMachine machine = context.Machine;
        Housekeeping = new Housekeeping(
            storage, options, core, () => Quota!.UsedFraction(0), () => CheckGrowth(0), context.Lanes, log);
        WalRetention = new WalRetentionGuard(storage.Log, core.Writer, storage.Space, time, log);
        // Queue the removal of WAL segments that were retained before the restart but that no checkpoint needs.
        // Segments stay if a feature, such as a log archive, places a hold on them before the threads start.
        core.Writer.ReleaseBefore(storage.Checkpointer.LowestNeededIndex);

        var memory = new MemoryQuota(() => machine.Store.Footprint, () => MemorySizing.QuotaOf(options), log)
        {
            AuthBytes = () => machine.Auth.View.MemoryBytes,
            V2Bytes = () => V2Sizing.QuotaBytes(options, machine.V2),
        };
        memory.WarnWhenNearlyFull();
        _budget = new BudgetSizer(
            options, () => memory.V3Bytes + V2Sizing.MemoryOf(machine.V2), core.Loop.Incoming,
            requiresVerification: () => machine.Auth.View.Enabled, time);
        BudgetSizer.WarnIfTooLarge(options, log);
        MemoryQuota.WarnIfTooLarge(options, log);
        machine.Store.ResponseBytesMax = options.ResponseBytesMax;

        var size = new StoreQuota(machine, options.QuotaBytes);
        var alarm = new NoSpaceAlarm(core.State, machine.Alarms, core.Proposer, time, log, context.Stopping);
        Headroom = new Headroom(size, memory, storage.Space);
        Quota = new QuotaGuard(size, memory, storage.Space, () => core.Pending.Bytes, alarm.Raise, time)
        {
            // Once the NOSPACE alarm is raised, writes are rejected anyway, so they must not wait for a compaction.
            IsCompacting = () => !machine.Alarms.HasNoSpace && machine.Compactor.IsPending,
            IsReclaimPending = () =>
                !machine.Alarms.HasNoSpace && (WalRetention.Reclaim() || Housekeeping.IsReclaimingSpace),
        };
        _autoCompactor = AutoCompactor.For(options, machine.Store, core.State, core.Proposer, time, log);
    }

    public Housekeeping Housekeeping { get; }

    public WalRetentionGuard WalRetention { get; }

    public MemoryBudget Memory => _budget.Budget;

    public Headroom Headroom { get; }

    public QuotaGuard Quota { get; }

    /// <summary>Raises the NOSPACE alarm if space is short, unless retained WAL segments can be freed.</summary>
    public void CheckGrowth(long unappliedBytes)
    {
        if (!WalRetention.Reclaim())
            Quota.CheckGrowth(unappliedBytes);
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _budget.Dispose();
        _autoCompactor?.Dispose();
        WalRetention.Dispose();
    }
}
