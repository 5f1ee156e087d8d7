using System.Runtime.InteropServices;

namespace EtcdNet.Storage.Disk;

/// <summary>Classifies the errors of .NET's file API, whose codes differ between operating systems.</summary>
public static class FileErrors
{
    // ERROR_DISK_FULL, ERROR_HANDLE_DISK_FULL and ERROR_DISK_QUOTA_EXCEEDED; ENOSPC and EDQUOT.
    private static readonly int[] s_full =
        OperatingSystem.IsWindows() ? [112, 39, 1295] : OperatingSystem.IsLinux() ? [28, 122] : [28, 69];

    // ERROR_SHARING_VIOLATION and ERROR_LOCK_VIOLATION; EWOULDBLOCK.
    private static readonly int[] s_inUse =
        OperatingSystem.IsWindows() ? [32, 33] : OperatingSystem.IsLinux() ? [11] : [35];

    // ERROR_TOO_MANY_OPEN_FILES; ENFILE and EMFILE.
    private static readonly int[] s_outOfHandles = OperatingSystem.IsWindows() ? [4] : [23, 24];

    /// <summary>The operating system's messages for a full disk and for an exceeded quota.</summary>
    public static IReadOnlyList<string> FullReasons { get; } = [.. s_full.Select(Marshal.GetPInvokeErrorMessage)];

    /// <summary>Whether the disk is full or a quota is exceeded.</summary>
    internal static bool IsFull(Exception error) => s_full.Contains(CodeOf(error));

    /// <summary>Whether another handle locks the file or does not share it.</summary>
    internal static bool IsInUse(Exception error) => s_inUse.Contains(CodeOf(error));

    /// <summary>Whether the process or the system cannot open more files.</summary>
    internal static bool IsOutOfHandles(Exception error) => s_outOfHandles.Contains(CodeOf(error));

    /// <summary>The Win32 error code or errno of an <see cref="IOException"/>; 0 for other exceptions.</summary>
    internal static int CodeOf(Exception error) =>
        error is not IOException ? 0 : OperatingSystem.IsWindows() ? error.HResult & 0xFFFF : error.HResult;
}
