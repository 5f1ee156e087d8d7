using System.Runtime.CompilerServices;

namespace EtcdNet.StateMachine.Mvcc.Index;

/// <summary>
/// Has the processor fetch what puts of several keys will need. One put waits for memory five times or more, each time to learn the next address; here the
/// keys take each step together, and wait together. Changes nothing. Writer only.
/// </summary>
internal static class IndexPrefetcher
{
    /// <summary>So many fit into the processor's first cache.</summary>
    public const int KeysMax = 16;

    /// <param name="root">Of the index.</param>
    /// <param name="keys">No more than <see cref="KeysMax"/>; they need not exist.</param>
    public static void Prefetch(IndexNode root, ReadOnlySpan<ReadOnlyMemory<byte>> keys)
    {
        // So few keys stay in the cache.
        if (root is LeafNode)
            return;
        Group<IndexNode> nodes = default;
        nodes[..keys.Length].Fill(root);
        while (Descend(nodes, keys))
        {
        }
        Group<KeyHistory?> items = default;
        for (int i = 0; i < keys.Length; i++)
        {
            items[i] = ((LeafNode)nodes[i]).Guess(LeafNode.FingerprintOf(keys[i].Span));
            CacheHint.Fetch(items[i], 0);
        }
        foreach (KeyHistory? item in items[..keys.Length])
            item?.Prefetch();
    }

    /// <summary>Goes one level down. False when all are leaves.</summary>
    private static bool Descend(Span<IndexNode> nodes, ReadOnlySpan<ReadOnlyMemory<byte>> keys)
    {
        bool hasMoved = false;
        for (int i = 0; i < keys.Length; i++)
        {
            if (nodes[i] is not InnerNode inner)
                continue;
            nodes[i] = IndexNode.Prefetched(inner.Children[inner.ChildOf(keys[i].Span)]);
            hasMoved = true;
        }
        return hasMoved;
    }

    [InlineArray(KeysMax)]
    private struct Group<T>
    {
        private T _first;
    }
}
