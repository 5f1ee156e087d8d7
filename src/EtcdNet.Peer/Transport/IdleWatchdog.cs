namespace EtcdNet.Peer.Transport;

/// <summary>
/// Cancels a connection that is idle for too long. A stream postpones its deadline with every read, so that leaves the
/// timer alone. A timer that fires before the deadline is started again. Thread-safe.
/// </summary>
internal sealed class IdleWatchdog : IDisposable
{
    private readonly CancellationTokenSource _cancellation;
    private readonly TimeProvider _time;
    private readonly long _created;
    private readonly ITimer _timer;
    private readonly Lock _gate = new();

    // Both count from _created. MaxValue means never.
    private TimeSpan _deadline = TimeSpan.MaxValue;
    private TimeSpan _firesAt = TimeSpan.MaxValue;

    public IdleWatchdog(PeerTransportOptions options, CancellationToken cancellation)
    {
        _cancellation = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        (_time, _created) = (options.Time, options.Time.GetTimestamp());
        _timer = _time.CreateTimer(
            static self => ((IdleWatchdog)self!).OnTimer(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        Token = _cancellation.Token;
    }

    public CancellationToken Token { get; }

    /// <summary>Sets the deadline. The token is cancelled unless this is called again within the given time.</summary>
    public void Expect(TimeSpan within)
    {
        lock (_gate)
        {
            _deadline =
                within == Timeout.InfiniteTimeSpan ? TimeSpan.MaxValue : _time.GetElapsedTime(_created) + within;
            FireByDeadline(within);
        }
    }

    public void Dispose()
    {
        Expect(Timeout.InfiniteTimeSpan);
        _timer.Dispose();
        _cancellation.Dispose();
    }

    private void OnTimer()
    {
        lock (_gate)
        {
            _firesAt = TimeSpan.MaxValue;
            TimeSpan left = _deadline - _time.GetElapsedTime(_created);
            // A timer cannot wait for less than a millisecond.
            if (left.TotalMilliseconds >= 1)
            {
                FireByDeadline(left);
                return;
            }
        }
        Cancellation.TryCancel(_cancellation);
    }

    private void FireByDeadline(TimeSpan left)
    {
        if (_firesAt <= _deadline)
            return;
        _timer.Change(left, Timeout.InfiniteTimeSpan);
        _firesAt = _deadline;
    }
}
