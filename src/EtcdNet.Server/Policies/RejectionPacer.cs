namespace EtcdNet.Server.Policies;

/// <summary>
/// Delays rejections. Even a rejected request must be received and parsed, so a client that retries immediately would
/// otherwise use as much CPU time as it can. Thread-safe.
/// </summary>
internal sealed class RejectionPacer(TimeProvider time)
{
    /// <summary>The interval between the rejections of one client.</summary>
    public const double IntervalSeconds = 0.002;

    /// <summary>The longest delay.</summary>
    public const double DelaySecondsMax = 1;

    // Bounds the memory of all delayed calls. Further calls are rejected immediately.
    private const long HeldBytesMax = 32 << 20;
    private const long CallBytes = 4 << 10;

    private long _heldBytes;

    /// <summary>Waits, but ends early enough that the client receives the rejection before its deadline.</summary>
    public async Task DelayAsync(double seconds, long requestBytes, TimeSpan? timeLeft)
    {
        if (timeLeft is { } left)
            seconds = Math.Min(seconds, left.TotalSeconds / 2);
        if (seconds <= 0)
            return;
        long bytes = requestBytes + CallBytes;
        if (Interlocked.Add(ref _heldBytes, bytes) <= HeldBytesMax)
            await Task.Delay(TimeSpan.FromSeconds(seconds), time).ConfigureAwait(false);
        Interlocked.Add(ref _heldBytes, -bytes);
    }
}
