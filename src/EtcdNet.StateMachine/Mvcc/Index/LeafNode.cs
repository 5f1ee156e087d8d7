namespace EtcdNet.StateMachine.Mvcc.Index;

/// <summary>Keys in byte order, dead ones included until compaction removes them.</summary>
internal sealed class LeafNode : IndexNode
{
    // A byte of each key's hash, so that a search for one key rarely looks at another.
    private Slots<byte> _fingerprints;
    private Slots<KeyHistory> _items;

    public ReadOnlySpan<KeyHistory> Items => _items[..Count];

    public static byte FingerprintOf(ReadOnlySpan<byte> key) => (byte)Crc32C.Compute(key);

    /// <summary>The history of a key; null when it is not here.</summary>
    public KeyHistory? Find(ReadOnlySpan<byte> key, byte fingerprint)
    {
        for (int slot = 0, skipped; (skipped = _fingerprints[slot..Count].IndexOf(fingerprint)) >= 0; slot++)
        {
            slot += skipped;
            if (key.SequenceEqual(_items[slot].Key))
                return _items[slot];
        }
        return null;
    }

    /// <summary>First slot whose key is not below.</summary>
    public int LowerBound(ReadOnlySpan<byte> key, out bool equal)
    {
        int low = 0;
        int high = Count;
        while (low < high)
        {
            int middle = (low + high) >> 1;
            int order = _items[middle].Key.AsSpan().SequenceCompareTo(key);
            if (order == 0)
            {
                equal = true;
                return middle;
            }
            if (order < 0)
                low = middle + 1;
            else
                high = middle;
        }
        equal = false;
        return low;
    }

    public void InsertAt(int slot, KeyHistory item)
    {
        Insert(_items, slot, item);
        Insert(_fingerprints, slot, FingerprintOf(item.Key));
        Count++;
    }

    public void RemoveAt(int slot)
    {
        Remove<KeyHistory>(_items, slot);
        Remove<byte>(_fingerprints, slot);
        Count--;
    }

    /// <summary>Appends the keys of another leaf from a slot on.</summary>
    public void Append(LeafNode other, int from)
    {
        other.Items[from..].CopyTo(_items[Count..]);
        other._fingerprints[from..other.Count].CopyTo(_fingerprints[Count..]);
        Count += other.Count - from;
    }

    /// <summary>Keeps only the first keys.</summary>
    public void Truncate(int count)
    {
        _items[count..Count].Clear();
        Count = count;
    }
}
