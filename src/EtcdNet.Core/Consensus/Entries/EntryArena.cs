using EtcdNet.Memory;

namespace EtcdNet.Core.Consensus.Entries;

/// <summary>
/// An arena for the data of small entries. Entries are released in log order, so about fifty can share one array, and
/// the garbage collector has only one object to track and promote. Not thread-safe.
/// </summary>
public sealed class EntryArena
{
    private const int ArrayBytes = 16 << 10;

    // Larger entries would waste too much of a shared array.
    private const int SharedMax = ArrayBytes / 8;

    private byte[] _array = [];
    private int _used;

    /// <summary>Allocates uninitialized memory for the caller's exclusive use.</summary>
    public Memory<byte> Take(int bytes)
    {
        if (bytes > SharedMax)
            return LargeObjects.NewBytes(bytes);
        if (_used + bytes > _array.Length)
            (_array, _used) = (LargeObjects.NewBytes(ArrayBytes), 0);
        Memory<byte> taken = _array.AsMemory(_used, bytes);
        _used += bytes;
        return taken;
    }
}
