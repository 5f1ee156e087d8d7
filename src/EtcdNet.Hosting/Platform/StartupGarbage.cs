namespace EtcdNet.Hosting.Platform;

/// <summary>
/// Returns the memory that startup used to the operating system. An idle member allocates so little that its next
/// garbage collection may be hours away.
/// </summary>
internal static class StartupGarbage
{
    /// <summary>
    /// The largest heap that is collected here. A larger one would pause the member for too long, and is left to the GC
    /// that follows recovery.
    /// </summary>
    private const long HeapBytesMax = 48 << 20;

    /// <summary>
    /// Runs a blocking, compacting GC. It pauses the whole process, so an embedded member must not call it.
    /// </summary>
    public static void Release()
    {
        if (GC.GetTotalMemory(forceFullCollection: false) <= HeapBytesMax)
            GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
    }
}
