namespace EtcdNet.Operations.AutoRecovery;

/// <summary>
/// Doubles the wait before a disarm each time that the alarm is cleared, up to an hour. An hour without the alarm
/// resets the wait. Followers also track it, so that a new leader continues with the same wait.
/// </summary>
internal sealed class DisarmBackoff(TimeSpan period, TimeProvider time)
{
    private static readonly TimeSpan s_waitMax = TimeSpan.FromHours(1);
    private static readonly TimeSpan s_resetAfter = TimeSpan.FromHours(1);

    private readonly long _periodTicks = period.Ticks;
    private long _waitTicks = period.Ticks;
    private long _clearCount = -1;
    private long _activeAt;

    /// <summary>How long all members must have free space. Thread-safe.</summary>
    public TimeSpan Wait => TimeSpan.FromTicks(Volatile.Read(ref _waitTicks));

    /// <summary>Records the state of the alarm. Returns whether it was cleared since the previous call.</summary>
    /// <param name="isActive">Whether the alarm is active.</param>
    /// <param name="clearCount">Counts the disarms, which reveals an alarm that returned between two calls.</param>
    public bool Observe(bool isActive, long clearCount)
    {
        // The first count only includes entries that were replayed at startup.
        bool wasCleared = _clearCount >= 0 && clearCount != _clearCount;
        _clearCount = clearCount;
        if (wasCleared)
            Volatile.Write(ref _waitTicks, Math.Min(2 * _waitTicks, Math.Max(s_waitMax.Ticks, _periodTicks)));
        if (isActive || wasCleared)
            _activeAt = time.GetTimestamp();
        else if (_waitTicks != _periodTicks && time.GetElapsedTime(_activeAt) >= s_resetAfter)
            Volatile.Write(ref _waitTicks, _periodTicks);
        return wasCleared;
    }
}
