using EtcdNet.StateMachine.Slabs;

namespace EtcdNet.StateMachine.Mvcc.Index;

/// <summary>
/// Searches a <see cref="KeyIndex"/>. Each call reads the newest epoch, which may be ahead of the caller's view. Later
/// writes do not change the result for a revision, and neither does a compaction at or below it. So the caller only
/// has to check afterwards that its revision is not below the compact revision, unless it has pinned the revision.
/// </summary>
/// <param name="index">The index.</param>
/// <param name="isWriter">True to see unpublished changes, on the writer's thread. Otherwise it is thread-safe.</param>
internal sealed class IndexReader(KeyIndex index, bool isWriter)
{
    // The writer also counts at revisions that are not complete yet.
    private readonly RecentCounts? _counts = isWriter ? null : new();

    /// <inheritdoc cref="KeyIndex.Bounds"/>
    public CreateBoundsCache Bounds => index.Bounds;

    /// <summary>Returns the keys in a range, including deleted keys.</summary>
    /// <param name="range">The range.</param>
    /// <param name="liveAt">If positive, keys that do not exist at this revision may be left out.</param>
    public KeyCursor Keys(scoped in KeyRange range, long liveAt = 0) => new(this, range, liveAt);

    /// <summary>Gets the version of a key at a main revision. Returns false if the key does not exist at it.</summary>
    public bool TryGetLive(ReadOnlySpan<byte> key, long revision, out KeyVersion version) =>
        TryGet(key, new Revision(revision, KeyVersion.MaxSub), out version) && !version.IsTombstone;

    /// <summary>Gets the version of a key that was written at exactly this position.</summary>
    public bool TryGetExact(ReadOnlySpan<byte> key, Revision revision, out KeyVersion version) =>
        TryGet(key, revision, out version) && version.Revision == revision;

    /// <summary>Returns an immutable array with a key's bytes, or null if the key is not in the index.</summary>
    public byte[]? FindKey(ReadOnlySpan<byte> key)
    {
        using IndexEpoch epoch = Enter();
        return TryFind(epoch, key, out KeyHistory item) ? item.KeyToArray() : null;
    }

    /// <summary>Like <see cref="TryGetExact"/>, and also gets the <see cref="StoreEvent.Previous"/> record.</summary>
    public bool TryGetChange(
        ReadOnlySpan<byte> key, Revision revision, out KeyVersion version, out RecordLocation? previous)
    {
        using IndexEpoch epoch = Enter();
        (version, previous) = (default, null);
        if (!TryFind(epoch, key, out KeyHistory item) || !item.TryGet(revision, out version))
            return false;
        if (version.Create != version.Main && item.TryGetLive(version.Main - 1, out KeyVersion before))
            previous = before.Location;
        return version.Revision == revision;
    }

    /// <summary>
    /// Counts the keys in a range that exist at a revision. It takes O(log n) at the newest revision. At an older
    /// revision, it also descends into subtrees in which keys have since been created or deleted.
    /// </summary>
    public long Count(in KeyRange range, long revision)
    {
        if (range.IsSingle)
            return TryGetLive(range.Start.Span, revision, out _) ? 1 : 0;
        if (!CreatesFit(revision))
            return CountEach(range, revision);
        var counter = new KeyCounter(this, range, revision);
        if (!counter.Step())
            return counter.Count;
        RecentCounts.Entry? known = _counts?.Find(range, revision);
        long count = known is null
            ? counter.Finish()
            : known.Count - new KeyCounter(this, range.GapFrom(known.Start), revision).Finish();
        // The difference can be negative if the revision was compacted, in which case the caller discards it.
        count = Math.Max(0, count);
        _counts?.Keep(range, revision, count, known);
        return count;
    }

    /// <summary>Like <see cref="Count"/> for an interval, but returns null if counting takes long.</summary>
    public long? CountInOneStep(in KeyRange range, long revision)
    {
        var counter = new KeyCounter(this, range, revision);
        return CreatesFit(revision) && !counter.Step() ? counter.Count : null;
    }

    /// <summary>
    /// Enters the newest epoch without waiting for the writer. The writer may wait for the caller, which must therefore
    /// leave soon and must not block in the meantime.
    /// </summary>
    public IndexEpoch Enter()
    {
        while (true)
        {
            IndexEpoch epoch = isWriter ? index.Working : index.Published;
            epoch.Enter();
            // The writer replaces an epoch before it looks for readers, so at least one side notices the other.
            if (!IsOutdated(epoch))
                return epoch;
            epoch.Leave();
        }
    }

    public bool IsOutdated(IndexEpoch epoch) => !isWriter && epoch != index.Published;

    /// <summary>Returns whether the writer can no longer modify a page of an epoch.</summary>
    public bool IsPublished(IndexEpoch epoch, in Page page) => !isWriter || page.Birth < epoch.Number;

    /// <summary>Publishes the writer's pages in the middle of a batch. Readers ignore the newer versions.</summary>
    public void PublishEarly()
    {
        if (isWriter)
            index.Publish();
    }

    /// <summary>Whether <see cref="KeyHistory.ExistsAt"/> is exact at a revision.</summary>
    public bool CreatesFit(long revision) => revision >= index.CreatesFitFrom;

    private long CountEach(in KeyRange range, long revision)
    {
        long count = 0;
        foreach (KeyHistory item in Keys(range, revision))
            count += item.TryGetLive(revision, out _) ? 1 : 0;
        return count;
    }

    private bool TryGet(ReadOnlySpan<byte> key, Revision position, out KeyVersion version)
    {
        using IndexEpoch epoch = Enter();
        version = default;
        return TryFind(epoch, key, out KeyHistory item) && item.TryGet(position, out version);
    }

    private static bool TryFind(IndexEpoch epoch, scoped ReadOnlySpan<byte> key, out KeyHistory item)
    {
        Page leaf = TreeCursor.LeafOf(epoch, epoch.Keys.Page, key);
        item = new KeyHistory(epoch, leaf, leaf.LowerBound(key, out bool isEqual));
        return isEqual;
    }
}
