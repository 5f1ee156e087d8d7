namespace EtcdNet.Core.Watch;

/// <summary>Empties a cache that has had no additions for a second. No timer runs while it is empty.</summary>
/// <param name="time">The clock.</param>
/// <param name="gate">The cache's lock.</param>
/// <param name="clear">Empties the cache. It runs under the lock.</param>
internal sealed class IdleTimer(TimeProvider time, Lock gate, Action clear)
{
    private ITimer? _timer;
    private bool _isTouched;

    /// <summary>Records an addition. Requires the cache's lock.</summary>
    public void Touch()
    {
        _isTouched = _timer is not null;
        _timer ??= time.CreateTimer(
            static self => ((IdleTimer)self!).Tick(), this, TimeSpan.FromSeconds(1), Timeout.InfiniteTimeSpan);
    }

    private void Tick()
    {
        lock (gate)
        {
            _timer!.Dispose();
            _timer = null;
            if (_isTouched)
                Touch();
            else
                clear();
        }
    }
}
