namespace EtcdNet.StateMachine.Mvcc.Index;

/// <summary>
/// An append-only list in small arrays. Unlike <see cref="List{T}"/>, which needs three times its size while it grows,
/// it never uses much more memory than its items.
/// </summary>
internal sealed class ChunkedList<T>
{
    private const int ChunkBits = 11;
    private const int ChunkMask = (1 << ChunkBits) - 1;

    private readonly List<T[]> _chunks = [];

    /// <summary>Number of items.</summary>
    public int Count { get; private set; }

    /// <summary>The item at an index below <see cref="Count"/>.</summary>
    public ref T this[int index] => ref _chunks[index >> ChunkBits][index & ChunkMask];

    /// <summary>Appends an item.</summary>
    public void Add(in T item)
    {
        if ((Count & ChunkMask) == 0)
            _chunks.Add(new T[1 << ChunkBits]);
        this[Count++] = item;
    }

    /// <summary>Removes all items and releases their memory.</summary>
    public void Clear()
    {
        _chunks.Clear();
        Count = 0;
    }
}
