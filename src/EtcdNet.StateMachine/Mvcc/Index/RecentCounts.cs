namespace EtcdNet.StateMachine.Mvcc.Index;

/// <summary>
/// Caches the results of slow counts, which are those at an old revision and therefore never change. Each page of a
/// list reports the number of remaining keys. With the previous page's count, only that page has to be counted.
/// Thread-safe.
/// </summary>
internal sealed class RecentCounts
{
    private const int KeyBytesMax = 4096;

    private readonly Entry?[] _entries = new Entry[64];
    private uint _added;

    /// <summary>Returns the count with the same revision and end whose start is nearest before the range's.</summary>
    public Entry? Find(in KeyRange range, long revision)
    {
        Entry? nearest = null;
        foreach (Entry? entry in _entries)
        {
            if (entry is not null && entry.Revision == revision && range.End.Span.SequenceEqual(entry.End)
                && range.Start.Span.SequenceCompareTo(entry.Start) >= 0
                && (nearest is null || entry.Start.AsSpan().SequenceCompareTo(nearest.Start) > 0))
                nearest = entry;
        }
        return nearest;
    }

    /// <summary>Stores a count. It replaces the one that it was derived from, or else the oldest one.</summary>
    public void Keep(in KeyRange range, long revision, long count, Entry? source)
    {
        if (range.Start.Length + range.End.Length > KeyBytesMax)
            return;
        int slot = source?.Slot ?? (int)(Interlocked.Increment(ref _added) % _entries.Length);
        var entry = new Entry(slot, revision, range.Start.ToArray(), range.End.ToArray(), count);
        Volatile.Write(ref _entries[slot], entry);
    }

    /// <summary>The number of keys in a range. An empty end means that there is no upper bound.</summary>
    public sealed record Entry(int Slot, long Revision, byte[] Start, byte[] End, long Count);
}
