using System.ComponentModel;
using System.Runtime.InteropServices;

namespace EtcdNet.Hosting.Platform;

/// <summary>Checks, without writing, whether this user can create or modify a file or directory.</summary>
internal static partial class WriteAccess
{
    private const int Enter = 1;
    private const int Write = 2;

    /// <summary>Returns why a path is not writable, or null if it appears to be.</summary>
    public static string? Obstacle(string path)
    {
        string place = NearestExisting(path);
        bool isDirectory = Directory.Exists(place);
        if (!isDirectory && place != Path.GetFullPath(path))
            return $"{place} is not a directory";
        // Windows has no equivalent of access(2), so missing permissions show only when the file is opened.
        if (OperatingSystem.IsWindows())
            return null;
        // Directories on procfs and sysfs pass the permission check for root, but nothing can be created in them.
        if (isDirectory && new DriveInfo(place).DriveFormat is "proc" or "sysfs")
            return $"{place} is on a virtual file system";
        return Access(place, isDirectory ? Write | Enter : Write) == 0 ? null : $"{place}: {new Win32Exception(Marshal.GetLastPInvokeError()).Message.ToLowerInvariant()}";
    }

    /// <summary>Why a path cannot be used as a writable directory, or null if it can.</summary>
    public static string? DirectoryObstacle(string path)
    {
        string full = Path.TrimEndingDirectorySeparator(Path.GetFullPath(path));
        return Path.Exists(full) && !Directory.Exists(full) ? $"{full} is not a directory" : Obstacle(full);
    }

    /// <summary>Returns the path if it exists, or else its nearest existing ancestor.</summary>
    public static string NearestExisting(string path)
    {
        string place = Path.GetFullPath(path);
        while (!Path.Exists(place) && Path.GetDirectoryName(place) is { } parent)
            place = parent;
        return place;
    }

    [LibraryImport("libc", EntryPoint = "access", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Access(string path, int mode);
}
