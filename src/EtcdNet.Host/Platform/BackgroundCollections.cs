using System.Runtime;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace EtcdNet.Host.Platform;

/// <summary>
/// Keeps the thread alive that goes through the whole heap while all others work. The runtime ends it when it had nothing to do for 20 seconds, and .NET 10
/// then often makes the next full collection without it: everybody stands still, for 70 ms with a million keys (dotnet/runtime#119383, fixed in .NET 11).
/// A collection in time stops nobody, but its cost grows with the keys. So the native executable keeps the thread from ending (<c>keep-gc-thread.c</c>),
/// and asks for collections only until it has one.
/// </summary>
internal sealed partial class BackgroundCollections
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

    [LibraryImport("keep-gc-thread", EntryPoint = "etcdnet_is_gc_thread_kept")]
    [return: MarshalAs(UnmanagedType.Bool)]
    private static partial bool IsThreadKept();

    private void Run()
    {
        if (!RuntimeFeature.IsDynamicCodeSupported && IsThreadKept())
            return;
        if (IsDue(GC.GetGCMemoryInfo(GCKind.Background).Index, GC.GetTotalMemory(forceFullCollection: false), GC.GetTotalAllocatedBytes()))
            GC.Collect(GC.MaxGeneration, GCCollectionMode.Forced, blocking: false, compacting: false);
    }
}
