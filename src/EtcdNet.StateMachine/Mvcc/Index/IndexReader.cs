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
        if (!range.IsOpen && range.End.Span.SequenceCompareTo(range.Start.Span) <= 0)
            return 0;
        using IndexEpoch epoch = Enter();
        return Count(epoch, epoch.Keys, range, revision, hasStart: true, hasEnd: !range.IsOpen);
    }

    /// <summary>Enters the newest epoch without waiting for the writer.</summary>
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

    private static long Count(
        IndexEpoch epoch, in Subtree subtree, in KeyRange range, long revision, bool hasStart, bool hasEnd)
    {
        bool isUnchanged = subtree.LastChange <= revision;
        if (isUnchanged && !hasStart && !hasEnd)
            return subtree.Live;
        Page page = epoch[subtree.Page];
        int end = hasEnd ? page.LowerBound(range.End.Span, out _) : page.Count;
        int first = !hasStart ? 0
            : page.IsLeaf ? page.LowerBound(range.Start.Span, out _) : page.ChildOf(range.Start.Span);
        if (page.IsLeaf && isUnchanged && subtree.Live == page.Count)
            return end - first;
        long count = 0;
        for (int i = first; i < end; i++)
        {
            if (!page.IsLeaf)
                count += Count(epoch, page.Child(i), range, revision, hasStart && i == first, hasEnd && i == end - 1);
            else if (isUnchanged)
                count += page.Value(i)[0] & Subtree.LiveFlag;
            else if (new KeyHistory(epoch, page, i).TryGetLive(revision, out _))
                count++;
        }
        return count;
    }
}
