namespace EtcdNet.Core.Watch;

/// <summary>
/// A cache of the events of the latest consecutive revisions, bounded in count and bytes. A watcher whose missing
/// revisions are all cached gets them and becomes synced atomically, so it catches up however fast new writes arrive.
/// It also reuses the serialized events. Guarded by the hub's lock.
/// </summary>
internal sealed class RecentBatches(int revisionsMax, WatchMemory memory)
{
    // A smaller limit on cached revisions, used while no watcher is behind. Only new watchers use the cache then, and a
    // large cache costs GC time because the cached events survive gen0 collections.
    private const int RevisionsMaxWhileSynced = 128;

    // Keyed by revision, so that a watcher that is slightly behind does not walk the whole cache.
    private readonly Dictionary<long, EventBatch> _batches = [];
    private long _next;
    private long _bytes;

    /// <summary>Number of revisions.</summary>
    public int Count => _batches.Count;

    /// <summary>Adds the next revision and evicts the oldest ones as needed.</summary>
    public void Add(EventBatch batch, bool isAnyoneBehind)
    {
        int countMax = isAnyoneBehind ? revisionsMax : Math.Min(revisionsMax, RevisionsMaxWhileSynced);
        batch.Hold();
        _batches.Add(batch.Revision, batch);
        _next = batch.Revision + 1;
        _bytes += batch.ApproximateSize;
        // Leave room for the streams' queues.
        while (_batches.Count > 0 && (_batches.Count > countMax || _bytes > Math.Min(memory.BufferBytes, memory.Room)))
            Evict();
    }

    /// <summary>Empties the cache. Called when it is idle or revisions are skipped.</summary>
    public void Clear()
    {
        while (_batches.Count > 0)
            Evict();
    }

    /// <summary>Returns whether every revision from <paramref name="from"/> to the newest is cached.</summary>
    public bool Covers(long from) => Count > 0 && _next - Count <= from;

    /// <summary>Returns the cached revisions, starting at <paramref name="from"/>, for the caller to release.</summary>
    public EventBatch[] From(long from)
    {
        var batches = new EventBatch[Math.Max(0, _next - from)];
        for (int i = 0; i < batches.Length; i++)
            (batches[i] = _batches[from + i]).Hold();
        return batches;
    }

    private void Evict()
    {
        _batches.Remove(_next - Count, out EventBatch? oldest);
        _bytes -= oldest!.ApproximateSize;
        oldest.Release();
    }
}
