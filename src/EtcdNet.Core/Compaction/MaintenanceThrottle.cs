namespace EtcdNet.Core.Compaction;

/// <summary>
/// Divides the applier's time between writes and housekeeping. Housekeeping runs in slices that are short compared with
/// an fsync. Under write load it pauses between slices, leaving the thread and a CPU free for the writes.
/// </summary>
internal sealed class MaintenanceThrottle(TimeProvider time)
{
    private const int RestShare = 3;
    private static readonly TimeSpan s_slice = TimeSpan.FromMilliseconds(0.5);

    private long _started;
    private long _restsUntil;

    /// <summary>Whether the current slice has time for another step.</summary>
    public bool HasTime => time.GetElapsedTime(_started) < s_slice;

    /// <summary>The time until the next slice may begin; zero if it may begin now.</summary>
    public TimeSpan Rest
    {
        get
        {
            long now = time.GetTimestamp();
            return now < _restsUntil ? time.GetElapsedTime(now, _restsUntil) : TimeSpan.Zero;
        }
    }

    /// <summary>Marks the start of a slice.</summary>
    public void Begin() => _started = time.GetTimestamp();

    /// <summary>Marks the end of a slice.</summary>
    /// <param name="yields">True to pause before the next slice, so that writes are not delayed.</param>
    public void End(bool yields)
    {
        long now = time.GetTimestamp();
        _restsUntil = yields ? now + (RestShare * (now - _started)) : now;
    }
}
