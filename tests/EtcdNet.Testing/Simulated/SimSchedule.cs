namespace EtcdNet.Testing.Simulated;

/// <summary>
/// A discrete-event scheduler with simulated time. Simultaneous events run in scheduling order, so runs are
/// deterministic.
/// </summary>
public sealed class SimSchedule
{
    private readonly PriorityQueue<Action, (long Time, long Order)> _events = new();
    private long _order;

    /// <summary>The simulated time in microseconds.</summary>
    public long Now { get; private set; }

    /// <summary>The number of events executed.</summary>
    public long Steps { get; private set; }

    /// <summary>Schedules an event after a delay.</summary>
    public void After(long microseconds, Action what) => _events.Enqueue(what, (Now + Math.Max(0, microseconds), _order++));

    /// <summary>Runs the next event. Returns false if none is due by <paramref name="end"/>.</summary>
    public bool Step(long end)
    {
        if (!_events.TryPeek(out Action? what, out (long Time, long Order) when) || when.Time > end)
        {
            Now = Math.Max(Now, end);
            return false;
        }

        _events.Dequeue();
        Now = when.Time;
        Steps++;
        what();
        return true;
    }
}
