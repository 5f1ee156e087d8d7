namespace EtcdNet.StateMachine.Mvcc;

/// <summary>
/// Holds the version arrays of all keys; each key refers to its array by index. One thread writes, and any thread may
/// read.
/// </summary>
/// <remarks>
/// Every gen0 collection scans old objects that refer to young ones. With direct references from millions of small key
/// objects, that scan costs as much as the rest of a put. A few large arrays are much cheaper to scan.
/// </remarks>
internal sealed class VersionTable
{
    private const int ChunkBits = 11;
    private const int ChunkMask = (1 << ChunkBits) - 1;

    private readonly Stack<int> _free = new();
    private PackedVersion[]?[][] _chunks = [];
    private int _used;
    private long _freed;

    /// <summary>
    /// Counts the calls of <see cref="Free"/>. A reader compares it before reading an index and after using it.
    /// </summary>
    public long FreedCount => Volatile.Read(ref _freed);

    /// <summary>Gets or sets the array at an index. A freed index yields null or another key's array.</summary>
    public PackedVersion[]? this[int number]
    {
        get => Volatile.Read(ref Volatile.Read(ref _chunks)[number >> ChunkBits][number & ChunkMask]);
        set => Volatile.Write(ref _chunks[number >> ChunkBits][number & ChunkMask], value);
    }

    /// <summary>Stores an array and returns its index.</summary>
    public int Add(PackedVersion[] items)
    {
        int number = _free.TryPop(out int free) ? free : NextNumber();
        this[number] = items;
        return number;
    }

    /// <summary>Frees an index for reuse. Its key must no longer refer to it.</summary>
    public void Free(int number)
    {
        Invariant.Check(this[number] is not null);
        Volatile.Write(ref _freed, _freed + 1);
        this[number] = null;
        _free.Push(number);
    }

    private int NextNumber()
    {
        int chunk = _used >> ChunkBits;
        if (chunk == _chunks.Length)
            Volatile.Write(ref _chunks, [.. _chunks, .. new PackedVersion[]?[chunk + 1][]]);
        _chunks[chunk] ??= new PackedVersion[]?[1 << ChunkBits];
        return checked(_used++);
    }
}
