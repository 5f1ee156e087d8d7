using EtcdNet.Memory;
using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.StateMachine.V2;

/// <summary>The open watches of a store, by path. The store's lock protects it.</summary>
internal sealed class WatchRegistry
{
    private readonly Dictionary<string, HashSet<V2Watch>> _byPath = [];

    // As in etcd, a stream that starts with an event from the history stays open but receives nothing else.
    private readonly HashSet<V2Watch> _replayed = [];

    /// <summary>The number of watches that wait for an event.</summary>
    public int Count { get; private set; }

    /// <summary>The number of open watches, including streams that were served from the history.</summary>
    public int OpenCount => Count + _replayed.Count;

    public void Add(V2Watch watch)
    {
        if (!_byPath.TryGetValue(watch.Path, out HashSet<V2Watch>? watches))
            _byPath[watch.Path] = watches = [];
        watches.Add(watch);
        Count++;
    }

    /// <summary>
    /// Delivers a past event to a new watch. A streaming watch then stays open but, as in etcd, receives nothing else.
    /// Any other watch is completed.
    /// </summary>
    public void Replay(V2Watch watch, V2Event change)
    {
        if (watch.Deliver(change))
            _replayed.Add(watch);
        else
            watch.Complete();
    }

    /// <summary>Completes a watch and unregisters it if it is registered.</summary>
    public void Close(V2Watch watch) => Remove(watch)?.ShrinkIfSparse();

    public void CloseAll()
    {
        foreach (V2Watch watch in _byPath.Values.SelectMany(static watches => watches).Concat(_replayed).ToList())
            Close(watch);
    }

    /// <summary>Notifies the watches of the changed path and the recursive watches of its ancestors.</summary>
    public void Notify(V2Event change)
    {
        if (Count == 0)
            return;
        string key = change.Node.Key;
        // A name that starts with an underscore hides its subtree from the watches above it.
        int hiddenAt = key.LastIndexOf("/_", StringComparison.Ordinal);
        for (int end = 0; end < key.Length; end = StorePath.SegmentEnd(key, end + 1))
        {
            if (end > hiddenAt)
                Deliver(key.AsSpan(0, Math.Max(end, 1)), change, onlyRecursive: true);
        }
        Deliver(key, change, onlyRecursive: false);
    }

    /// <summary>Notifies the watches of every node that a deletion or an expiry removed.</summary>
    public void NotifyRemoved(V2Event change, List<StoreNode> removed)
    {
        for (int i = 0; i < removed.Count && Count > 0; i++)
            Deliver(removed[i].Path, change, onlyRecursive: false);
    }

    private void Deliver(ReadOnlySpan<char> path, V2Event change, bool onlyRecursive)
    {
        if (!_byPath.GetAlternateLookup<ReadOnlySpan<char>>().TryGetValue(path, out HashSet<V2Watch>? watches))
            return;
        // A HashSet allows the removal of elements during an enumeration.
        foreach (V2Watch watch in watches)
        {
            bool matches = (watch.IsRecursive || !onlyRecursive) && change.Node.ModifiedIndex >= watch.SinceIndex;
            if (matches && !watch.Deliver(change))
                Remove(watch);
        }
        watches.ShrinkIfSparse();
    }

    // Returns the set from which the watch was removed, if any.
    private HashSet<V2Watch>? Remove(V2Watch watch)
    {
        watch.Complete();
        if (_replayed.Remove(watch) || !_byPath.TryGetValue(watch.Path, out var watches) || !watches.Remove(watch))
            return null;
        Count--;
        if (watches.Count == 0)
            _byPath.Remove(watch.Path);
        return watches;
    }
}
