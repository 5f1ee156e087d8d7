namespace EtcdNet.Epoll.Sockets;

/// <summary>
/// Measures for how long socket loops have had no rest. The requests of such a loop queue in the kernel, where nothing
/// else can see them. An instance belongs to one loop, and requires its lock.
/// </summary>
/// <param name="time">The loop's clock.</param>
public sealed class LoopLoad(TimeProvider time)
{
    private const double IdleShareMax = 0.1;

    private static readonly TimeSpan s_period = TimeSpan.FromMilliseconds(200);
    private static long s_fullTicks;

    private long _periodStart = time.GetTimestamp();
    private TimeSpan _idle;

    /// <summary>The total length of the periods in which a loop of this process has barely waited for input.</summary>
    public static TimeSpan FullTime => new(Volatile.Read(ref s_fullTicks));

    /// <summary>Records a wait for input between two timestamps.</summary>
    public void AddWait(long start, long end)
    {
        _idle += time.GetElapsedTime(start, end);
        TimeSpan period = time.GetElapsedTime(_periodStart, end);
        if (period < s_period)
            return;
        if (_idle < period * IdleShareMax)
            Interlocked.Add(ref s_fullTicks, period.Ticks);
        (_periodStart, _idle) = (end, TimeSpan.Zero);
    }
}
