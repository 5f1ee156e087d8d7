using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.StateMachine.Errors;
using Serilog;

namespace EtcdNet.Core.Corruption;

/// <summary>
/// Runs the periodic checks: etcd's corruption checks while this member is the leader, and the others always.
/// </summary>
/// <param name="check">Performs the checks.</param>
/// <param name="interval">The interval of the full check; zero disables it (<c>--corrupt-check-time</c>).</param>
/// <param name="compactionInterval">
/// The interval of the compaction hash check; zero disables it (<c>--compact-hash-check-time</c>).
/// </param>
/// <param name="status">Reports whether this member is the leader.</param>
/// <param name="time">The clock.</param>
/// <param name="log">The process log.</param>
internal sealed class CorruptionMonitor(
    CorruptionCheck check, TimeSpan interval, TimeSpan compactionInterval, IConsensusStatus status, TimeProvider time, ILogger log)
{
    /// <summary>The longest period that a timer supports, about 49 days.</summary>
    private const uint PauseMillisecondsMax = uint.MaxValue - 2;

    private readonly ILogger _log = log.ForContext<CorruptionMonitor>();

    /// <summary>The state check and its interval; zero disables it (<c>--etcdnet-state-check-interval</c>).</summary>
    public (StateCheck Check, TimeSpan Interval)? State { get; init; }

    /// <summary>The comparison with etcd members; null if it is disabled.</summary>
    public EtcdCheck? Etcd { get; init; }

    /// <summary>Runs the checks until cancelled.</summary>
    public Task RunAsync(CancellationToken cancellation) => Task.WhenAll(
        EveryAsync(interval, AsLeader(check.CompareAsync), cancellation),
        EveryAsync(compactionInterval, AsLeader(check.CompareCompactionsAsync), cancellation),
        Etcd is { } etcd ? EveryAsync(EtcdCheck.Interval, etcd.CompareAsync, cancellation) : Task.CompletedTask,
        State is { } state ? EveryAsync(state.Interval, state.Check.CompareAsync, cancellation) : Task.CompletedTask);

    private Func<CancellationToken, Task> AsLeader(Func<CancellationToken, Task> compare) =>
        cancellation => status.Current.IsLeader ? compare(cancellation) : Task.CompletedTask;

    private async Task EveryAsync(TimeSpan pause, Func<CancellationToken, Task> compare, CancellationToken cancellation)
    {
        if (pause == TimeSpan.Zero)
            return;
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(Math.Clamp(pause.TotalMilliseconds, 1, PauseMillisecondsMax)), time);
        while (await timer.WaitForNextTickAsync(cancellation).ConfigureAwait(false))
            await TryAsync(compare, cancellation).ConfigureAwait(false);
    }

    // A failed check is retried at the next interval.
    private async Task TryAsync(Func<CancellationToken, Task> compare, CancellationToken cancellation)
    {
        try
        {
            await compare(cancellation).ConfigureAwait(false);
        }
        catch (EtcdException error)
        {
            _log.Warning("the members' data could not be compared: {Reason:l}", error.Message);
        }
    }
}
