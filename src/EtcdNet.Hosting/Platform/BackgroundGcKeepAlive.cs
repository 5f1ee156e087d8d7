using System.Runtime;

namespace EtcdNet.Hosting.Platform;

/// <summary>
/// Keeps the background GC thread alive by requesting a background collection every 10 to 15 seconds while a large
/// heap is in use. The runtime ends that thread after 20 idle seconds, and .NET 10 may then run the next full
/// collection with all threads suspended (dotnet/runtime#119383, fixed in .NET 11).
/// </summary>
internal sealed class BackgroundGcKeepAlive
{
    /// <summary>
    /// A background GC is due after this many further timer ticks without one, counted from the tick that noticed the
    /// previous GC. That is 10 to 15 seconds after the previous GC.
    /// </summary>
    internal const int StepsMax = 2;

    /// <summary>No GC is requested below this heap size, because a blocking GC would be short enough.</summary>
    internal const long HeapBytesMin = 64 << 20;

    /// <summary>
    /// No GC is requested above this heap size, because collecting such a heap every 10 to 15 seconds would use a tenth
    /// of a CPU.
    /// </summary>
    internal const long HeapBytesMax = 3L << 30;

    /// <summary>
    /// No GC is requested until this much has been allocated since the previous one. A process that allocates less is
    /// nearly idle.
    /// </summary>
    internal const long AllocatedBytesMin = 16 << 20;

    private static readonly TimeSpan s_step = TimeSpan.FromSeconds(5);

    private long _lastCollection = -1;
    private long _allocatedBefore;
    private int _steps;

    /// <summary>
    /// Starts the timer, which runs until it is disposed. Not for embedded members. Returns null if background GC is
    /// disabled (<c>DOTNET_gcConcurrent=0</c>), because every collection would then block all threads.
    /// </summary>
    public static Timer? Keep(GCLatencyMode mode)
    {
        if (mode == GCLatencyMode.Batch)
            return null;
        var keeper = new BackgroundGcKeepAlive();
        return new Timer(_ => keeper.Run(), null, s_step, s_step);
    }

    /// <summary>Handles one timer tick. Returns true if a collection should be requested.</summary>
    /// <param name="lastCollection">The index of the last background collection.</param>
    /// <param name="heapBytes">The heap size.</param>
    /// <param name="allocatedBytes">The total allocated since the process started.</param>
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
        {
            // Start with an empty gen0, so that it is less likely to fill up before the marking has finished.
            GC.Collect(0);
            GC.Collect(GC.MaxGeneration, GCCollectionMode.Forced, blocking: false, compacting: false);
        }
    }
}
