using EtcdNet.Storage.Disk;

namespace EtcdNet.Core.Threading;

/// <summary>Lets one thread sleep until another thread wakes it.</summary>
/// <remarks>
/// The sleeper calls <see cref="Prepare"/> under the lock under which it found no work, then <see cref="Park"/> without
/// the lock. A thread that adds work calls <see cref="Unpark"/> afterwards. Wake-ups may be spurious, but none is lost.
/// </remarks>
internal abstract class ThreadParking
{
    /// <summary>Creates the fastest implementation that this system supports.</summary>
    public static ThreadParking Create() =>
        LinuxCalls.AreEnabled && FutexParking.IsSupported ? new FutexParking() : new MonitorParking();

    /// <summary>
    /// Announces that the caller is about to sleep. From now on, <see cref="Unpark"/> ends the next <see cref="Park"/>
    /// or keeps it from sleeping.
    /// </summary>
    /// <remarks>
    /// This is a full memory fence. Otherwise the sleeper's check for work could be reordered before the announcement,
    /// which could then overwrite the wake-up for work that the check missed.
    /// </remarks>
    public abstract void Prepare();

    /// <summary>Sleeps until woken, at most for the given time; returns at once for zero.</summary>
    /// <exception cref="ArgumentOutOfRangeException">Negative, but not <see cref="Timeout.InfiniteTimeSpan"/>.</exception>
    public void Park(TimeSpan timeout)
    {
        if (timeout == TimeSpan.Zero)
            return;
        if (timeout < TimeSpan.Zero && timeout != Timeout.InfiniteTimeSpan)
            throw new ArgumentOutOfRangeException(nameof(timeout), timeout, "the timeout cannot be negative");
        Sleep(timeout);
    }

    /// <summary>Wakes the sleeper. Thread-safe.</summary>
    public abstract void Unpark();

    /// <summary>Sleeps for a positive or infinite time, unless woken since <see cref="Prepare"/>.</summary>
    protected abstract void Sleep(TimeSpan timeout);
}
