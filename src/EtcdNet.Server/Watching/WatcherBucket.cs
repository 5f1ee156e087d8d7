namespace EtcdNet.Server.Watching;

/// <summary>
/// The watchers of a group with equal range and equal filters. They always match the same events, so matching and
/// encoding are done once for all of them.
/// </summary>
/// <param name="filters">Of its watchers.</param>
public sealed class WatcherBucket<T>(WatchFilters filters)
    where T : Watcher
{
    // Most buckets have one watcher, and need no list for it.
    private T? _first;
    private List<T>? _others;
    private long _round;

    /// <summary>Number of watchers.</summary>
    public int Count { get; private set; }

    /// <summary>Places of the matched events, ascending; valid until the next <see cref="WatcherGroup{T}.Match"/>.</summary>
    public List<int> Matched => field ??= [];

    internal WatchFilters Filters => filters;

    /// <summary>The next bucket of the same range, which has other filters.</summary>
    internal WatcherBucket<T>? Next { get; private set; }

    /// <summary>Neither this bucket nor a later one has a watcher.</summary>
    internal bool IsChainEmpty => Count == 0 && Next?.IsChainEmpty != false;

    /// <summary>
    /// A watcher by place. Removing the watcher at a place moves the last one there, so a walk from the last place down
    /// may remove watchers from the group on its way.
    /// </summary>
    public T this[int place] => place == 0 ? _first! : _others![place - 1];

    /// <summary>The bucket of this chain for some filters; it is appended if there is none.</summary>
    internal WatcherBucket<T> For(WatchFilters wanted) => wanted == filters ? this : (Next ??= new WatcherBucket<T>(wanted)).For(wanted);

    /// <summary>Forgets the matches of an older round; true when this is the bucket's first match of the round.</summary>
    internal bool StartRound(long round)
    {
        if (_round == round)
            return false;
        _round = round;
        Matched.Clear();
        return true;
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
        last.Slot = slot;
        watcher.Slot = -1;
    }
}
