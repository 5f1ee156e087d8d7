namespace EtcdNet.Core.Consensus.Proposals;

/// <summary>
/// Enforces client deadlines on writes more precisely than Raft ticks allow. A single timer is set for the earliest
/// deadline. Most writes finish long before it fires, so a deadline usually costs one comparison. Thread-safe.
/// </summary>
/// <param name="time">The clock.</param>
/// <param name="expire">Fails the expired writes and returns the earliest remaining deadline.</param>
internal sealed class ClientDeadlines(TimeProvider time, Func<long> expire) : IDisposable
{
    private readonly Lock _gate = new();
    private ITimer? _timer; // created for the first client with a deadline
    private long _next = long.MaxValue;
    private bool _disposed;

    /// <summary>
    /// Ensures that the timer fires by the deadline, a clock timestamp. Register the write before calling.
    /// </summary>
    public void Expect(long deadline)
    {
        if (deadline < Volatile.Read(ref _next))
            SetTimer(deadline);
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        lock (_gate)
        {
            _disposed = true;
            _timer?.Dispose();
        }
    }

    private void SetTimer(long deadline)
    {
        lock (_gate)
        {
            if (_disposed || deadline >= _next)
                return;
            Volatile.Write(ref _next, deadline);
            // Round up, because timers have millisecond resolution and would fire early.
            double milliseconds = Math.Ceiling((deadline - time.GetTimestamp()) * 1000.0 / time.TimestampFrequency);
            TimeSpan delay = TimeSpan.FromMilliseconds(Math.Max(0, milliseconds));
            if (_timer is null)
                _timer = time.CreateTimer(static self => ((ClientDeadlines)self!).Fire(), this, delay, Timeout.InfiniteTimeSpan);
            else
                _timer.Change(delay, Timeout.InfiniteTimeSpan);
        }
    }

    private void Fire()
    {
        // No deadline is missed: a write that calls Expect after this reset sets the timer itself, and an earlier write
        // is already registered, so expire() sees it.
        lock (_gate)
            Volatile.Write(ref _next, long.MaxValue);
        Expect(expire());
    }
}
