namespace EtcdNet.Core.Watch;

/// <summary>
/// Holds revisions that the applier has reported and the hub has not matched against its watchers yet. The applier
/// waits only for this lock, which is held just long enough to copy a reference. If the waiting batches reach the count
/// or byte limit, they are dropped, and watchers read those revisions from the history.
/// </summary>
internal sealed class WatchInbox(long revision, int revisionsMax, WatchMemory memory)
{
    private readonly Lock _gate = new();
    private List<EventBatch> _batches = [];
    private long _reported = revision;
    private long _bytes;

    /// <summary>
    /// Queues the events of a revision. The batch is null if there were no watchers; only the revision number is
    /// recorded then.
    /// </summary>
    /// <exception cref="InvalidOperationException">The revision was already reported.</exception>
    public void Add(long revision, EventBatch? batch)
    {
        lock (_gate)
        {
            if (revision <= _reported)
                throw new InvalidOperationException($"events of revision {revision} after those of {_reported}");
            _reported = revision;
            if (batch is null)
                return;
            if (_batches.Count >= revisionsMax || _bytes + batch.ApproximateSize > 2 * memory.BufferBytes)
                ClearUnderLock();
            _batches.Add(batch);
            _bytes += batch.ApproximateSize;
        }
    }

    /// <summary>
    /// Takes the queued events of all revisions, oldest first, by swapping lists. Revisions that were dropped or had no
    /// watchers are missing. <paramref name="batches"/> must be empty, and the caller must release each batch.
    /// </summary>
    /// <returns>The latest reported revision.</returns>
    public long TakeAll(ref List<EventBatch> batches)
    {
        lock (_gate)
        {
            (batches, _batches) = (_batches, batches);
            _bytes = 0;
            return _reported;
        }
    }

    /// <summary>Discards all queued events and treats the given revision as the latest one reported.</summary>
    public void Restart(long revision)
    {
        lock (_gate)
        {
            ClearUnderLock();
            _reported = revision;
        }
    }

    private void ClearUnderLock()
    {
        foreach (EventBatch batch in _batches)
            batch.Release();
        _batches.Clear();
        _bytes = 0;
    }
}
