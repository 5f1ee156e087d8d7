using EtcdNet.Server.Auth;
using EtcdNet.StateMachine.Mvcc;

namespace EtcdNet.Server.Watch;

/// <summary>
/// Iterates over the history of a range, up to the revision that was current when the cursor was created. Not
/// thread-safe.
/// </summary>
internal sealed class WatchHistoryCursor : IDisposable
{
    private readonly IHistoryCursor _cursor;
    private readonly long _end;

    /// <exception cref="InvalidOperationException">The revision is in the future.</exception>
    /// <exception cref="StateMachine.Errors.EtcdException">Compacted.</exception>
    public WatchHistoryCursor(IHistory history, WatchRange range, long next)
    {
        (Range, Next, _end) = (range, next, history.CurrentRevision);
        if (_end < next)
            throw new InvalidOperationException($"revision {next} was reported but the history ends at {_end}");
        _cursor = history.Open(range.Key, range.RangeEnd, next, _end);
    }

    /// <summary>The key range.</summary>
    public WatchRange Range { get; }

    /// <summary>First revision that was not read.</summary>
    public long Next { get; private set; }

    /// <summary>Whether all revisions were read.</summary>
    public bool IsAtEnd => Next > _end;

    /// <summary>Reads the next complete revisions, with approximately the given number of events.</summary>
    /// <exception cref="StateMachine.Errors.EtcdException">Compacted, when compaction overtook the cursor.</exception>
    public HistoryChunk Read(int events)
    {
        var read = new List<StoreEvent>();
        long last = _cursor.ReadNext(read, events);
        if (last < Next || last > _end)
            throw new InvalidOperationException($"a read from revision {Next} ended at {last}");
        var shared = new WatchEvent[read.Count];
        for (int i = 0; i < shared.Length; i++)
        {
            if (read[i].Revision.Main < Next || read[i].Revision.Main > last)
                throw new InvalidOperationException($"reading revisions {Next}-{last} returned {read[i].Revision}");
            shared[i] = new WatchEvent(read[i]);
        }
        var piece = new HistoryChunk(Range, Next, last, _end, shared, isOwner: true);
        Next = last + 1;
        return piece;
    }

    /// <inheritdoc/>
    public void Dispose() => _cursor.Dispose();
}
