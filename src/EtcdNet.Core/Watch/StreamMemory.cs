using EtcdNet.Core.Auth;
using EtcdNet.Memory;

namespace EtcdNet.Core.Watch;

/// <summary>Reports a stream's sessions, and the events that wait for its client, to the budget. Thread-safe.</summary>
/// <param name="account">The client's account.</param>
/// <param name="countsSessions">False if the caller has already counted the stream and its watchers.</param>
internal sealed class StreamMemory(MemoryAccount account, bool countsSessions)
{
    /// <summary>The memory of a stream without watchers.</summary>
    public const int StreamBytes = 3 << 10;

    /// <summary>The memory of a queued control response.</summary>
    public const int ControlBytes = 256;

    /// <summary>The part of a watcher's memory that remains until the client has canceled it.</summary>
    public const int IdBytes = 32;

    // Includes the watcher's share of the queue and its catch-up job.
    private const int WatcherBytes = 768;

    private readonly Lock _gate = new();
    private long _sessions;
    private long _held;
    private long _reported;
    private bool _isDelayed;
    private bool _isWatching;

    public MemoryAccount Account => account;

    /// <summary>The bytes of shared events that the stream keeps in memory.</summary>
    public long Held => Volatile.Read(ref _held);

    /// <summary>Returns the memory of a watcher.</summary>
    public static long SizeOf(WatchRange range) => WatcherBytes + range.Key.Length + range.RangeEnd.Length;

    /// <exception cref="MemoryBudgetException">There is no room.</exception>
    public void AddSession(long bytes)
    {
        if (!TryAddSession(bytes))
            throw new MemoryBudgetException();
    }

    /// <summary>Counts a watcher until <see cref="RemoveSession"/>. Requires the lock of the hub.</summary>
    /// <exception cref="MemoryBudgetException">The watcher does not fit in the memory budget.</exception>
    public void AddWatcher(WatchRange range)
    {
        if (countsSessions && !_isWatching)
            _isWatching = account.TryPin() ? true : throw new MemoryBudgetException();
        AddSession(SizeOf(range));
    }

    public bool TryAddSession(long bytes)
    {
        if (countsSessions && !account.TryAddWatch(bytes))
            return false;
        Interlocked.Add(ref _sessions, bytes);
        return true;
    }

    public void RemoveSession(long bytes)
    {
        Interlocked.Add(ref _sessions, -bytes);
        if (countsSessions)
            account.RemoveWatch(bytes);
    }

    /// <summary>Changes <see cref="Held"/>. Small amounts do not reach the account.</summary>
    public void AddHeld(long bytes)
    {
        long total = Interlocked.Add(ref _held, bytes);
        if (total / WatchMemory.GuaranteedBytes == (total - bytes) / WatchMemory.GuaranteedBytes)
            return;
        lock (_gate)
            ReportUnderLock();
    }

    /// <summary>Sets whether the stream waits for the member, so that its client does not count as slow.</summary>
    public void SetDelayed(bool isDelayed)
    {
        lock (_gate)
        {
            _isDelayed = isDelayed;
            ReportUnderLock();
        }
    }

    /// <summary>Removes everything from the account.</summary>
    public void Clear()
    {
        RemoveSession(Volatile.Read(ref _sessions));
        AddHeld(-Held);
        if (Interlocked.Exchange(ref _isWatching, false))
            account.Unpin();
    }

    private void ReportUnderLock()
    {
        long bytes = _isDelayed ? 0 : Held & -WatchMemory.GuaranteedBytes;
        account.AddShared(bytes - _reported);
        _reported = bytes;
    }
}
