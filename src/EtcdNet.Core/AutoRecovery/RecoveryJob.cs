namespace EtcdNet.Core.AutoRecovery;

/// <summary>Checks the cluster at intervals, and acts once a condition has held long enough.</summary>
/// <param name="period">How long the condition must hold.</param>
/// <param name="time">The clock.</param>
internal abstract class RecoveryJob(TimeSpan period, TimeProvider time)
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
}
