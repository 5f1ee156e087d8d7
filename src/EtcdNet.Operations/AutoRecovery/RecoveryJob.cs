using EtcdNet.Core.Features;
using EtcdNet.Core.Metrics;
using Prometheus;

namespace EtcdNet.Operations.AutoRecovery;

/// <summary>Checks the cluster at intervals, and acts once a condition has held long enough.</summary>
/// <param name="period">How long the condition must hold.</param>
/// <param name="time">The clock.</param>
internal abstract class RecoveryJob(TimeSpan period, TimeProvider time) : IMemberFeature
{
    private const int ChecksPerPeriodMin = 5;

    private volatile Blocker[] _blockers = [];
    private long _completed;

    /// <summary>What the last check found. It is empty unless this member is the leader. Thread-safe.</summary>
    public Blocker[] Blockers
    {
        get => _blockers;
        protected set => _blockers = value;
    }

    /// <summary>The number of times that this member has acted. Thread-safe.</summary>
    public long Completed => Volatile.Read(ref _completed);

    /// <summary>How long the condition must hold now. Thread-safe.</summary>
    public virtual TimeSpan Wait => Period;

    protected TimeSpan Period { get; } = period;

    protected TimeProvider Time { get; } = time;

    /// <inheritdoc/>
    public abstract void PublishMetrics(CollectorRegistry registry, ServerMetrics metrics);

    /// <summary>Runs a check every second, or more often for a short period, until it is cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellation)
    {
        var interval = TimeSpan.FromTicks(Math.Min(Period.Ticks / ChecksPerPeriodMin, TimeSpan.TicksPerSecond));
        while (true)
        {
            await Task.Delay(interval, Time, cancellation).ConfigureAwait(false);
            await CheckAsync(cancellation).ConfigureAwait(false);
        }
    }

    /// <summary>Runs one check. Calls must not overlap.</summary>
    public abstract Task CheckAsync(CancellationToken cancellation);

    protected void CountCompleted() => Interlocked.Increment(ref _completed);

    protected void PublishBlockers(CollectorRegistry registry, string name, string help)
    {
        Gauge gauge = registry.Factory().CreateGauge(name, help, ["member", "reason"]);
        registry.AddBeforeCollectCallback(() =>
        {
            Blocker[] blockers = Blockers;
            foreach (string[] labels in gauge.GetAllLabelValues())
            {
                if (!Array.Exists(blockers, each => $"{each.Member:x}" == labels[0] && each.Reason == labels[1]))
                    gauge.RemoveLabelled(labels);
            }
            foreach (Blocker blocker in blockers)
                gauge.WithLabels($"{blocker.Member:x}", blocker.Reason).Set(1);
        });
    }
}
