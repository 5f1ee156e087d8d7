namespace EtcdNet.Memory;

/// <summary>Checks declared input sizes, because running out of memory stops the member.</summary>
public static class HeapCapacity
{
    // Every heap is larger, so ordinary input does not need to query the garbage collector.
    private const long BytesMin = 8 << 20;

    /// <summary>Returns whether even an empty heap could not hold this many bytes.</summary>
    public static bool IsExceededBy(long bytes) =>
        bytes > BytesMin && bytes > GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;
}
