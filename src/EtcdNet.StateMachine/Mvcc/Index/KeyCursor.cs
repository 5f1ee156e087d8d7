using EtcdNet.StateMachine.Slabs;

namespace EtcdNet.StateMachine.Mvcc.Index;

/// <summary>
/// Iterates over the keys of a range in byte order, including deleted ones. Use it with <c>foreach</c>. Between leaves
/// it moves on to the newest epoch, so that a long scan does not retain the pages that the writer replaces.
/// </summary>
internal ref struct KeyCursor(IndexReader reader, KeyRange range, long liveAt)
{
    private TreeCursor _position;
    private IndexEpoch? _epoch;
    private int _endSlot;

    public readonly KeyHistory Current => new(_epoch!, _position.Leaf, _position.Slot);

    public readonly KeyCursor GetEnumerator() => this;

    public bool MoveNext() => ++_position.Slot < _endSlot || MoveToLeaf();

    /// <summary>
    /// Gets the versions at a revision of the current key and of the next keys in its leaf, and returns their number.
    /// A key that does not exist at the revision gets a tombstone.
    /// </summary>
    public readonly int GetVersions(long revision, scoped Span<KeyVersion> versions, KeptVersions? kept)
    {
        int count = range.IsSingle ? 1 : Math.Min(versions.Length, _endSlot - _position.Slot);
        GroupSearch.Find(_epoch!, _position.Leaf, _position.Slot, revision, versions[..count], kept);
        return count;
    }

    public void Dispose()
    {
        _epoch?.Dispose();
        _epoch = null;
    }

    private bool MoveToLeaf()
    {
        if (_epoch is null)
        {
            bool found = Seek(range.Start.Span);
            if (range.IsSingle)
                return found;
        }
        else if (range.IsSingle || _endSlot < _position.Leaf.Count)
        {
            return false;
        }
        else if (reader.IsOutdated(_epoch) && Seek(_position.Leaf.KeyToArray(_endSlot - 1)))
        {
            _position.Slot++;
        }
        if (!_position.MoveToEntry())
            return false;
        _endSlot = range.IsOpen ? _position.Leaf.Count : _position.Leaf.LowerBound(range.End.Span, out _);
        return _position.Slot < _endSlot;
    }

    private bool Seek(scoped ReadOnlySpan<byte> key)
    {
        Dispose();
        _epoch = reader.Enter();
        _position.LiveAt = liveAt;
        return _position.Seek(_epoch, _epoch.Keys.Page, key);
    }
}
