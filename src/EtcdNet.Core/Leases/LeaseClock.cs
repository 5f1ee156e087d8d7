namespace EtcdNet.Core.Leases;

/// <summary>Timestamp arithmetic that cannot overflow. A TTL can be as long as 285 years.</summary>
internal sealed class LeaseClock(TimeProvider time, Func<long>? timestamps)
{
    private readonly long _frequency = time.TimestampFrequency;

    /// <summary>The current timestamp.</summary>
    public long Now => timestamps?.Invoke() ?? time.GetTimestamp();

    /// <summary>Adds seconds to a timestamp, saturating just below <see cref="TimedLease.Never"/>.</summary>
    public long After(long moment, long seconds)
    {
        const long Last = TimedLease.Never - 1;
        return seconds > (Last - moment) / _frequency ? Last : moment + (seconds * _frequency);
    }

    /// <summary>Adds a duration to a timestamp, saturating just below <c>TimedLease.Never</c>.</summary>
    public long After(long moment, TimeSpan span)
    {
        double ticks = span.TotalSeconds * _frequency;
        return moment + Math.Min((long)ticks, TimedLease.Never - 1 - moment);
    }

    /// <summary>Returns the time between two timestamps.</summary>
    public TimeSpan Between(long from, long to)
    {
        double seconds = ((double)to - from) / _frequency;
        return seconds >= TimeSpan.MaxValue.TotalSeconds ? TimeSpan.MaxValue : TimeSpan.FromSeconds(seconds);
    }
}
