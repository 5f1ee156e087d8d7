namespace EtcdNet.Platform;

/// <summary>
/// Returns garbage to the operating system when the member is idle. The runtime collects only as a program allocates,
/// so an idle member would otherwise keep its peak. Not for embedded members, whose heap belongs to the application.
/// </summary>
/// <remarks>
/// The overhead is the memory of the process apart from the stored state. What it has grown by since the last trim is
/// presumed to be garbage, whether the state has shrunk or a load has ended.
/// </remarks>
internal sealed class IdleHeapTrimmer : IDisposable
{
    internal static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);

    // An idle member allocates less than this in an interval, and its state changes by less.
    private const long IdleBytesMax = 2 << 20;

    private const long GarbageBytesMin = 16 << 20;
    private const int GarbageShareMin = 3;

    // A trim stops all threads for a time that grows with the live objects. This is the rate of a slow processor.
    private const long ObjectBytesPerSecond = 192 << 20;

    private readonly RuntimeHeap _heap;
    private readonly Func<long> _stateBytes;
    private readonly TimeSpan _pauseMax;
    private readonly Lock _gate = new();
    private readonly ITimer _timer;
    private (long Allocated, long State) _previous;
    private long _overheadMin;
    private long _objectBytesMax;
    private bool _hasCountedObjects;

    /// <param name="heap">The heap to trim.</param>
    /// <param name="stateBytes">Returns the memory that the stored state occupies.</param>
    /// <param name="electionTimeout">The pause that would cause an election.</param>
    /// <param name="time">The clock.</param>
    public IdleHeapTrimmer(RuntimeHeap heap, Func<long> stateBytes, TimeSpan electionTimeout, TimeProvider time)
    {
        (_heap, _stateBytes, _pauseMax) = (heap, stateBytes, electionTimeout / 4);
        _objectBytesMax = (long)(ObjectBytesPerSecond * _pauseMax.TotalSeconds);
        _overheadMin = heap.ProcessBytes - stateBytes();
        _timer = time.CreateTimer(_ => Check(), null, Interval, Interval);
    }

    public void Dispose() => _timer.Dispose();

    private void Check()
    {
        lock (_gate)
        {
            (long allocated, long state, long used) = (_heap.AllocatedBytes, _stateBytes(), _heap.ProcessBytes);
            bool isIdle = allocated - _previous.Allocated + Math.Abs(state - _previous.State) < IdleBytesMax;
            (_previous, _overheadMin) = ((allocated, state), Math.Min(_overheadMin, used - state));
            if (isIdle && used - state - _overheadMin >= Math.Max(GarbageBytesMin, used / GarbageShareMin))
                Trim(state);
        }
    }

    private void Trim(long state)
    {
        if (_heap.ObjectBytes <= _objectBytesMax)
        {
            // A CPU limit can make the pause much longer than expected.
            if (_heap.Trim() > _pauseMax)
                _objectBytesMax = _heap.ObjectBytes / 2;
        }
        else if (!_hasCountedObjects)
        {
            // Many of the objects may be dead. The next check knows.
            _heap.CollectInBackground();
            _hasCountedObjects = true;
            return;
        }
        (_overheadMin, _hasCountedObjects) = (_heap.ProcessBytes - state, false);
    }
}
