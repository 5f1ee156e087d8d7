namespace EtcdNet.Core.Threading;

/// <summary>Parks with a monitor, on any system. Timeouts are rounded up to milliseconds.</summary>
internal sealed class MonitorParking : ThreadParking
{
    private readonly object _gate = new();
    private bool _isWoken;

    /// <inheritdoc/>
    public override void Prepare()
    {
        lock (_gate)
            _isWoken = false;
        Interlocked.MemoryBarrier();
    }

    /// <inheritdoc/>
    public override void Unpark()
    {
        lock (_gate)
        {
            _isWoken = true;
            Monitor.Pulse(_gate);
        }
    }

    /// <inheritdoc/>
    protected override void Sleep(TimeSpan timeout)
    {
        // Rounding down would make the caller spin through the last millisecond. An infinite timeout stays -1.
        int milliseconds = (int)Math.Min(Math.Ceiling(timeout.TotalMilliseconds), int.MaxValue);
        lock (_gate)
        {
            if (!_isWoken)
                Monitor.Wait(_gate, milliseconds);
        }
    }
}
