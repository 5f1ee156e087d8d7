using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.StateMachine.V2;

/// <summary>The most recent events, one for each index up to the index of the store.</summary>
/// <remarks>
/// A null entry stands for a write to the membership data under /0, which this store does not hold. It matches no
/// watch, but takes up a slot as it does in etcd.
/// </remarks>
internal sealed class EventHistory(ulong index)
{
    public const int Capacity = 1000;
    public const long BytesMax = 16 << 20;

    private readonly Queue<(V2Event? Change, long Size)> _entries = new();
    private long _bytes;

    /// <summary>The index of the latest write, which is the index of the store.</summary>
    public ulong LastIndex { get; private set; } = index;

    /// <summary>The lowest index from which a watch can start.</summary>
    public ulong FirstIndex => LastIndex + 1 - (ulong)_entries.Count;

    /// <summary>An upper bound of the size of the events in JSON.</summary>
    public long SizeInBytes => _bytes;

    public int Count => _entries.Count;

    public IEnumerable<V2Event?> Events => _entries.Select(static entry => entry.Change);

    /// <summary>
    /// Advances the store's index by one and records the event of that write (null for a membership write).
    /// </summary>
    public void Add(V2Event? change)
    {
        long size = JsonSize.Of(change);
        _entries.Enqueue((change, size));
        _bytes += size;
        LastIndex++;
        Trim(BytesMax);
    }

    /// <summary>Drops the oldest events until the rest fit in the capacity and the given size.</summary>
    public void Trim(long bytesMax)
    {
        while (_entries.Count > Capacity || _bytes > bytesMax)
            _bytes -= _entries.Dequeue().Size;
    }

    public void AddMembershipWrites(uint count)
    {
        uint recorded = Math.Min(count, (uint)Capacity);
        LastIndex += count - recorded;
        for (uint i = 0; i < recorded; i++)
            Add(null);
    }

    /// <summary>Returns the first event at or after an index that concerns a path.</summary>
    public V2Event? Find(string path, bool recursive, ulong sinceIndex)
    {
        if (sinceIndex > LastIndex)
            return null;
        foreach ((V2Event? change, _) in _entries)
        {
            if (change is { Refresh: false }
                && change.Node.ModifiedIndex >= sinceIndex
                && Concerns(change, path, recursive))
            {
                return change;
            }
        }
        return null;
    }

    // etcd matches past events to a watch differently from live ones: hidden keys (names starting with "_") match, and
    // a removed directory matches every watched path that starts with the same characters.
    private static bool Concerns(V2Event change, string path, bool recursive) =>
        change.Node.Key == path
        || (recursive && StorePath.IsBelow(change.Node.Key, path))
        || (change is { Action: "delete" or "expire", PrevNode.Dir: true }
            && path.StartsWith(change.PrevNode.Key, StringComparison.Ordinal));
}
