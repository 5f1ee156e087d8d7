using EtcdNet.Core.Consensus;
using EtcdNet.Core.Corruption;
using EtcdNet.Core.Membership;
using EtcdNet.Core.Options;
using Serilog;

namespace EtcdNet.Core.Wiring;

/// <summary>Wires up the checks that compare a member's data with that of its peers.</summary>
internal sealed class MemberIntegrity : IDisposable
{
    private readonly MemberOptions _options;
    private readonly CorruptionMonitor _monitor;
    private readonly CancellationToken _diverged;

    public MemberIntegrity(MemberContext context, EtcdPeers peers)
    {
        (MemberOptions options, _, MemberCore core, TimeProvider time, ILogger log, _) = context;
        StateMachine.StateMachine machine = context.Machine;
        _options = options;
        _diverged = core.State.Divergence.Found;
        Hasher = new LocalKvHasher(machine, context.Lanes, log);
        Corruption = new CorruptionCheck(
            machine, Hasher, core.State.MemberId, core.Reads, core.State, core.Proposer, () => core.Client, time, log);
        State = new StateCheck(core, machine, time, log);
        var comparison = new EtcdComparison(machine.Store, Hasher, Corruption.CatchUpAsync, time);
        var etcd = new EtcdCheck(core, machine, peers, comparison, Corruption, time, log);
        Disputes = new EtcdDisputes(machine, etcd.Report);
        core.Applier.Inspector = Disputes.OnApplied;
        machine.Leases.RemovedWithOlderKeys = Disputes.OnRemovedWithOlderKeys;
        _monitor = new CorruptionMonitor(
            Corruption, options.CorruptCheckInterval, options.CompactHashCheckInterval, core.State, time, log)
        {
            State = (State, options.StateCheckInterval),
            Etcd = options.StateCheckInterval > TimeSpan.Zero ? etcd : null,
        };
    }

    public LocalKvHasher Hasher { get; }

    public CorruptionCheck Corruption { get; }

    public StateCheck State { get; }

    public EtcdDisputes Disputes { get; }

    /// <summary>Runs the enabled checks once. Call it when the log is applied, before clients are served.</summary>
    /// <exception cref="Storage.DataDirectoryException">The initial corruption check failed.</exception>
    public async Task BeforeServingAsync(CancellationToken cancellation)
    {
        if (_options.InitialCorruptCheck)
            await Corruption.BeforeServingAsync(cancellation).ConfigureAwait(false);
        if (_options.StateCheckInterval > TimeSpan.Zero)
            await State.BeforeServingAsync(cancellation).ConfigureAwait(false);
    }

    /// <summary>
    /// Runs the periodic checks until they are cancelled or the member diverges. As a leader, a diverged member would
    /// raise the CORRUPT alarm against the correct ones.
    /// </summary>
    public async Task RunAsync(CancellationToken cancellation)
    {
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellation, _diverged);
        await _monitor.RunAsync(either.Token).ConfigureAwait(false);
    }

    /// <inheritdoc/>
    public void Dispose() => Hasher.Dispose();
}
