using EtcdNet.Memory;

namespace EtcdNet.StateMachine.V2;

/// <summary>The nodes of the v2 store, with their total size and their order of expiry.</summary>
internal sealed class NodeTree
{
    private readonly ExpiryHeap _expiring = new();

    /// <summary>Creates a tree that has only the root and <c>/1</c>, the directory that holds clients' keys.</summary>
    public NodeTree()
        : this(new StoreNode(null, "") { Children = [] })
    {
    }

    /// <summary>
    /// Creates a tree from nodes that were loaded from a snapshot. It rebuilds the expiry heap from their saved
    /// positions, so that they expire in the original order.
    /// </summary>
    public NodeTree(StoreNode root)
    {
        Root = root;
        root.Children!.TryAdd("1", new StoreNode(root, "1") { Children = [] });
        List<StoreNode> nodes = root.Subtree();
        SizeInBytes = nodes.Sum(static node => JsonSize.Of(node));
        // Adding the elements of a heap in the order of their positions reproduces that heap.
        var expiring = nodes.Where(static node => node.Expiration != 0).OrderBy(static node => node.HeapPosition);
        foreach (StoreNode node in expiring.ToList())
            _expiring.Add(node);
    }

    public StoreNode Root { get; }

    public long SizeInBytes { get; private set; }

    public StoreNode? NextToExpire => _expiring.First;

    public bool HasData => Root.Children!.Count > 1 || Root.Children["1"].Children!.Count > 0;

    /// <summary>Returns the node at a clean path or, if there is none, its deepest existing ancestor.</summary>
    public StoreNode FindClosest(string path)
    {
        StoreNode node = Root;
        for (int start = 1; start < path.Length && node.Children is { } children;)
        {
            int end = StorePath.SegmentEnd(path, start);
            ReadOnlySpan<char> name = path.AsSpan(start, end - start);
            if (!children.GetAlternateLookup<ReadOnlySpan<char>>().TryGetValue(name, out StoreNode? child))
                break;
            node = child;
            start = end + 1;
        }
        return node;
    }

    /// <summary>Creates a node and its missing parents below a directory. A null value creates a directory.</summary>
    public StoreNode Create(StoreNode ancestor, string path, string? value, ulong index)
    {
        StoreNode node = ancestor;
        for (int start = ancestor == Root ? 1 : ancestor.Path.Length + 1; start < path.Length;)
        {
            int end = StorePath.SegmentEnd(path, start);
            var child = new StoreNode(node, path[start..end]) { CreatedIndex = index, ModifiedIndex = index };
            if (end == path.Length && value is not null)
                child.Value = value;
            else
                child.Children = [];
            node.Children!.Add(child.Name, child);
            SizeInBytes += JsonSize.Of(child);
            node = child;
            start = end + 1;
        }
        return node;
    }

    public void SetValue(StoreNode node, string value)
    {
        SizeInBytes += JsonSize.Of(value) - JsonSize.Of(node.Value);
        node.Value = value;
    }

    public void SetExpiration(StoreNode node, long expiration)
    {
        if (node.Expiration != 0)
            _expiring.Remove(node);
        node.Expiration = expiration;
        if (expiration != 0)
            _expiring.Add(node);
    }

    /// <summary>Removes a node with its descendants and returns all of them.</summary>
    public List<StoreNode> Remove(StoreNode node, bool hasExpired = false)
    {
        // Like etcd, take an expired directory off the heap before its contents, and a deleted one after them.
        if (hasExpired)
            SetExpiration(node, 0);
        List<StoreNode> removed = node.Subtree();
        for (int i = removed.Count - 1; i >= 0; i--)
        {
            SetExpiration(removed[i], 0);
            SizeInBytes -= JsonSize.Of(removed[i]);
        }
        node.Parent!.Children!.Remove(node.Name);
        node.Parent.Children.ShrinkIfSparse();
        return removed;
    }
}
