using EtcdNet.Memory;

namespace EtcdNet.Core.Policies;

/// <summary>
/// Delays rejections. Even a rejected request must be received and parsed, so a client that retries immediately would
/// otherwise use as much CPU time as it can. Thread-safe.
/// </summary>
internal sealed class RejectionPacer(MemoryBudget memory, TimeProvider time)
{
    /// <summary>The interval between the rejections of one client.</summary>
    public const double IntervalSeconds = 0.002;

    /// <summary>The longest delay.</summary>
    public const double DelaySecondsMax = 1;

    /// <summary>The approximate memory of a small call.</summary>
    public const long CallBytes = 4 << 10;

    private long _heldBytes;

    /// <summary>Waits, but ends early enough that the client receives the rejection before its deadline.</summary>
    public async Task DelayAsync(double seconds, long requestBytes, TimeSpan? timeLeft)
    {
        if (timeLeft is { } left)
            seconds = Math.Min(seconds, left.TotalSeconds / 2);
        if (seconds <= 0 || !TryHold(requestBytes + CallBytes))
            return;
        await Task.Delay(TimeSpan.FromSeconds(seconds), time).ConfigureAwait(false);
        Release(requestBytes + CallBytes);
    }

    /// <summary>Counts a delayed request until <see cref="Release"/>. Returns false if there is no room.</summary>
    public bool TryHold(long bytes)
    {
        // Delayed calls keep their reservations, so their requests may take only a fraction of the memory budget.
        if (Interlocked.Add(ref _heldBytes, bytes) <= MemoryShares.Data.DelayedRejections.Of(memory.DataBytes))
            return true;
        Release(bytes);
        return false;
    }

    public void Release(long bytes) => Interlocked.Add(ref _heldBytes, -bytes);
}
