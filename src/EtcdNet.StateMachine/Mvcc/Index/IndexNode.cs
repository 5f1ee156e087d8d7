using System.Runtime.CompilerServices;

namespace EtcdNet.StateMachine.Mvcc.Index;

/// <summary>
/// A node of the copy-on-write tree. A node made in the batch in progress is changed in place; once published it is frozen.
/// </summary>
internal abstract class IndexNode
{
    /// <summary>Most slots of a node.</summary>
    public const int Capacity = 64;

    /// <summary>Batch that made the node.</summary>
    public long Batch;

    /// <summary>Newest revision at which a key below was created or deleted: at this revision and later <see cref="Live"/> is exact.</summary>
    public long LastChange;

    /// <summary>Slots in use.</summary>
    public int Count;

    /// <summary>Keys below that exist now.</summary>
    public int Live;

    /// <summary>A changeable copy for a batch.</summary>
    public IndexNode Copy(long batch)
    {
        var copy = (IndexNode)MemberwiseClone();
        copy.Batch = batch;
        return copy;
    }

    /// <summary>Puts an item into a slot, and moves those from there on up.</summary>
    protected void Insert<T>(Span<T> slots, int slot, T item)
    {
        slots[slot..Count].CopyTo(slots[(slot + 1)..]);
        slots[slot] = item;
    }

    /// <summary>Moves the items behind a slot down.</summary>
    protected void Remove<T>(Span<T> slots, int slot)
    {
        slots[(slot + 1)..Count].CopyTo(slots[slot..]);
        slots[Count - 1] = default!;
    }

    /// <summary>Inside the node: in a large tree a search waits for memory at each object that it meets.</summary>
    [InlineArray(Capacity)]
    internal struct Slots<T>
    {
        private T _first;
    }
}
