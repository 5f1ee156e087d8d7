namespace EtcdNet.Runtime;

/// <summary>
/// The only access to the date and time of day, which can be set back or forward at any moment. An analyzer forbids
/// all others. Measure durations with <see cref="TimeProvider.GetElapsedTime(long)"/> instead.
/// </summary>
public static class WallClock
{
#pragma warning disable RS0030
    /// <summary>Returns the time in UTC, to show or store it, or to compare it with a date from elsewhere.</summary>
    /// <param name="time">The clock; null for that of the system.</param>
    public static DateTimeOffset Now(TimeProvider? time = null) => (time ?? TimeProvider.System).GetUtcNow();

    /// <summary>
    /// Returns the time from one date to another, which may be negative. At least one of them must come from outside
    /// this process, such as from a certificate, a file or another host.
    /// </summary>
    public static TimeSpan Between(DateTimeOffset from, DateTimeOffset to) => to - from;
#pragma warning restore RS0030
}
