using System.Buffers.Binary;
using System.Runtime.Intrinsics;

namespace EtcdNet.StateMachine.Mvcc.Index;

/// <summary>
/// Children in byte order. Child i holds keys in [Lower[i], Lower[i + 1]); Lower[0] is not looked at.
/// </summary>
internal sealed class InnerNode : IndexNode
{
    public Slots<IndexNode> Children;

    // What all lower bounds begin with, and the next four bytes of each as a number: most searches need no more of them.
    // A prefix that does not fit into the node is read from a bound.
    private int _prefixLength;
    private Slots<byte> _shortPrefix;
    private Slots<uint> _heads;

    // Shared with copies, most of which only get another child: replaced, never changed.
    private byte[][] _lower = [];

    public ReadOnlySpan<byte[]> Lower => _lower;

    /// <summary>The child that a key belongs to.</summary>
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

    /// <summary>Keeps only the first children.</summary>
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
        // The first slot and those that are not in use are below no key.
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

    // All at once: a binary search would wait for their lines of memory one after the other.
    private int CountHeadsBelow(uint head)
    {
        Vector128<uint> counts = Vector128<uint>.Zero;
        for (int slot = 0; slot < Capacity; slot += Vector128<uint>.Count)
            counts -= Vector128.LessThan(Vector128.Create<uint>(_heads[slot..]), Vector128.Create(head));
        return (int)Vector128.Sum(counts);
    }
}
