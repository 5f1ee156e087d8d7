using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.StateMachine.V2;

/// <summary>A key, or a directory if it has <see cref="Children"/>.</summary>
/// <remarks>etcd does not limit the depth of a path, so no traversal of nodes may be recursive.</remarks>
internal sealed class StoreNode(StoreNode? parent, string name)
{
    public StoreNode? Parent { get; } = parent;

    public string Name { get; } = name;

    public string Path { get; } = parent?.Parent is null ? "/" + name : parent.Path + "/" + name;

    public Dictionary<string, StoreNode>? Children { get; set; }

    public string Value { get; set; } = "";

    public ulong CreatedIndex { get; set; }

    public ulong ModifiedIndex { get; set; }

    /// <summary>The expiration time in Unix nanoseconds, or 0 if the node does not expire.</summary>
    public long Expiration { get; set; }

    /// <summary>The position in the <see cref="ExpiryHeap"/>. It is only meaningful for a node that expires.</summary>
    public int HeapPosition { get; set; }

    public bool IsDirectory => Children is not null;

    /// <summary>Returns the children by name, so that no result depends on the layout of a hash table.</summary>
    public StoreNode[] SortedChildren()
    {
        if (Children is not { Count: > 0 })
            return [];
        StoreNode[] sorted = [.. Children.Values];
        Array.Sort(sorted, static (left, right) => StorePath.Compare(left.Name, right.Name));
        return sorted;
    }

    /// <summary>Returns this node and its descendants. Every directory precedes its contents.</summary>
    public List<StoreNode> Subtree()
    {
        List<StoreNode> nodes = [this];
        for (int i = 0; i < nodes.Count; i++)
            nodes.AddRange(nodes[i].SortedChildren());
        return nodes;
    }

    /// <summary>Returns the representation of this node for clients, without children.</summary>
    public V2Node Describe()
    {
        var node = new V2Node
        {
            Key = Path,
            Dir = IsDirectory,
            Expiration = Expiration,
            ModifiedIndex = ModifiedIndex,
            CreatedIndex = CreatedIndex,
        };
        if (!IsDirectory)
            node.Value = Value;
        return node;
    }

    /// <summary>Returns the representation of this node with its children or descendants, except hidden ones.</summary>
    public V2Node List(bool recursive)
    {
        V2Node listing = Describe();
        if (!IsDirectory)
            return listing;
        var pending = new Stack<(StoreNode Directory, V2Node Listing)>();
        pending.Push((this, listing));
        while (pending.TryPop(out var next))
        {
            foreach (StoreNode child in next.Directory.SortedChildren())
            {
                if (child.Name.StartsWith('_'))
                    continue;
                V2Node entry = child.Describe();
                next.Listing.Nodes.Add(entry);
                if (recursive && child.IsDirectory)
                    pending.Push((child, entry));
            }
        }
        return listing;
    }
}
