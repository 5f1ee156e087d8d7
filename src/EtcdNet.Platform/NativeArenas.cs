using System.Runtime.InteropServices;

namespace EtcdNet.Platform;

/// <summary>
/// Makes glibc use one arena in a small container, and return its free pages. Otherwise each arena keeps the peak of
/// the TLS buffers that its threads have allocated, outside the heap limit.
/// </summary>
internal static partial class NativeArenas
{
    private const int ArenaMax = -8;
    private const long SmallHeapBytes = 256L << 20;
    private static readonly TimeSpan s_trimInterval = TimeSpan.FromSeconds(1);

    /// <summary>Applies the limit if the heap is small. Call it before threads start.</summary>
    /// <returns>The timer that returns free pages, or null.</returns>
    public static Timer? Limit()
    {
        if (!OperatingSystem.IsLinux() || GC.GetGCMemoryInfo().TotalAvailableMemoryBytes >= SmallHeapBytes)
            return null;
        try
        {
            _ = SetOption(ArenaMax, 1);
            _ = Trim(0);
            return new Timer(static state => _ = Trim(0), null, s_trimInterval, s_trimInterval);
        }
        catch (EntryPointNotFoundException)
        {
            // Other C libraries have no such arenas.
            return null;
        }
    }

    [LibraryImport("libc", EntryPoint = "mallopt")]
    private static partial int SetOption(int option, int value);

    [LibraryImport("libc", EntryPoint = "malloc_trim")]
    private static partial int Trim(nuint keptBytes);
}
