using System.Runtime.CompilerServices;

namespace EtcdNet.StateMachine.Slabs;

/// <summary>A position in a tree. The epoch must stay entered and unmodified while the cursor is in use.</summary>
internal ref struct TreeCursor
{
    /// <summary>Enough for billions of entries, even if all keys are long and all pages are underfull.</summary>
    public const int LevelsMax = 16;

    /// <summary>The current leaf.</summary>
    public Page Leaf;

    /// <summary>The slot in <see cref="Leaf"/>. It may be the one after the last entry.</summary>
    public int Slot;

    private Epoch _epoch;
    private Levels _pages;
    private Levels _slots;
    private int _innerLevels;

    /// <summary>If positive, the cursor may skip subtrees in which no key is live at this revision.</summary>
    public long LiveAt { get; set; }

    /// <summary>Whether the cursor may skip subtrees without prunable keys.</summary>
    public bool WantsPrunable { get; set; }

    /// <summary>Returns the leaf that covers a key.</summary>
    public static Page LeafOf(Epoch epoch, int root, scoped ReadOnlySpan<byte> key)
    {
        Page page = epoch[root];
        while (!page.IsLeaf)
            page = epoch[page.Child(page.ChildOf(key)).Page];
        return page;
    }

    /// <summary>Moves to the position of a key, and returns whether the key exists.</summary>
    public bool Seek(Epoch epoch, int root, scoped ReadOnlySpan<byte> key)
    {
        (_epoch, _innerLevels) = (epoch, 0);
        for (int number = root; !(Leaf = epoch[number]).IsLeaf; _innerLevels++)
        {
            (_pages[_innerLevels], _slots[_innerLevels]) = (number, Leaf.ChildOf(key));
            number = Leaf.Child(_slots[_innerLevels]).Page;
        }
        Slot = Leaf.LowerBound(key, out bool isEqual);
        return isEqual;
    }

    /// <summary>Moves to the first entry at or after the position. Returns false at the end of the tree.</summary>
    public bool MoveToEntry()
    {
        for (; Slot >= Leaf.Count; Slot = 0)
        {
            if (!MoveToLeaf(+1))
                return false;
        }
        return true;
    }

    /// <summary>Moves to the last entry before the position. Returns false at the start of the tree.</summary>
    public bool MovePrevious()
    {
        for (; Slot == 0; Slot = Leaf.Count)
        {
            if (!MoveToLeaf(-1))
                return false;
        }
        Slot--;
        return true;
    }

    private bool MoveToLeaf(int direction)
    {
        for (int level = _innerLevels - 1; level >= 0;)
        {
            Page inner = _epoch[_pages[level]];
            int slot = _slots[level] += direction;
            if (slot < 0 || slot >= inner.Count)
            {
                level--;
                continue;
            }
            Subtree child = inner.Child(slot);
            if ((WantsPrunable && child.Prunable == 0) || (LiveAt > 0 && child.Live == 0 && child.LastChange <= LiveAt))
                continue;
            Page page = _epoch[child.Page];
            if (++level == _innerLevels)
            {
                Leaf = page;
                return true;
            }
            (_pages[level], _slots[level]) = (child.Page, direction > 0 ? -1 : page.Count);
        }
        return false;
    }

    [InlineArray(LevelsMax)]
    private struct Levels
    {
        private int _first;
    }
}
