namespace EtcdNet.Cli.Checks;

/// <summary>Spreads puts evenly over a period, and hands them out to concurrent clients. Thread-safe.</summary>
/// <param name="rate">The puts per second.</param>
/// <param name="backlog">How many overdue puts are kept. Older ones are dropped, so a stall lowers the total.</param>
/// <param name="duration">The length of the period.</param>
internal sealed class PutSchedule(int rate, int backlog, TimeSpan duration)
{
    private readonly Lock _lock = new();
    private long _next;

    /// <summary>Takes the next put, and returns how long to wait before it; null if the period has no more.</summary>
    /// <param name="elapsed">The time since the start of the period.</param>
    public TimeSpan? Take(TimeSpan elapsed)
    {
        TimeSpan due;
        lock (_lock)
        {
            _next = Math.Max(_next, (elapsed.Ticks * rate / TimeSpan.TicksPerSecond) - backlog);
            due = TimeSpan.FromTicks(_next++ * TimeSpan.TicksPerSecond / rate);
        }
        if (due >= duration || elapsed >= duration)
            return null;
        return due > elapsed ? due - elapsed : TimeSpan.Zero;
    }
}
