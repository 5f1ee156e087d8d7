using System.Runtime.CompilerServices;

namespace EtcdNet.StateMachine.Mvcc.Index;

/// <summary>
/// A node of the copy-on-write tree. A batch is all changes between two calls of KeyIndex.Seal. Nodes created in the
/// current batch are modified in place. Older nodes are shared with readers and are immutable.
/// </summary>
internal abstract class IndexNode
{
    /// <summary>The maximum number of slots in a node.</summary>
    public const int Capacity = 64;

    /// <summary>
    /// The number of the batch (the changes between two KeyIndex.Seal calls) that created this node. The node may be
    /// modified only during that batch.
    /// </summary>
    public long Batch;

    /// <summary>
    /// The newest revision at which a key in this subtree was created or deleted. <see cref="Live"/> is exact for this
    /// and later revisions.
    /// </summary>
    public long LastChange;

    /// <summary>The number of slots in use.</summary>
    public int Count;

    /// <summary>The number of live keys in this subtree.</summary>
    public int Live;

    /// <summary>Returns a copy that may be modified in place until KeyIndex.Seal ends the given batch.</summary>
    public IndexNode Copy(long batch)
    {
        var copy = (IndexNode)MemberwiseClone();
        copy.Batch = batch;
        return copy;
    }

    /// <summary>Inserts an item at a slot and shifts the following items up.</summary>
    protected void Insert<T>(Span<T> slots, int slot, T item)
    {
        slots[slot..Count].CopyTo(slots[(slot + 1)..]);
        slots[slot] = item;
    }

    /// <summary>Removes the item at a slot and shifts the following items down.</summary>
    protected void Remove<T>(Span<T> slots, int slot)
    {
        slots[(slot + 1)..Count].CopyTo(slots[slot..]);
        slots[Count - 1] = default!;
    }

    /// <summary>
    /// An array stored inline in the node. In a large tree, a separately allocated array would add a cache miss for
    /// each node that a search visits.
    /// </summary>
    [InlineArray(Capacity)]
    internal struct Slots<T>
    {
        private T _first;
    }
}
