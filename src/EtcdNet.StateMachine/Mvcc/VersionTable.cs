namespace EtcdNet.StateMachine.Mvcc;

/// <summary>
/// Holds the arrays of versions for all keys, which know theirs by a number. One thread writes, any thread reads.
/// </summary>
/// <remarks>
/// Each collection of young objects looks for the old ones that refer to them. To find one among millions of small keys cost as much as the rest of a put;
/// the slots of a few large arrays are found at once.
/// </remarks>
internal sealed class VersionTable
{
    private const int ChunkBits = 11;
    private const int ChunkMask = (1 << ChunkBits) - 1;

    private readonly Stack<int> _free = new();
    private PackedVersion[]?[][] _chunks = [];
    private int _used;

    /// <summary>The array of a number; null, or that of another key, once the number was freed.</summary>
    public PackedVersion[]? this[int number]
    {
        get => Volatile.Read(ref Volatile.Read(ref _chunks)[number >> ChunkBits][number & ChunkMask]);
        set => Volatile.Write(ref _chunks[number >> ChunkBits][number & ChunkMask], value);
    }

    /// <summary>Gives an array a number.</summary>
    public int Add(PackedVersion[] items)
    {
        int number = _free.TryPop(out int free) ? free : NextNumber();
        this[number] = items;
        return number;
    }

    /// <summary>Takes a number back.</summary>
    public void Free(int number)
    {
        Invariant.Check(this[number] is not null);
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
