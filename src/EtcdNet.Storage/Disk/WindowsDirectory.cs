using System.Runtime.InteropServices;
using System.Runtime.Versioning;
using Microsoft.Win32.SafeHandles;

namespace EtcdNet.Storage.Disk;

/// <summary>The two operations on Windows directories that .NET does not offer.</summary>
[SupportedOSPlatform("windows")]
internal static partial class WindowsDirectory
{
    private const uint AddFile = 2;
    private const uint AddSubdirectory = 4;
    private const uint BackupSemantics = 0x02000000;
    private const int ErrorInvalidFunction = 1;
    private const int ErrorAccessDenied = 5;
    private const int ErrorNotSupported = 50;
    private const int ShortPathLengthMax = 240;

    /// <summary>Flushes the entries of a directory. Does nothing on file systems that cannot, such as SMB.</summary>
    /// <exception cref="IOException">The directory cannot be opened, or the flush failed.</exception>
    public static void Sync(string path)
    {
        // Flushing needs the permission to add files or to add subdirectories. In C:\, ordinary users have only the
        // second.
        using SafeFileHandle directory = TryOpen(path, AddFile, out int error)
            ?? (error == ErrorAccessDenied ? TryOpen(path, AddSubdirectory, out error) : null)
            ?? throw Failure(error);
        try
        {
            RandomAccess.FlushToDisk(directory);
        }
        catch (IOException failure) when (FileErrors.CodeOf(failure) is ErrorInvalidFunction or ErrorNotSupported)
        {
            // This file system cannot flush a directory, so it decides itself when the entries become durable.
        }
    }

    /// <summary>
    /// The bytes that this user may still write. <see cref="DriveInfo"/> knows only drive letters, not network shares
    /// or volumes that are mounted in a folder.
    /// </summary>
    /// <exception cref="IOException">The directory cannot be queried.</exception>
    public static long FreeBytes(string path) =>
        GetFreeSpace(Extended(path + (Path.EndsInDirectorySeparator(path) ? "" : @"\")), out long free, out _, out _)
            ? free
            : throw Failure(Marshal.GetLastPInvokeError());

    private static SafeFileHandle? TryOpen(string path, uint access, out int error)
    {
        SafeFileHandle handle = CreateFile(
            Extended(path), access, FileShare.ReadWrite | FileShare.Delete, 0, FileMode.Open, BackupSemantics, 0);
        error = Marshal.GetLastPInvokeError();
        if (!handle.IsInvalid)
            return handle;
        handle.Dispose();
        return null;
    }

    /// <summary>Adds the prefix that lifts the limit of 260 characters, as .NET does for its own calls.</summary>
    private static string Extended(string path) => Path.GetFullPath(path) switch
    {
        var full when full.Length <= ShortPathLengthMax => full,
        ['\\', '\\', '?' or '.', '\\', ..] full => full,
        ['\\', '\\', .. var share] => @"\\?\UNC\" + share,
        var full => @"\\?\" + full,
    };

    private static IOException Failure(int error) => new(Marshal.GetPInvokeErrorMessage(error), error);

    [LibraryImport(
        "kernel32.dll", EntryPoint = "CreateFileW", SetLastError = true, StringMarshalling = StringMarshalling.Utf16)]
    private static partial SafeFileHandle CreateFile(
        string path, uint access, FileShare share, nint security, FileMode mode, uint flags, nint template);

    [LibraryImport(
        "kernel32.dll", EntryPoint = "GetDiskFreeSpaceExW", SetLastError = true,
        StringMarshalling = StringMarshalling.Utf16)]
    [return: MarshalAs(UnmanagedType.Bool)]
    private static partial bool GetFreeSpace(string directory, out long available, out long total, out long free);
}
