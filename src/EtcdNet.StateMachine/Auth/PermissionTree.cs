namespace EtcdNet.StateMachine.Auth;

/// <summary>
/// Authorizes empty ranges, whose end is at or before their start. etcd's decision for such a range depends on the
/// shape of its red-black interval tree, and all members of a cluster must allow the same writes. This class therefore
/// builds the same tree ("Introduction to Algorithms", chapter 13), inserting in the order of roles and permissions.
/// </summary>
internal sealed class PermissionTree
{
    private const int Left = 0;
    private const int Right = 1;

    private Node? _root;

    /// <summary>Builds the tree from permissions in etcd's insertion order.</summary>
    public PermissionTree(IEnumerable<PermissionEntry> entries)
    {
        foreach (PermissionEntry entry in entries)
            Insert(new Node(entry.Key, entry.End));
        SetGreatestEnds(_root);
    }

    /// <summary>Returns true if etcd would allow the range, whose end must be at or before its key.</summary>
    public bool Allows(ReadOnlySpan<byte> key, ReadOnlySpan<byte> rangeEnd) => Allows(_root, key, rangeEnd);

    private static bool Allows(Node? node, ReadOnlySpan<byte> key, ReadOnlySpan<byte> rangeEnd)
    {
        if (node is null)
            return false;
        if (key.SequenceCompareTo(node.Begin) < 0)
            return Allows(node.Children[Left], key, rangeEnd);
        if (IsAfter(node.End, key))
            return true;
        // A subtree may contain the key, but etcd descends only if the range ends after this node's start.
        return node.Begin.SequenceCompareTo(rangeEnd) < 0 && IsAfter(node.GreatestEnd, key)
            && (Allows(node.Children[Left], key, rangeEnd) || Allows(node.Children[Right], key, rangeEnd));
    }

    private static bool IsAfter(byte[]? end, ReadOnlySpan<byte> key) => end is null || key.SequenceCompareTo(end) < 0;

    private void Insert(Node node)
    {
        int side = Left;
        for (Node? at = _root; at is not null; at = at.Children[side])
        {
            node.Parent = at;
            side = node.Begin.SequenceCompareTo(at.Begin) < 0 ? Left : Right;
        }
        if (node.Parent is { } parent)
            parent.Children[side] = node;
        else
            _root = node;
        Rebalance(node);
    }

    private void Rebalance(Node node)
    {
        while (node.Parent is { IsRed: true, Parent: { } grandparent } parent)
        {
            int side = parent.Side;
            if (grandparent.Children[1 - side] is { IsRed: true } uncle)
            {
                parent.IsRed = uncle.IsRed = false;
                grandparent.IsRed = true;
                node = grandparent;
                continue;
            }
            if (node.Side != side)
            {
                Rotate(parent, side);
                parent = node;
            }
            parent.IsRed = false;
            grandparent.IsRed = true;
            Rotate(grandparent, 1 - side);
            break;
        }
        _root!.IsRed = false;
    }

    /// <summary>Rotates a node down to the given side. Its child on the other side replaces it.</summary>
    private void Rotate(Node node, int side)
    {
        Node child = node.Children[1 - side]!;
        if (node.Parent is { } parent)
            parent.Children[node.Side] = child;
        else
            _root = child;
        child.Parent = node.Parent;
        node.Children[1 - side] = child.Children[side];
        if (child.Children[side] is { } moved)
            moved.Parent = node;
        child.Children[side] = node;
        node.Parent = child;
    }

    private static void SetGreatestEnds(Node? node)
    {
        if (node is null)
            return;
        foreach (Node? child in node.Children)
        {
            SetGreatestEnds(child);
            if (child is not null && node.GreatestEnd is { } end && IsAfter(child.GreatestEnd, end))
                node.GreatestEnd = child.GreatestEnd;
        }
    }

    private sealed class Node(byte[] begin, byte[]? end)
    {
        public byte[] Begin => begin;

        public byte[]? End { get; } = end;

        /// <summary>The largest interval end in this node's subtree.</summary>
        public byte[]? GreatestEnd { get; set; } = end;

        public bool IsRed { get; set; } = true;

        public Node? Parent { get; set; }

        public Node?[] Children { get; } = new Node?[2];

        /// <summary>Whether this node is the left or the right child of its parent.</summary>
        public int Side => Parent!.Children[Left] == this ? Left : Right;
    }
}
