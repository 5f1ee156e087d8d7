using System.Runtime.InteropServices;
using System.Runtime.Versioning;
using Microsoft.Win32.SafeHandles;

namespace EtcdNet.Storage.Disk;

/// <summary>
/// Syncs files and directories on Unix systems. .NET cannot open a directory, and
/// <see cref="RandomAccess.FlushToDisk"/> reports success when fsync fails on a file system that became read-only.
/// </summary>
[UnsupportedOSPlatform("windows")]
internal static partial class PosixSync
{
    private const int ErrorInterrupted = 4;
    private const int FullSyncOfMacOS = 51;

    // EINVAL, ENOTTY and ENOTSUP.
    private static readonly int[] s_fullSyncUnsupported = [22, 25, 45];

    /// <summary>Returns when the file is on stable storage.</summary>
    /// <exception cref="IOException">The sync failed.</exception>
    public static void File(SafeFileHandle file)
    {
        // On macOS, fsync does not flush the drive's cache. Use F_FULLFSYNC, and fall back to fsync only on file
        // systems that do not support it.
        int error = OperatingSystem.IsMacOS() ? ErrorOf(() => Control(file, FullSyncOfMacOS)) : 0;
        if (!OperatingSystem.IsMacOS() || s_fullSyncUnsupported.Contains(error))
            error = ErrorOf(() => Sync(file));
        if (error != 0)
            throw Failure(error);
    }

    /// <summary>Returns when the entries of a directory are on stable storage.</summary>
    /// <exception cref="IOException">The directory cannot be opened, or the sync failed.</exception>
    public static void Directory(string path)
    {
        // O_RDONLY is 0 everywhere. The value of O_CLOEXEC differs, and the handle is harmless in a child process.
        int descriptor = -1;
        int error = ErrorOf(() => descriptor = Open(path, 0));
        using SafeFileHandle directory = error == 0 ? new(descriptor, ownsHandle: true) : throw Failure(error);
        File(directory);
    }

    private static int ErrorOf(Func<int> call)
    {
        int error;
        do
            error = call() < 0 ? Marshal.GetLastPInvokeError() : 0;
        while (error == ErrorInterrupted);
        return error;
    }

    private static IOException Failure(int error) => new(Marshal.GetPInvokeErrorMessage(error), error);

    // open and fcntl are variadic. Passing only their fixed arguments is correct on every processor.
    [LibraryImport("libc", EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Open(string path, int flags);

    [LibraryImport("libc", EntryPoint = "fcntl", SetLastError = true)]
    private static partial int Control(SafeFileHandle file, int command);

    [LibraryImport("libc", EntryPoint = "fsync", SetLastError = true)]
    private static partial int Sync(SafeFileHandle file);
}
