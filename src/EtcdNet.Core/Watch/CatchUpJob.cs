using EtcdNet.Core.Auth;

namespace EtcdNet.Core.Watch;

/// <summary>
/// A group of watchers on one stream that have the same range and catch up from the same revision. Only the stream's
/// WatchSessionWriter uses it.
/// </summary>
internal sealed class CatchUpJob : IDisposable
{
    private readonly SharedHistoryCache _past;

    /// <summary>Starts catching up from a revision.</summary>
    public CatchUpJob(WatchRange range, long next, SharedHistoryCache past, HistoryResponse response)
    {
        (Range, Next, _past) = (range, next, past);
        Response = response;
        past.Enter();
    }

    /// <summary>The watched keys.</summary>
    public WatchRange Range { get; }

    /// <summary>The events that were read but not sent yet.</summary>
    public HistoryResponse Response { get; }

    /// <summary>The first revision not yet read.</summary>
    public long Next { get; set; }

    /// <summary>The job's watchers. Cancelled watchers are removed between reads.</summary>
    public List<HubWatcher> Watchers { get; } = [];

    /// <summary>The revision for response headers: the store's revision at the last read. Never decreases.</summary>
    public long HeaderRevision { get; set; }

    /// <summary>Whether any of the watchers has requested prev_kv.</summary>
    public bool WantsPrevious { get; init; }

    /// <summary>Whether the last read reached the revision that was current when its cursor was opened.</summary>
    public bool IsAtEnd { get; set; }

    /// <summary>The memory to reserve before the next read. It is 0 while there may be little to read.</summary>
    public long NeededBytes { get; set; }

    /// <summary>
    /// Releases the history chunks of the unsent response and unregisters the job from the shared cache. Call it only
    /// once.
    /// </summary>
    public void Dispose()
    {
        Response.Clear();
        _past.Leave();
    }
}
