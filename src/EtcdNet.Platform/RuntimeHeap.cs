using System.Runtime;
using EtcdNet.Memory;

namespace EtcdNet.Platform;

/// <summary>The garbage collector's heap and its limit. Tests replace it.</summary>
internal class RuntimeHeap
{
    private const long TinyHeapBytes = 128L << 20;

    /// <summary>The limit that the garbage collector enforces.</summary>
    public virtual long Limit => GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;

    /// <summary>The anonymous memory of the process or, where that is unknown, the memory of the heap.</summary>
    public virtual long ProcessBytes => ProcFile.AnonymousBytes() ?? GC.GetGCMemoryInfo().TotalCommittedBytes;

    /// <summary>The size of all allocations since the process started.</summary>
    public virtual long AllocatedBytes => GC.GetTotalAllocatedBytes();

    /// <summary>The size of the small objects after the last collection, which need not have visited all.</summary>
    public virtual long ObjectBytes => GC.GetGCMemoryInfo().GenerationInfo[..(GC.MaxGeneration + 1)].ToArray()
        .Sum(static generation => generation.SizeAfterBytes - generation.FragmentationAfterBytes);

    /// <summary>Starts a full collection during which the other threads keep running.</summary>
    public virtual void CollectInBackground() => GC.Collect(GC.MaxGeneration, GCCollectionMode.Forced, blocking: false);

    /// <summary>Collects all garbage and returns the free memory to the system. It stops all threads.</summary>
    /// <returns>The length of the pause.</returns>
    public virtual TimeSpan Trim()
    {
        TimeSpan before = GC.GetTotalPauseDuration();
        LargeObjects.Trim();
        return GC.GetTotalPauseDuration() - before;
    }

    /// <summary>Sizes the buffer pools for a heap of the given size.</summary>
    public virtual void SizePools(long bytes) => BoundedArrayPool.HeapLimit = bytes;

    /// <summary>
    /// The highest usable limit. The runtime reserves its address space once, five times the initial limit, and needs
    /// at least twice the limit because it fills regions only partly.
    /// </summary>
    public virtual long LimitMax =>
        GC.GetConfigurationVariables().GetValueOrDefault("GCRegionRange") is long range and > 0 ? range / 2 : Limit;

    /// <summary>
    /// Turns off background collections for a heap under 128 MiB. They do not compact, and allocation continues while
    /// they run, for which such a heap has no room. Its blocking collections are short.
    /// </summary>
    public static void CollectInForegroundIfTiny()
    {
        if (GC.GetGCMemoryInfo().TotalAvailableMemoryBytes < TinyHeapBytes)
            GCSettings.LatencyMode = GCLatencyMode.Batch;
    }

    /// <summary>Changes the limit. Returns false if the runtime refuses, or the live objects would fill it.</summary>
    public virtual bool TrySetLimit(long bytes)
    {
        long usableBytes = bytes - (bytes / 4);
        if (bytes < Limit && Math.Max(GC.GetGCMemoryInfo().TotalCommittedBytes, GC.GetTotalMemory(false)) > usableBytes)
        {
            Trim();
            if (GC.GetTotalMemory(forceFullCollection: false) > usableBytes)
                return false;
        }
        try
        {
            AppContext.SetData("GCHeapHardLimit", (ulong)bytes);
            GC.RefreshMemoryLimit();
        }
        catch (InvalidOperationException)
        {
            // The native runtime does not report its result reliably, so the limit is read back instead.
        }
        return Limit == bytes;
    }
}
