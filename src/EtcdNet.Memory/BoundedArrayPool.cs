using System.Buffers;
using System.Numerics;

namespace EtcdNet.Memory;

/// <summary>
/// An array pool that retains a bounded number of bytes in large arrays. The runtime's shared pool retains dozens of
/// arrays of each size, which fills a small heap after a burst of large requests. Thread-safe.
/// </summary>
/// <param name="retainedMax">Returns the most bytes that the unused large arrays may have.</param>
public sealed class BoundedArrayPool(Func<long> retainedMax) : ArrayPool<byte>
{
    private const int SmallBytesMax = 16 << 10;
    private const int LargeStepBytes = 256 << 10;
    private const int PooledBytesMax = 1 << 30;

    private readonly Lock _gate = new();
    private readonly List<byte[]> _free = [];
    private long _retained;

    /// <summary>The heap limit of the process, which must be updated when it changes.</summary>
    public static long HeapLimit { get; set; } = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;

    /// <summary>The pool of the process. It retains a share of the heap limit, and at most 64 MiB.</summary>
    public static BoundedArrayPool Instance { get; } =
        new(static () => Math.Min(MemoryShares.Heap.PooledArrays.Of(HeapLimit), 64 << 20));

    /// <inheritdoc/>
    public override byte[] Rent(int minimumLength)
    {
        if (minimumLength is <= SmallBytesMax or > PooledBytesMax)
            return Shared.Rent(minimumLength);
        // Finer steps than powers of two, or a record of just over 1 MiB would take 2 MiB.
        int step = Math.Min((int)BitOperations.RoundUpToPowerOf2((uint)minimumLength), LargeStepBytes);
        int length = (minimumLength + step - 1) & -step;
        lock (_gate)
        {
            for (int i = _free.Count - 1; i >= 0; i--)
            {
                if (_free[i].Length == length)
                    return Remove(i);
            }
        }
        return LargeObjects.NewBytes(length);
    }

    /// <inheritdoc/>
    public override void Return(byte[] array, bool clearArray = false)
    {
        if (array.Length <= SmallBytesMax)
        {
            Shared.Return(array, clearArray);
            return;
        }
        if (clearArray)
            Array.Clear(array);
        long limit = retainedMax();
        if (array.Length > limit)
            return;
        lock (_gate)
        {
            // The oldest arrays go first, so the pool follows the sizes that are in use.
            while (_retained + array.Length > limit)
                Remove(0);
            _free.Add(array);
            _retained += array.Length;
        }
    }

    /// <summary>
    /// Returns an array and rents another, without copying. If that fails, the reference is left with an empty array,
    /// so that the caller's cleanup cannot return the old one twice.
    /// </summary>
    public void Replace(ref byte[] array, int minimumLength)
    {
        Return(array);
        array = [];
        array = Rent(minimumLength);
    }

    /// <summary>Drops the unused large arrays.</summary>
    public void Clear()
    {
        lock (_gate)
        {
            _free.Clear();
            _retained = 0;
        }
    }

    private byte[] Remove(int index)
    {
        byte[] array = _free[index];
        _free.RemoveAt(index);
        _retained -= array.Length;
        return array;
    }
}
