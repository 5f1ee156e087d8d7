namespace EtcdNet.StateMachine.V2;

/// <summary>A binary min-heap of the nodes that expire.</summary>
/// <remarks>
/// The layout of the heap decides the order of nodes with equal times, and thereby the indexes of their events. Every
/// operation therefore has to leave the same layout as Go's container/heap, which etcd uses.
/// </remarks>
internal sealed class ExpiryHeap
{
    private readonly List<StoreNode> _nodes = [];

    public StoreNode? First => _nodes.Count > 0 ? _nodes[0] : null;

    public void Add(StoreNode node)
    {
        _nodes.Add(node);
        SiftUp(node, _nodes.Count - 1);
    }

    public void Remove(StoreNode node)
    {
        StoreNode last = _nodes[^1];
        _nodes.RemoveAt(_nodes.Count - 1);
        if (last == node)
            return;
        int position = node.HeapPosition;
        for (int child = 2 * position + 1; child < _nodes.Count; child = 2 * position + 1)
        {
            if (child + 1 < _nodes.Count && _nodes[child + 1].Expiration < _nodes[child].Expiration)
                child++;
            if (_nodes[child].Expiration >= last.Expiration)
                break;
            Place(_nodes[child], position);
            position = child;
        }
        SiftUp(last, position);
    }

    private void SiftUp(StoreNode node, int position)
    {
        while (position > 0)
        {
            int parent = (position - 1) / 2;
            if (_nodes[parent].Expiration <= node.Expiration)
                break;
            Place(_nodes[parent], position);
            position = parent;
        }
        Place(node, position);
    }

    private void Place(StoreNode node, int position)
    {
        _nodes[position] = node;
        node.HeapPosition = position;
    }
}
