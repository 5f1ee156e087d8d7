namespace EtcdNet.Core.Compaction;

/// <summary>
/// Retains the history of a period of time (<c>--auto-compaction-mode periodic</c>). The revision is sampled ten times
/// per period, or every six minutes if that is sooner. The first compaction is due after one period, and later ones
/// every period or every hour, whichever is shorter. Followers also sample, so that a new leader can continue the
/// schedule.
/// </summary>
internal sealed class PeriodicSchedule : ICompactionSchedule
{
    private const int StepsPerInterval = 10;
    private static readonly TimeSpan s_intervalMax = TimeSpan.FromHours(1);
    private static readonly TimeSpan s_stepMin = TimeSpan.FromMilliseconds(10);

    private readonly Queue<long> _revisions = new();
    private readonly int _revisionsMax;
    private TimeSpan _wait;
    private TimeSpan _lastDone;
    private long _lastCompacted;

    /// <param name="span">How much history to keep; more than 0.</param>
    /// <param name="revision">Current revision.</param>
    public PeriodicSchedule(TimeSpan span, long revision)
    {
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(span, TimeSpan.Zero);
        TimeSpan interval = span < s_intervalMax ? span : s_intervalMax;
        Interval = interval / StepsPerInterval < s_stepMin ? s_stepMin : interval / StepsPerInterval;
        _revisionsMax = checked((int)(span / Interval) + 1);
        _wait = span;
        AfterFirst = interval;
        _revisions.Enqueue(revision);
    }

    /// <inheritdoc/>
    public TimeSpan Interval { get; }

    private TimeSpan AfterFirst { get; }

    /// <inheritdoc/>
    public long? Due(TimeSpan elapsed, long revision, bool leads)
    {
        long oldest = _revisions.Peek();
        _revisions.Enqueue(revision);
        if (_revisions.Count > _revisionsMax)
            _revisions.Dequeue();
        if (!leads || elapsed - _lastDone < _wait || oldest == _lastCompacted)
            return null;
        _wait = AfterFirst;
        return oldest;
    }

    /// <inheritdoc/>
    public void Done(long compacted, TimeSpan elapsed) => (_lastCompacted, _lastDone) = (compacted, elapsed);
}
