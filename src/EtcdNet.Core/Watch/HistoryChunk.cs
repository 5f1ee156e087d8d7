using EtcdNet.Core.Auth;
using EtcdNet.Memory;

namespace EtcdNet.Core.Watch;

/// <summary>
/// The events of a key range between two revisions, inclusive. Watchers that catch up share a chunk, so its events are
/// serialized only once. Thread-safe.
/// </summary>
internal sealed class HistoryChunk(WatchRange range, long first, long last, List<WatchEvent> events) : SharedEvents
{
    /// <summary>The last revision covered, which may have no event.</summary>
    public long To => last;

    /// <summary>The store's revision when the chunk was read, for response headers.</summary>
    public required long HeaderRevision { get; init; }

    /// <summary>The approximate memory that the events retain, in bytes.</summary>
    public required long Bytes { get; init; }

    /// <summary>Whether the events were also serialized with their prev_kv.</summary>
    public bool HasPrevious { get; init; }

    /// <summary>
    /// Whether revision <see cref="To"/> is too large for memory. The chunk is then empty, and the revisions before
    /// that one have no events.
    /// </summary>
    public bool IsOversized { get; init; }

    /// <summary>The memory of events that were read from the history.</summary>
    public MemoryReservation? Memory { get; set; }

    /// <summary>The batches that the chunk holds, if it consists of live events.</summary>
    public List<EventBatch> Batches { get; init; } = [];

    /// <summary>All events, in order.</summary>
    public List<WatchEvent> Events => events;

    /// <summary>Returns whether the chunk has the next events of a job.</summary>
    public bool Serves(CatchUpJob job) =>
        first <= job.Next && job.Next <= last && HasPrevious == job.WantsPrevious && range == job.Range;

    /// <summary>Counts revisions that have events, up to a limit.</summary>
    /// <param name="from">The first revision to consider.</param>
    /// <param name="revisionsMax">The limit.</param>
    /// <param name="to">The last counted revision, or the end of the chunk if no events follow.</param>
    /// <returns>The number of revisions.</returns>
    public int CountRevisions(long from, int revisionsMax, out long to)
    {
        int count = 0;
        long counted = 0;
        foreach (WatchEvent one in events)
        {
            if (one.Revision < from || one.Revision == counted)
                continue;
            if (count == revisionsMax)
            {
                to = counted;
                return count;
            }
            counted = one.Revision;
            count++;
        }
        to = To;
        return count;
    }

    /// <inheritdoc/>
    protected override void Free()
    {
        Memory?.Dispose();
        foreach (EventBatch batch in Batches)
            batch.Release();
        // A step that waits for its client may still refer to the chunk.
        Batches.Clear();
        events.Clear();
    }
}
