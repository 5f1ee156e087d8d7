using System.Runtime.InteropServices;

namespace EtcdNet.StateMachine.Slabs;

/// <summary>
/// Splits, merges and evens out pages with one operation, which rewrites a page and up to two neighbors as the
/// number of pages that their entries need. A full page shares with a neighbor before it splits, so that pages are
/// about 80% full in any order of insertion. Three pages become two when removals have left them 60% full.
/// </summary>
internal sealed partial class PageTree
{
    private const int UnderfullBytes = Page.Bytes / 3;
    private const int ThinBytes = Page.Bytes * 3 / 5;
    private const int NeighborBytesMax = Page.Bytes * 13 / 16;

    // A single rewritten page must have some free space, or the next change would rewrite it again.
    private const int RewrittenBytesMax = Page.Bytes * 15 / 16;

    // The entries that still have to be inserted at the path's slot, and the entries of the pages being rewritten.
    private readonly EntryList _pending;
    private readonly EntryList _moving;

    /// <summary>
    /// Whether an entry that cannot be appended to a nearly full last leaf starts a new one. This moves no entries, and
    /// leaves the pages fuller than usual, so the next insertion into each of them causes a rewrite.
    /// </summary>
    public bool PacksAppends { get; set; }

    // Works upward from the leaf of a writable path, which is underfull or has no room for the pending entry.
    private void Rebalance(bool appendsLeaf)
    {
        int level = _leafLevel, inserted = 0;
        _leafLevel = -1;
        do
        {
            if (level == 0)
                AddRoot();
            else
                level--;
            Page parent = _pool[_pages[level]];
            if (appendsLeaf && _pool[_pages[level + 1]].IsLeaf)
                AppendLeaf(level);
            else
                RewriteChildren(level, inserted);
            for (inserted = 0; inserted < _pending.Count; inserted++, _slots[level]++)
            {
                if (!TryInsert(parent, _slots[level], _pending, inserted))
                    break;
            }
        }
        while (inserted < _pending.Count || IsUnderfull(level));
        _pending.Clear();
        while (_pool[_root.Page] is { IsLeaf: false, Count: 1 } root)
        {
            int child = root.Child(0).Page;
            _pool.Retire(_root.Page);
            _root.Page = child;
        }
    }

    private void AddRoot()
    {
        (_pages[1], _slots[1]) = (_pages[0], _slots[0]);
        (_pages[0], _slots[0]) = (_pool.AddPage(), 0);
        Page root = _pool[_pages[0]];
        root.Initialize(isLeaf: false, []);
        Invariant.Check(root.TryInsert(0, [], Page.ShortKey, BytesOf(in _root)));
        _root.Page = _pages[0];
    }

    // Writes the pending entry to a new leaf, which becomes the pending entry after the path's leaf.
    private void AppendLeaf(int level)
    {
        Page parent = _pool[_pages[level]], full = _pool[_pages[level + 1]];
        // The totals on the path already include the entry.
        Subtree totals = parent.Child(_slots[level]);
        totals.Count(_pending.Value(0), -1);
        parent.SetChild(_slots[level]++, totals);
        _moving.Clear();
        _moving.Add(full, full.Count - 1, full.Count);
        _moving.Add([], _pending.Key(0), _pending.LongKeyNumber(0), _pending.Value(0));
        _pending.Clear();
        AddSeparator(1, isLeaf: true, WritePage(1, 2, isLeaf: true, totals.LastChange));
    }

    // Rewrites the path's child of an inner page together with the remaining pending entries. The old children are
    // removed from the inner page, and the new ones become the pending entries.
    private void RewriteChildren(int level, int firstPending)
    {
        Page parent = _pool[_pages[level]];
        int own = _slots[level];
        int other = EmptierNeighbor(parent, own, firstPending < _pending.Count ? NeighborBytesMax : Page.Bytes);
        (int first, int last) = firstPending == _pending.Count && AreThin(parent, own)
            ? (own - 1, own + 1)
            : (Math.Min(own, other), Math.Max(own, other));
        bool isLeaf = _pool[_pages[level + 1]].IsLeaf;
        long lastChange = 0;
        _moving.Clear();
        for (int slot = first; slot <= last; slot++)
        {
            Subtree child = parent.Child(slot);
            Page page = _pool[child.Page];
            int before = slot == own ? _slots[level + 1] : 0;
            _moving.Add(page, 0, before);
            for (int i = firstPending; slot == own && i < _pending.Count; i++)
                _moving.Add([], _pending.Key(i), _pending.LongKeyNumber(i), _pending.Value(i));
            _moving.Add(page, before, page.Count);
            lastChange = Math.Max(lastChange, child.LastChange);
            _pool.Retire(child.Page);
        }
        _pending.Clear();
        for (int from = 0, to; from < _moving.Count || _pending.Count == 0; from = to)
        {
            to = _moving.Count;
            for (int most = from == 0 ? RewrittenBytesMax : Page.Bytes; _moving.PageBytesOf(from, to) > most;)
                (to, most) = (_moving.MiddleOf(from, to), Page.Bytes);
            Subtree written = WritePage(from, to, isLeaf, lastChange);
            if (from == 0)
                _pending.Add(parent.Prefix, parent.Suffix(first), parent.LongKeyNumber(first), BytesOf(in written));
            else
                AddSeparator(from, isLeaf, written);
        }
        for (int slot = last; slot > first; slot--)
            RemoveWithKey(parent, slot);
        parent.RemoveAt(first);
        _slots[level] = first;
    }

    private bool IsUnderfull(int level) => level > 0 && _pool[_pages[level]].UsedBytes is < ThinBytes and var used
        && (used < UnderfullBytes || AreThin(_pool[_pages[level - 1]], _slots[level - 1]));

    private bool AreThin(Page parent, int middle) => 3 * ThinBytes
        > ChildBytes(parent, middle - 1) + ChildBytes(parent, middle) + ChildBytes(parent, middle + 1);

    // A missing child counts as too full for any purpose.
    private int ChildBytes(Page parent, int slot) =>
        slot >= 0 && slot < parent.Count ? _pool[parent.Child(slot).Page].UsedBytes : 2 * Page.Bytes;

    // Returns the slot itself if both neighbors are missing or too full.
    private int EmptierNeighbor(Page parent, int slot, int bytesMax)
    {
        (int left, int right) = (ChildBytes(parent, slot - 1), ChildBytes(parent, slot + 1));
        return Math.Min(left, right) > bytesMax ? slot : left <= right ? slot - 1 : slot + 1;
    }

    private Subtree WritePage(int from, int to, bool isLeaf, long lastChange)
    {
        var subtree = new Subtree { Page = _pool.AddPage(), LastChange = isLeaf ? lastChange : 0 };
        Page page = _pool[subtree.Page];
        page.Initialize(isLeaf, _moving, from, to);
        for (int i = from; i < to; i++)
        {
            if (isLeaf)
                subtree.Count(_moving.Value(i), +1);
            else
                subtree.Add(page.Child(i - from));
        }
        return subtree;
    }

    // An inner page's first key is also its key in the parent. Leaves are separated by the shortest possible key.
    private void AddSeparator(int index, bool isLeaf, in Subtree child)
    {
        ReadOnlySpan<byte> key = _moving.Key(index);
        if (isLeaf)
            key = key[..(key.CommonPrefixLength(_moving.Key(index - 1)) + 1)];
        _pending.Add([], key, _pool.AddIfLong(key), BytesOf(in child));
    }

    private static bool TryInsert(Page page, int slot, EntryList entries, int index) =>
        page.TryInsert(slot, entries.Key(index), entries.LongKeyNumber(index), entries.Value(index));

    private static ReadOnlySpan<byte> BytesOf(ref readonly Subtree subtree) =>
        MemoryMarshal.AsBytes(new ReadOnlySpan<Subtree>(in subtree));
}
