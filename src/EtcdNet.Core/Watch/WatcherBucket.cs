using EtcdNet.Memory;

namespace EtcdNet.Core.Watch;

/// <summary>
/// The watchers of a group that have the same range and filters. They always match the same events, so matching and
/// serialization run once for all of them.
/// </summary>
public sealed class WatcherBucket<T>(WatchFilters filters)
    where T : Watcher
{
    private const int KeptMatchesMax = 16;

    // Most buckets have one watcher, and need no list for it.
    private T? _first;
    private List<T>? _others;
    private long _round;

    /// <summary>Number of watchers.</summary>
    public int Count { get; private set; }

    /// <summary>
    /// The indexes of the matched events, in ascending order. Valid until the next <see cref="WatcherGroup{T}.Match"/>.
    /// </summary>
    public List<int> Matched => field ??= [];

    internal WatchFilters Filters => filters;

    /// <summary>The next bucket of the same range, which has other filters.</summary>
    internal WatcherBucket<T>? Next { get; private set; }

    /// <summary>Neither this bucket nor a later one has a watcher.</summary>
    internal bool IsChainEmpty => Count == 0 && Next?.IsChainEmpty != false;

    /// <summary>
    /// The watcher at an index. Removing a watcher moves the last one into its slot, so iterate backwards to remove
    /// watchers safely.
    /// </summary>
    public T this[int place] => place == 0 ? _first! : _others![place - 1];

    /// <summary>Returns the bucket in this chain with the given filters, appending one if necessary.</summary>
    internal WatcherBucket<T> For(WatchFilters wanted) => wanted == filters ? this : (Next ??= new WatcherBucket<T>(wanted)).For(wanted);

    /// <summary>
    /// Prepares the bucket for a match in a round, which is one call of the group's Match method. On the first call in
    /// a round, it clears the matches of the earlier round and returns true.
    /// </summary>
    internal bool StartRound(long round)
    {
        if (_round == round)
            return false;
        _round = round;
        Matched.Clear();
        return true;
    }

    /// <summary>Frees a long list of matches after its use.</summary>
    internal void EndRound()
    {
        Matched.Clear();
        if (Matched.Capacity > KeptMatchesMax)
            Matched.Capacity = 0;
    }

    internal void Add(T watcher)
    {
        if (Count == 0)
            _first = watcher;
        else
            (_others ??= []).Add(watcher);
        watcher.Slot = Count++;
    }

    internal void Remove(T watcher)
    {
        int slot = watcher.Slot;
        if ((uint)slot >= (uint)Count || !ReferenceEquals(this[slot], watcher))
            throw new InvalidOperationException("the watcher is not in this group");
        T last = this[--Count];
        if (slot == 0)
            _first = last;
        else
            _others![slot - 1] = last;
        if (Count == 0)
            _first = null;
        else
            _others!.RemoveAt(Count - 1);
        _others?.ShrinkIfSparse();
        last.Slot = slot;
        watcher.Slot = -1;
    }
}
