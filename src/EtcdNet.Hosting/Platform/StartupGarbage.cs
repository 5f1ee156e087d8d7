namespace EtcdNet.Hosting.Platform;

/// <summary>
/// Returns the memory that startup used to the operating system. An idle member allocates so little that its next
/// garbage collection may be hours away.
/// </summary>
internal static class StartupGarbage
{
    /// <summary>A larger heap would pause the member for too long, and is collected after recovery.</summary>
    private const long HeapBytesMax = 48 << 20;

    /// <summary>Pauses the whole process, so it must not be called inside another application.</summary>
    public static void Release()
    {
        if (GC.GetTotalMemory(forceFullCollection: false) <= HeapBytesMax)
            GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
    }
}
