using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace EtcdNet.Observability.Logging;

/// <summary>Opens and creates log files.</summary>
internal static partial class LogFile
{
    private const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    /// <summary>F_SETFL of fcntl.</summary>
    private const int SetStatusFlags = 4;

    /// <summary>O_APPEND of Linux.</summary>
    private const int AppendOnly = 0x400;

    /// <summary>
    /// Opens a file for appending. A new file gets <paramref name="mode"/> (0600 by default), and an existing file
    /// keeps its mode. Each write goes to the current end, even after logrotate's <c>copytruncate</c>.
    /// </summary>
    public static FileStream Append(string path, UnixFileMode mode = Private)
    {
        var options = new FileStreamOptions { Mode = FileMode.Append, Access = FileAccess.Write, Share = FileShare.ReadWrite | FileShare.Delete, BufferSize = 0 };
        if (!OperatingSystem.IsWindows())
            options.UnixCreateMode = mode;
        var file = new FileStream(path, options);
        // .NET seeks to the end only once. Without O_APPEND, a write after a truncation would leave a gap of zeros.
        if (OperatingSystem.IsLinux())
            SetFlags(file.SafeFileHandle, SetStatusFlags, AppendOnly);
        return file;
    }

    /// <summary>Returns a log file's permissions, so that the file that replaces it can get the same ones.</summary>
    public static UnixFileMode ModeOf(FileStream file) => OperatingSystem.IsWindows() ? Private : File.GetUnixFileMode(file.SafeFileHandle);

    [LibraryImport("libc", EntryPoint = "fcntl")]
    private static partial int SetFlags(SafeFileHandle file, int command, int flags);
}
