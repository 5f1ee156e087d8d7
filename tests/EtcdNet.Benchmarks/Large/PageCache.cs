using System.IO.MemoryMappedFiles;
using System.Runtime.InteropServices;

namespace EtcdNet.Benchmarks.Large;

/// <summary>Finds out how much of a data directory is in the page cache.</summary>
internal static partial class PageCache
{
    /// <summary>Returns the cached percentage of a stopped member's files, without its WAL.</summary>
    public static double CachedPercent(string dataDirectory)
    {
        (long cached, long total) = (0, 0);
        foreach (FileInfo file in new DirectoryInfo(dataDirectory).EnumerateFiles("*", SearchOption.AllDirectories))
        {
            if (file.Length == 0 || file.Directory!.Name == "wal")
                continue;
            using var map = MemoryMappedFile.CreateFromFile(
                file.FullName, FileMode.Open, mapName: null, capacity: 0, MemoryMappedFileAccess.Read);
            using MemoryMappedViewAccessor view = map.CreateViewAccessor(0, 0, MemoryMappedFileAccess.Read);
            byte[] pages = new byte[(file.Length + Environment.SystemPageSize - 1) / Environment.SystemPageSize];
            if (FindResident(view.SafeMemoryMappedViewHandle, (nuint)file.Length, pages) != 0)
                throw new IOException($"mincore of {file.FullName} failed");
            cached += pages.Count(static page => (page & 1) != 0);
            total += pages.Length;
        }

        return 100.0 * cached / total;
    }

    [LibraryImport("libc", EntryPoint = "mincore")]
    private static partial int FindResident(SafeHandle address, nuint length, Span<byte> pages);
}
