using System.Runtime;

namespace EtcdNet.Host.Platform;

/// <summary>
/// Keeps the background GC thread alive by requesting a background collection every 10 to 15 seconds while a large
/// heap is in use. The runtime ends that thread after 20 idle seconds, and .NET 10 may then run the next full
/// collection with all threads suspended (dotnet/runtime#119383, fixed in .NET 11).
/// </summary>
internal sealed class BackgroundCollections
{
    /// <summary>Steps after which a collection is due when there was none; then it comes 10 to 15 seconds after the last one.</summary>
    internal const int StepsMax = 2;

    /// <summary>A smaller heap holds nobody up for long.</summary>
    internal const long HeapBytesMin = 64 << 20;

    /// <summary>A larger heap would keep a tenth of a processor busy.</summary>
    internal const long HeapBytesMax = 3L << 30;

    /// <summary>Who allocates less between two collections has little to do, and none to expect.</summary>
    internal const long AllocatedBytesMin = 16 << 20;

    private static readonly TimeSpan s_step = TimeSpan.FromSeconds(5);

    private long _lastCollection = -1;
    private long _allocatedBefore;
    private int _steps;

    /// <summary>
    /// Begins; for a process that is all ours. Ends when the timer is disposed. Null for a runtime without that thread (<c>DOTNET_gcConcurrent=0</c>):
    /// each collection that is asked for would stop everybody.
    /// </summary>
    /// <param name="mode">How the runtime collects.</param>
    public static Timer? Keep(GCLatencyMode mode)
    {
        if (mode == GCLatencyMode.Batch)
            return null;
        var keeper = new BackgroundCollections();
        return new Timer(_ => keeper.Run(), null, s_step, s_step);
    }

    /// <summary>One step. True when a collection should be asked for.</summary>
    /// <param name="lastCollection">Number of the last one in the background.</param>
    /// <param name="heapBytes">Size of the heap.</param>
    /// <param name="allocatedBytes">Everything that was ever allocated.</param>
    internal bool IsDue(long lastCollection, long heapBytes, long allocatedBytes)
    {
        if (lastCollection != _lastCollection)
            (_lastCollection, _allocatedBefore, _steps) = (lastCollection, allocatedBytes, 0);
        else
            _steps++;
        return _steps >= StepsMax && heapBytes is >= HeapBytesMin and <= HeapBytesMax && allocatedBytes - _allocatedBefore >= AllocatedBytesMin;
    }

    private void Run()
    {
        if (IsDue(GC.GetGCMemoryInfo(GCKind.Background).Index, GC.GetTotalMemory(forceFullCollection: false), GC.GetTotalAllocatedBytes()))
            GC.Collect(GC.MaxGeneration, GCCollectionMode.Forced, blocking: false, compacting: false);
    }
}
