using EtcdNet.Server.Auth;

namespace EtcdNet.Server.Watch;

/// <summary>
/// A group of watchers on one stream that have the same range and catch up from the same revision. Only the stream's
/// WatchSessionWriter uses it.
/// </summary>
internal sealed class CatchUpJob : IDisposable
{
    /// <summary>The number of events in the first read, when their size is still unknown.</summary>
    private const int FirstRead = 16;

    private readonly SharedHistoryCache _past;

    /// <summary>Starts catching up from a revision.</summary>
    public CatchUpJob(WatchRange range, long next, SharedHistoryCache past, WatchOptions options)
    {
        (Range, Next, _past) = (range, next, past);
        Response = new HistoryResponse(past, options);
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

    /// <summary>
    /// The number of events in the next read, adjusted so that a read stays near the target size in bytes.
    /// </summary>
    public int ReadSize { get; private set; } = FirstRead;

    /// <summary>
    /// Sets ReadSize to the number of events that fit in CatchUpBytesMax, judging by the average event size in the
    /// chunk that was just read.
    /// </summary>
    public void Adapt(HistoryChunk piece, WatchOptions options)
    {
        if (piece.Count == 0)
            return;
        long fitting = options.CatchUpBytesMax / Math.Max(1, piece.Bytes / piece.Count);
        ReadSize = (int)Math.Clamp(fitting, 1, options.CatchUpEventsMax);
    }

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
