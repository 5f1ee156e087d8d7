namespace EtcdNet.StateMachine.Slabs;

/// <summary>
/// The writer of a copy-on-write B+tree that maps keys to values of up to 255 bytes. It modifies only pages of the
/// pool's current epoch, so any thread may read an earlier <see cref="Root"/> with a <see cref="TreeCursor"/>.
/// After a change has thrown an exception, the tree must be neither changed nor published.
/// </summary>
internal sealed partial class PageTree
{
    private readonly PagePool _pool;
    private Subtree _root;

    // The path of the last search, from the root to a leaf. _leafLevel is −1 if the path is no longer valid.
    private readonly int[] _pages = new int[TreeCursor.LevelsMax];
    private readonly int[] _slots = new int[TreeCursor.LevelsMax];
    private int _leafLevel = -1;
    private bool _isLastLeaf;
    private byte[] _evacuateFrom = [];

    /// <summary>Creates an empty tree.</summary>
    public PageTree(PagePool pool)
        : this(pool, new Subtree { Page = pool.AddPage() }) => pool[_root.Page].Initialize(isLeaf: true, []);

    /// <summary>Takes over existing pages.</summary>
    public PageTree(PagePool pool, Subtree root) =>
        (_pool, _root, _pending, _moving) = (pool, root, new EntryList(pool), new EntryList(pool));

    public Subtree Root => _root;

    /// <summary>Gets the value of a key. It is valid until the next change.</summary>
    public bool TryGet(scoped ReadOnlySpan<byte> key, out ReadOnlySpan<byte> value)
    {
        bool found = Seek(key);
        value = found ? _pool[_pages[_leafLevel]].Value(_slots[_leafLevel]) : default;
        return found;
    }

    /// <summary>Inserts or replaces an entry. Neither span may point into a page.</summary>
    /// <param name="key">The key.</param>
    /// <param name="value">The value.</param>
    /// <param name="lastChange">The lowest <see cref="Subtree.LastChange"/> for the subtrees with the key.</param>
    /// <returns>True if the key is new.</returns>
    public bool Set(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long lastChange = 0)
    {
        bool found = Seek(key, mayCopyLeaf: true);
        ReadOnlySpan<byte> old = found ? _pool[_pages[_leafLevel]].Value(_slots[_leafLevel]) : default;
        var change = new Subtree { LastChange = lastChange };
        change.Count(old, -1);
        change.Count(value, +1);
        Page leaf = ModifyPath(change);
        int slot = _slots[_leafLevel];
        if (found && old.Length == value.Length)
        {
            value.CopyTo(leaf.Value(slot));
            return false;
        }
        int longKey = found ? leaf.LongKeyNumber(slot) : _pool.AddIfLong(key);
        if (found)
            leaf.RemoveAt(slot);
        if (!leaf.TryInsert(slot, key, longKey, value))
        {
            _pending.Add([], key, longKey, value);
            Rebalance(appendsLeaf: PacksAppends && _isLastLeaf && slot == leaf.Count
                && leaf.UsedBytes > NeighborBytesMax);
        }
        return !found;
    }

    /// <summary>Removes an entry. Returns false if it does not exist.</summary>
    public bool Remove(ReadOnlySpan<byte> key)
    {
        if (!TryGet(key, out ReadOnlySpan<byte> old))
            return false;
        var change = default(Subtree);
        change.Count(old, -1);
        Page leaf = ModifyPath(change);
        RemoveWithKey(leaf, _slots[_leafLevel]);
        if (IsUnderfull(_leafLevel))
            Rebalance(appendsLeaf: false);
        return true;
    }

    /// <summary>
    /// Moves the pages on the path to the next leaf out of the last slabs, if these should return to the heap. After
    /// the last leaf, it starts over.
    /// </summary>
    public void EvacuateNext()
    {
        byte[] from = _evacuateFrom;
        _evacuateFrom = [];
        if (!_pool.Slabs.IsSparse)
            return;
        Seek(from);
        int limit = _pool.Slabs.PageLimit;
        for (int level = _leafLevel; level >= 0; level--)
        {
            if (_pages[level] >= limit)
                ModifyPath(default, limit);
        }
        for (int level = _leafLevel - 1; level >= 0; level--)
        {
            Page inner = _pool[_pages[level]];
            if (_slots[level] + 1 == inner.Count)
                continue;
            _evacuateFrom = inner.KeyToArray(_slots[level] + 1);
            return;
        }
    }

    // After a search that may copy the leaf, the caller must call ModifyPath, which links the copy to its parent.
    private bool Seek(ReadOnlySpan<byte> key, bool mayCopyLeaf = false)
    {
        bool found;
        Page page;
        // Consecutive operations often concern the same key, the next one or the same leaf.
        if (_leafLevel >= 0)
        {
            page = _pool[_pages[_leafLevel]];
            int slot = _slots[_leafLevel] = page.LowerBoundNear(_slots[_leafLevel], key, out found);
            if (found || (slot > 0 && (slot < page.Count || _isLastLeaf)))
                return found;
        }
        int level = 0;
        _isLastLeaf = true;
        for (_pages[0] = _root.Page; !(page = _pool[_pages[level]]).IsLeaf; level++)
        {
            _slots[level] = page.ChildOf(key);
            _isLastLeaf &= _slots[level] == page.Count - 1;
            _pages[level + 1] = page.Child(_slots[level]).Page;
        }
        // A leaf is rarely in the CPU cache. Copying loads it sequentially, whereas a search waits for every probe.
        if (mayCopyLeaf)
            page = _pool[_pages[level] = Writable(_pages[level], int.MaxValue)];
        _slots[_leafLevel = level] = page.LowerBound(key, out found);
        return found;
    }

    // Makes the pages of the path writable, adds a change to their totals, and returns the leaf.
    private Page ModifyPath(in Subtree change, int pageLimit = int.MaxValue)
    {
        _root.Add(change);
        _root.Page = _pages[0] = Writable(_pages[0], pageLimit);
        for (int level = 0; level < _leafLevel; level++)
        {
            Page inner = _pool[_pages[level]];
            Subtree child = inner.Child(_slots[level]);
            child.Add(change);
            child.Page = _pages[level + 1] = Writable(_pages[level + 1], pageLimit);
            inner.SetChild(_slots[level], child);
        }
        return _pool[_pages[_leafLevel]];
    }

    private int Writable(int page, int pageLimit)
    {
        if (_pool[page].Birth == _pool.CurrentEpoch && page < pageLimit)
            return page;
        int copy = _pool.AddPage();
        _pool[copy].CopyFrom(_pool.Slabs[page]);
        _pool.Retire(page);
        return copy;
    }

    private void RemoveWithKey(Page page, int slot)
    {
        if (page.LongKeyNumber(slot) is not Page.ShortKey and var longKey)
            _pool.Retire(longKey);
        page.RemoveAt(slot);
    }
}
