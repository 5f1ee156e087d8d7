namespace EtcdNet.Hosting.Rpc;

/// <summary>
/// Recognizes a Go client that has no better endpoint: it returns with the same call after each rejection. Such a
/// client is served as well as the member can, because further rejections would only use up its retries. Thread-safe.
/// </summary>
internal sealed class ReturningCalls(TimeProvider time)
{
    private const int CallsMax = 4096;
    private const int AttemptsMin = 6;

    // The client backs off for 25 ms between the attempts of a unary call, and for at most 100 ms before it reopens a
    // watch stream. One with other endpoints would have to open streams here steadily at that rate to look the same.
    private static readonly TimeSpan s_gapMax = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan s_unarySpan = TimeSpan.FromMilliseconds(90);
    private static readonly TimeSpan s_noDeadlineSpan = TimeSpan.FromSeconds(1.5);
    private static readonly TimeSpan s_streamSpan = TimeSpan.FromSeconds(2);

    private readonly Lock _gate = new();
    private readonly Dictionary<int, Attempts> _calls = [];

    /// <summary>
    /// Records an attempt of a unary call, and returns whether it is a repeated retry. Retries share their deadline,
    /// which distinguishes them from new calls with the same request. Without a deadline, the call must return for
    /// most of the client's 100 attempts.
    /// </summary>
    /// <param name="call">A hash of the connection and the request.</param>
    /// <param name="timeLeft">The time until the deadline.</param>
    public bool IsRetry(int call, TimeSpan? timeLeft)
    {
        lock (_gate)
            return Record(call, timeLeft) >= (timeLeft is null ? s_noDeadlineSpan : s_unarySpan) && _calls.Remove(call);
    }

    /// <summary>Records an attempt to open a stream, and returns whether the client keeps reopening it here.</summary>
    /// <param name="stream">A hash of the connection and the method.</param>
    public bool IsReopened(int stream)
    {
        lock (_gate)
            return Record(stream, null) >= s_streamSpan;
    }

    /// <summary>Returns for how long a call has been returning, or zero while that could be chance.</summary>
    private TimeSpan Record(int key, TimeSpan? timeLeft)
    {
        long now = time.GetTimestamp();
        bool isKnown = _calls.TryGetValue(key, out Attempts seen);
        TimeSpan span = time.GetElapsedTime(seen.First, now);
        bool isSame = isKnown && time.GetElapsedTime(seen.Last, now) < s_gapMax
            && (timeLeft is null || (seen.TimeLeft - span - timeLeft)?.Duration() < span / 2);
        if (!isKnown && _calls.Count >= CallsMax)
            _calls.Clear();
        _calls[key] = isSame ? seen with { Last = now, Count = seen.Count + 1 } : new(now, now, timeLeft, 1);
        return isSame && seen.Count + 1 >= AttemptsMin ? span : TimeSpan.Zero;
    }

    private readonly record struct Attempts(long First, long Last, TimeSpan? TimeLeft, int Count);
}
