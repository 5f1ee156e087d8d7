using EtcdNet.Server.Auth;
using EtcdNet.StateMachine.Mvcc;

namespace EtcdNet.Server.Watch;

/// <summary>
/// The events of a key range between two revisions, inclusive. Watchers that catch up share a chunk, so its events are
/// serialized only once. Thread-safe.
/// </summary>
internal sealed class HistoryChunk
{
    private readonly WatchEvent[] _events;
    private readonly bool _isOwner;
    private int _holders;
    // The cached slice of the entire chunk for each combination of filters.
    private readonly EventSlice?[] _slices = new EventSlice?[(int)(WatchFilters.NoPut | WatchFilters.NoDelete) + 1];

    /// <param name="range">The key range.</param>
    /// <param name="from">The first revision covered.</param>
    /// <param name="to">The last revision covered, which may have no event.</param>
    /// <param name="headerRevision">The store's revision when the chunk was read.</param>
    /// <param name="events">All events in the interval. The array is not copied.</param>
    /// <param name="isOwner">Whether no other chunk or batch contains the events.</param>
    public HistoryChunk(WatchRange range, long from, long to, long headerRevision, WatchEvent[] events, bool isOwner)
    {
        (Range, From, To, HeaderRevision) = (range, from, to, headerRevision);
        (_events, _isOwner) = (events, isOwner);
        foreach (WatchEvent one in events)
            Bytes += one.ApproximateSize;
    }

    /// <summary>The key range.</summary>
    public WatchRange Range { get; }

    /// <summary>The first revision covered.</summary>
    public long From { get; }

    /// <summary>The last revision covered.</summary>
    public long To { get; }

    /// <summary>The revision for response headers.</summary>
    public long HeaderRevision { get; }

    /// <summary>Number of events.</summary>
    public int Count => _events.Length;

    /// <summary>The approximate memory that the events retain, in bytes.</summary>
    public long Bytes { get; }

    /// <summary>The memory that releasing this chunk frees; 0 if its events are shared.</summary>
    public long OwnBytes => _isOwner ? Bytes : 0;

    /// <summary>Counts one more unsent response that holds this chunk. Returns true if it is the only one.</summary>
    public bool Hold() => Interlocked.Increment(ref _holders) == 1;

    /// <summary>Counts one fewer unsent response that holds this chunk. Returns true if none remains.</summary>
    public bool Release() => Interlocked.Decrement(ref _holders) == 0;

    /// <summary>
    /// Returns whether the chunk has exactly this range and covers the revision <paramref name="next"/>.
    /// </summary>
    public bool Serves(WatchRange range, long next) => From <= next && next <= To && Range == range;

    /// <summary>Counts revisions that have events, up to a limit.</summary>
    /// <param name="from">The first revision to consider.</param>
    /// <param name="revisionsMax">The limit.</param>
    /// <param name="to">The last counted revision, or the end of the chunk if no events follow.</param>
    /// <returns>The number of revisions.</returns>
    public int CountRevisions(long from, int revisionsMax, out long to)
    {
        int count = 0;
        long last = 0;
        foreach (WatchEvent one in _events)
        {
            if (one.Revision < from || one.Revision == last)
                continue;
            if (count == revisionsMax)
            {
                to = last;
                return count;
            }
            last = one.Revision;
            count++;
        }
        to = To;
        return count;
    }

    /// <summary>
    /// Returns the events between two revisions, inclusive, that pass the filters. Returns null if there are none.
    /// </summary>
    public EventSlice? Slice(WatchFilters filters, long from, long to)
    {
        if (from > From || to < To)
            return Cut(filters, from, to);
        ref EventSlice? cached = ref _slices[(int)filters];
        return Volatile.Read(ref cached) ?? Interlocked.CompareExchange(ref cached, Cut(filters, from, to), null) ?? cached;
    }

    private EventSlice? Cut(WatchFilters filters, long from, long to)
    {
        WatchEvent[] wanted = filters == WatchFilters.None && from <= From && to >= To
            ? _events
            : Array.FindAll(_events, one => one.Revision >= from && one.Revision <= to && (filters & FilterOf(one.Source)) == 0);
        return wanted.Length == 0 ? null : new EventSlice(wanted, keepsSingleBytes: !_isOwner);
    }

    private static WatchFilters FilterOf(StoreEvent source) =>
        source.Type == Protocol.Mvccpb.Event.Types.EventType.Put ? WatchFilters.NoPut : WatchFilters.NoDelete;
}
