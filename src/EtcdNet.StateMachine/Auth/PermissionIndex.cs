using EtcdNet.StateMachine.Slabs;

namespace EtcdNet.StateMachine.Auth;

/// <summary>
/// An immutable interval tree of permissions. It is an AVL tree, and a change copies only one path of it.
/// </summary>
internal readonly struct PermissionIndex
{
    private readonly Comparison<PermissionEntry> _order;
    private readonly Node? _root;
    private readonly bool _countsAccesses;

    /// <summary>Creates an empty index. The order must compare start keys first, and tell all entries apart.</summary>
    public PermissionIndex(Comparison<PermissionEntry> order) =>
        (_order, _countsAccesses) = (order, PageAccesses.AreCounted);

    private PermissionIndex(PermissionIndex other, Node? root) =>
        (_order, _countsAccesses, _root) = (other._order, other._countsAccesses, root);

    public PermissionIndex Add(PermissionEntry entry) => new(this, Add(_root, entry));

    /// <summary>Removes an entry that is in the index.</summary>
    public PermissionIndex Remove(PermissionEntry entry) => new(this, Remove(_root!, entry));

    /// <summary>Lists the entries in order, from the first that is not before <paramref name="start"/>.</summary>
    public IEnumerable<PermissionEntry> Entries(PermissionEntry? start = null)
    {
        var path = new Stack<Node>();
        Node? node = _root;
        while (node is not null || path.Count > 0)
        {
            CountAccess();
            if (node is null)
            {
                Node next = path.Pop();
                yield return next.Entry;
                node = next.Right;
            }
            else if (start is not null && _order(node.Entry, start) < 0)
            {
                node = node.Right;
            }
            else
            {
                path.Push(node);
                node = node.Left;
            }
        }
    }

    /// <summary>Returns any permission that gives a user access to a key, or null.</summary>
    /// <param name="key">The key.</param>
    /// <param name="access">Read or Write.</param>
    /// <param name="user">Selects the entries that count.</param>
    /// <param name="skips">How many other entries for the key may be passed over; negative if that was too few.</param>
    public PermissionEntry? Find(
        ReadOnlySpan<byte> key, PermissionType access, in UserPermissions user, ref int skips) =>
        Find(_root, key, access, user, ref skips);

    private static int HeightOf(Node? node) => node?.Height ?? 0;

    /// <summary>Joins two trees whose heights differ by at most two.</summary>
    private static Node Balance(Node? left, PermissionEntry entry, Node? right)
    {
        if (left is not null && left.Height > HeightOf(right) + 1)
        {
            return left.Right is { } inner && inner.Height > HeightOf(left.Left)
                ? new(new(left.Left, left.Entry, inner.Left), inner.Entry, new(inner.Right, entry, right))
                : new(left.Left, left.Entry, new(left.Right, entry, right));
        }
        if (right is not null && right.Height > HeightOf(left) + 1)
        {
            return right.Left is { } inner && inner.Height > HeightOf(right.Right)
                ? new(new(left, entry, inner.Left), inner.Entry, new(inner.Right, right.Entry, right.Right))
                : new(new(left, entry, right.Left), right.Entry, right.Right);
        }
        return new(left, entry, right);
    }

    private PermissionEntry? Find(
        Node? node, ReadOnlySpan<byte> key, PermissionType access, in UserPermissions user, ref int skips)
    {
        while (node is not null && skips >= 0)
        {
            CountAccess();
            PermissionEntry entry = node.Entry;
            if (key.SequenceCompareTo(entry.Key) < 0)
            {
                node = node.Left;
                continue;
            }
            if (node.LastToEnd(access)?.EndsAfter(key) != true)
                return null;
            if (entry.Allows(access) && entry.EndsAfter(key))
            {
                if (user.Has(entry))
                    return entry;
                skips--;
            }
            if (Find(node.Left, key, access, user, ref skips) is { } found)
                return found;
            node = node.Right;
        }
        return null;
    }

    private Node Add(Node? node, PermissionEntry entry)
    {
        CountAccess();
        if (node is null)
            return new(null, entry, null);
        return _order(entry, node.Entry) < 0
            ? Balance(Add(node.Left, entry), node.Entry, node.Right)
            : Balance(node.Left, node.Entry, Add(node.Right, entry));
    }

    private Node? Remove(Node node, PermissionEntry entry)
    {
        CountAccess();
        int side = _order(entry, node.Entry);
        if (side < 0)
            return Balance(Remove(node.Left!, entry), node.Entry, node.Right);
        if (side > 0)
            return Balance(node.Left, node.Entry, Remove(node.Right!, entry));
        if (node.Right is not { } next)
            return node.Left;
        while (next.Left is not null)
            next = next.Left;
        return Balance(node.Left, next.Entry, Remove(node.Right, next.Entry));
    }

    private void CountAccess()
    {
        if (_countsAccesses)
            PageAccesses.Add();
    }

    private sealed class Node
    {
        private readonly PermissionEntry? _lastRead;
        private readonly PermissionEntry? _lastWrite;

        public Node(Node? left, PermissionEntry entry, Node? right)
        {
            (Left, Entry, Right) = (left, entry, right);
            Height = 1 + Math.Max(HeightOf(left), HeightOf(right));
            (_lastRead, _lastWrite) = (FindLastToEnd(PermissionType.Read), FindLastToEnd(PermissionType.Write));
        }

        public Node? Left { get; }

        public PermissionEntry Entry { get; }

        public Node? Right { get; }

        public int Height { get; }

        /// <summary>The entry of this subtree that allows an access and has the greatest end.</summary>
        public PermissionEntry? LastToEnd(PermissionType access) =>
            access == PermissionType.Read ? _lastRead : _lastWrite;

        private static PermissionEntry? Later(PermissionEntry? one, PermissionEntry? other) =>
            one is null || (one.End is { } end && other?.EndsAfter(end) == true) ? other : one;

        private PermissionEntry? FindLastToEnd(PermissionType access) =>
            Later(Later(Left?.LastToEnd(access), Entry.Allows(access) ? Entry : null), Right?.LastToEnd(access));
    }
}
