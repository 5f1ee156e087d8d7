using System.Buffers.Binary;
using System.Runtime.Intrinsics;

namespace EtcdNet.StateMachine.Mvcc.Index;

/// <summary>
/// An inner node of the index tree. Child i holds the keys in [Lower[i], Lower[i + 1]); Lower[0] is ignored.
/// </summary>
internal sealed class InnerNode : IndexNode
{
    public Slots<IndexNode> Children;

    // The common prefix of all lower bounds, and the next four bytes of each bound as an integer (its "head"). Most
    // searches need nothing else. A prefix that is too long for the node is read from one of the bounds.
    private int _prefixLength;
    private Slots<byte> _shortPrefix;
    private Slots<uint> _heads;

    // The lower bounds. Shared with copies of this node, which usually change only a child. Replace the array; never
    // modify it.
    private byte[][] _lower = [];

    public ReadOnlySpan<byte[]> Lower => _lower;

    /// <summary>Returns the index of the child that covers a key.</summary>
    public int ChildOf(ReadOnlySpan<byte> key)
    {
        ReadOnlySpan<byte> prefix = _prefixLength <= Capacity ? _shortPrefix[.._prefixLength] : _lower[1].AsSpan(0, _prefixLength);
        if (!key.StartsWith(prefix))
            return key.SequenceCompareTo(prefix) < 0 ? 0 : Count - 1;
        uint head = HeadOf(key);
        int low = 1 + CountHeadsBelow(head);
        int high = low;
        while (high < Count && _heads[high] == head)
            high++;
        while (low < high)
        {
            int middle = (low + high) >> 1;
            if (_lower[middle].AsSpan().SequenceCompareTo(key) <= 0)
                low = middle + 1;
            else
                high = middle;
        }
        return low - 1;
    }

    public void InsertAt(int slot, IndexNode child, byte[] lower)
    {
        Insert(Children, slot, child);
        SetLower([.. Lower[..slot], lower, .. Lower[slot..]]);
    }

    public void RemoveAt(int slot)
    {
        Remove<IndexNode>(Children, slot);
        SetLower([.. Lower[..slot], .. Lower[(slot + 1)..]]);
    }

    /// <summary>Appends children, each with its lower bound.</summary>
    public void Append(ReadOnlySpan<IndexNode> children, ReadOnlySpan<byte[]> lower)
    {
        Invariant.Check(children.Length == lower.Length);
        children.CopyTo(Children[Count..]);
        SetLower([.. _lower, .. lower]);
    }

    /// <summary>Removes all but the first <c>count</c> children.</summary>
    public void Truncate(int count)
    {
        Children[count..Count].Clear();
        SetLower(_lower[..count]);
    }

    private void SetLower(byte[][] lower)
    {
        (_lower, Count) = (lower, lower.Length);
        _prefixLength = Count < 2 ? 0 : lower[1].AsSpan().CommonPrefixLength(lower[^1]);
        if (_prefixLength is > 0 and <= Capacity)
            lower[1].AsSpan(0, _prefixLength).CopyTo(_shortPrefix);
        // The first slot and unused slots get the maximum value, so that CountHeadsBelow never counts them.
        for (int slot = 0; slot < Capacity; slot++)
            _heads[slot] = slot > 0 && slot < Count ? HeadOf(lower[slot]) : uint.MaxValue;
    }

    private uint HeadOf(ReadOnlySpan<byte> key)
    {
        ReadOnlySpan<byte> rest = key[_prefixLength..];
        if (BinaryPrimitives.TryReadUInt32BigEndian(rest, out uint head))
            return head;
        for (int i = 0; i < rest.Length; i++)
            head |= (uint)rest[i] << (24 - (8 * i));
        return head;
    }

    // Compare the heads (four bytes of each lower bound) all at once with SIMD. A binary search would incur its cache
    // misses one after another.
    private int CountHeadsBelow(uint head)
    {
        Vector128<uint> counts = Vector128<uint>.Zero;
        for (int slot = 0; slot < Capacity; slot += Vector128<uint>.Count)
            counts -= Vector128.LessThan(Vector128.Create<uint>(_heads[slot..]), Vector128.Create(head));
        return (int)Vector128.Sum(counts);
    }
}
