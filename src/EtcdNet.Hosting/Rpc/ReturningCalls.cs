namespace EtcdNet.Hosting.Rpc;

/// <summary>
/// Recognizes a Go client that has no better endpoint: it returns with the same call after each rejection. Such a
/// client is served as well as the member can, because further rejections would only use up its retries. Thread-safe.
/// </summary>
internal sealed class ReturningCalls(TimeProvider time)
{
    private const int CallsMax = 4096;

    // The client backs off for 25 ms between attempts of a unary call.
    private const int UnaryAttempts = 4;
    private static readonly TimeSpan s_unarySpan = TimeSpan.FromMilliseconds(60);

    // The client reopens a watch stream within 100 ms, and a keep-alive stream after 500 ms. A client with three
    // endpoints returns to the same one this often in a row once in about 2,000 times.
    private const int StreamAttempts = 8;
    private static readonly TimeSpan s_streamSpan = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_gapMax = TimeSpan.FromMilliseconds(900);

    private readonly Lock _gate = new();
    private readonly Dictionary<(string Connection, int Call), Attempts> _calls = [];

    /// <summary>
    /// Records an attempt of a unary call, and returns whether it is a repeated retry. Retries share their deadline,
    /// which distinguishes them from new calls with the same request. A call without a deadline is never recognized.
    /// </summary>
    public bool IsRetry(string connection, int request, TimeSpan? timeLeft) =>
        timeLeft is not null && Record((connection, request), timeLeft, UnaryAttempts, s_unarySpan);

    /// <summary>Records an attempt to open a stream, and returns whether the client keeps reopening it here.</summary>
    public bool IsReopened(string connection, string path) =>
        Record((connection, StringComparer.Ordinal.GetHashCode(path)), null, StreamAttempts, s_streamSpan);

    private bool Record((string, int) key, TimeSpan? timeLeft, int attemptsMin, TimeSpan spanMin)
    {
        long now = time.GetTimestamp();
        lock (_gate)
        {
            bool isKnown = _calls.TryGetValue(key, out Attempts seen);
            TimeSpan span = time.GetElapsedTime(seen.First, now);
            bool isSame = isKnown && time.GetElapsedTime(seen.Last, now) < s_gapMax
                && (timeLeft is null || ((seen.TimeLeft - span - timeLeft)?.Duration() < span / 2));
            if (!isKnown && _calls.Count >= CallsMax)
                _calls.Clear();
            _calls[key] = isSame ? seen with { Last = now, Count = seen.Count + 1 } : new(now, now, timeLeft, 1);
            return isSame && seen.Count + 1 >= attemptsMin && span >= spanMin;
        }
    }

    private readonly record struct Attempts(long First, long Last, TimeSpan? TimeLeft, int Count);
}
