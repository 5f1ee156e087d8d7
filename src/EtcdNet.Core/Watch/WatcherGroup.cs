using System.Runtime.InteropServices;
using EtcdNet.Core.Auth;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Mvcc;

namespace EtcdNet.Core.Watch;

/// <summary>
/// Finds the watchers that match an event, using a dictionary for single keys and an interval tree for ranges. The cost
/// per event is linear in the matches and logarithmic in the number of distinct ranges. Not thread-safe.
/// </summary>
public sealed class WatcherGroup<T>
    where T : Watcher
{
    // Each key or range has a chain of buckets, one for each combination of filters.
    private readonly Dictionary<ReadOnlyMemory<byte>, WatcherBucket<T>> _keys = new(KeyComparer.Instance);
    private readonly IntervalTree<WatcherBucket<T>> _ranges = new();
    private readonly List<WatcherBucket<T>> _stabbed = [];
    private long _round;
    private long _matches;

    /// <summary>Number of watchers.</summary>
    public int Count { get; private set; }

    /// <summary>Number of distinct keys and ranges.</summary>
    public int RangeCount => _keys.Count + _ranges.Count;

    /// <summary>Adds a watcher that is in no group.</summary>
    public void Add(T watcher)
    {
        if (watcher.Slot >= 0)
            throw new InvalidOperationException("the watcher is in a group already");
        if (watcher.Range.IsEmpty)
            throw new ArgumentException("the range is empty", nameof(watcher));
        FindOrAdd(watcher).For(watcher.Filters).Add(watcher);
        Count++;
    }

    /// <summary>Removes a watcher of this group.</summary>
    public void Remove(T watcher)
    {
        WatcherBucket<T> chain = Find(watcher.Range) ?? throw new InvalidOperationException("the watcher is not in this group");
        chain.For(watcher.Filters).Remove(watcher);
        Count--;
        if (!chain.IsChainEmpty)
            return;
        if (watcher.Range.IsSingle)
            _keys.Remove(watcher.Range.Key);
        else
            _ranges.Remove(watcher.Range);
    }

    /// <summary>
    /// Appends each bucket that matches any event to <paramref name="hits"/> once, in no defined order. The indexes of
    /// its events are in <see cref="WatcherBucket{T}.Matched"/>.
    /// </summary>
    /// <returns>False if it stopped because the buckets had more than <paramref name="matchesMax"/> indexes.</returns>
    public bool Match(IReadOnlyList<StoreEvent> events, List<WatcherBucket<T>> hits, long matchesMax = long.MaxValue)
    {
        if (Count == 0)
            return true;
        _round++;
        _matches = 0;
        for (int i = 0; i < events.Count; i++)
        {
            if (_matches > matchesMax)
                return false;
            ReadOnlyMemory<byte> key = events[i].KeyValue.Key.Memory;
            WatchFilters unwanted = events[i].Type == Event.Types.EventType.Put ? WatchFilters.NoPut : WatchFilters.NoDelete;
            if (_keys.TryGetValue(key, out WatcherBucket<T>? exact))
                Hit(exact, i, unwanted, hits);
            if (_ranges.Count == 0)
                continue;
            _stabbed.Clear();
            _ranges.Stab(key, _stabbed);
            foreach (WatcherBucket<T> chain in _stabbed)
                Hit(chain, i, unwanted, hits);
        }
        return true;
    }

    private WatcherBucket<T>? Find(WatchRange range) =>
        range.IsSingle ? _keys.GetValueOrDefault(range.Key) : _ranges.Find(range);

    private WatcherBucket<T> FindOrAdd(T watcher)
    {
        if (watcher.Range.IsSingle)
            return CollectionsMarshal.GetValueRefOrAddDefault(_keys, watcher.Range.Key, out _) ??= new WatcherBucket<T>(watcher.Filters);
        if (_ranges.Find(watcher.Range) is not { } chain)
            _ranges.Add(watcher.Range, chain = new WatcherBucket<T>(watcher.Filters));
        return chain;
    }

    private void Hit(WatcherBucket<T> chain, int place, WatchFilters unwanted, List<WatcherBucket<T>> hits)
    {
        for (WatcherBucket<T>? bucket = chain; bucket is not null; bucket = bucket.Next)
        {
            if (bucket.Count == 0 || (bucket.Filters & unwanted) != 0)
                continue;
            if (bucket.StartRound(_round))
                hits.Add(bucket);
            bucket.Matched.Add(place);
            _matches++;
        }
    }
}
