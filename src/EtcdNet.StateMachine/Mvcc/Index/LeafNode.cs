namespace EtcdNet.StateMachine.Mvcc.Index;

/// <summary>
/// A leaf of the index tree. It holds keys in byte order, including deleted keys until they are compacted.
/// </summary>
internal sealed class LeafNode : IndexNode
{
    // One byte of each key's hash, so that a lookup rarely has to compare other keys.
    private Slots<byte> _fingerprints;
    private Slots<KeyHistory> _items;

    public ReadOnlySpan<KeyHistory> Items => _items[..Count];

    public static byte FingerprintOf(ReadOnlySpan<byte> key) => (byte)Crc32C.Compute(key);

    /// <summary>Returns the history of a key, or null if this leaf does not contain it.</summary>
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

    /// <summary>Returns the first slot whose key is greater than or equal to the given key.</summary>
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

    /// <summary>Appends the keys of another leaf, starting at the given slot.</summary>
    public void Append(LeafNode other, int from)
    {
        other.Items[from..].CopyTo(_items[Count..]);
        other._fingerprints[from..other.Count].CopyTo(_fingerprints[Count..]);
        Count += other.Count - from;
    }

    /// <summary>Removes all but the first <c>count</c> keys.</summary>
    public void Truncate(int count)
    {
        _items[count..Count].Clear();
        Count = count;
    }
}
