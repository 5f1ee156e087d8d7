using System.Runtime.InteropServices;

namespace EtcdNet.Hosting.Platform;

/// <summary>
/// Makes glibc use one arena in a small container. Each arena keeps the peak of the TLS buffers that its threads have
/// allocated, outside the heap limit.
/// </summary>
internal static partial class NativeArenas
{
    private const int ArenaMax = -8;
    private const long SmallHeapBytes = 256L << 20;

    /// <summary>Applies the limit if the heap is small. Call it before threads start.</summary>
    public static void Limit()
    {
        if (!OperatingSystem.IsLinux() || GC.GetGCMemoryInfo().TotalAvailableMemoryBytes >= SmallHeapBytes)
            return;
        try
        {
            _ = SetOption(ArenaMax, 1);
        }
        catch (EntryPointNotFoundException)
        {
            // Other C libraries have no such arenas.
        }
    }

    [LibraryImport("libc", EntryPoint = "mallopt")]
    private static partial int SetOption(int option, int value);
}
