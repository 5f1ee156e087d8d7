namespace EtcdNet.Server.Watch;

/// <summary>
/// A cache of the events of the latest consecutive revisions, bounded in count and bytes. A watcher whose missing
/// revisions are all cached gets them and becomes synced atomically, so it catches up however fast new writes arrive.
/// It also reuses the serialized events. Guarded by the hub's lock.
/// </summary>
internal sealed class RecentBatches(int revisionsMax, long bytesMax)
{
    // A smaller limit on cached revisions, used while no watcher is behind. Only new watchers use the cache then, and a
    // large cache costs GC time because the cached events survive gen0 collections.
    private const int RevisionsMaxWhileSynced = 128;

    private readonly Queue<EventBatch> _batches = new();
    private long _bytes;

    /// <summary>Number of revisions.</summary>
    public int Count => _batches.Count;

    /// <summary>Adds the next revision and evicts the oldest ones as needed. The newest is never evicted.</summary>
    public void Add(EventBatch batch, bool isAnyoneBehind)
    {
        int countMax = isAnyoneBehind ? revisionsMax : Math.Min(revisionsMax, RevisionsMaxWhileSynced);
        _batches.Enqueue(batch);
        _bytes += batch.ApproximateSize;
        while (_batches.Count > 1 && (_batches.Count > countMax || _bytes > bytesMax))
            _bytes -= _batches.Dequeue().ApproximateSize;
    }

    /// <summary>Empties the cache. Called when revisions are skipped or there are no watchers.</summary>
    public void Clear()
    {
        _batches.Clear();
        _bytes = 0;
    }

    /// <summary>Returns whether every revision from <paramref name="from"/> to the newest is cached.</summary>
    public bool Covers(long from) => _batches.TryPeek(out EventBatch? oldest) && oldest.Revision <= from;

    /// <summary>Returns the cached revisions, starting at <paramref name="from"/>.</summary>
    public EventBatch[] From(long from)
    {
        int skip = checked((int)(from - _batches.Peek().Revision));
        return [.. _batches.Skip(skip)];
    }
}
