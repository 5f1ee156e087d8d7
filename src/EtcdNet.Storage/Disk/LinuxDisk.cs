using System.Runtime.InteropServices;
using System.Runtime.Versioning;
using Microsoft.Win32.SafeHandles;

namespace EtcdNet.Storage.Disk;

/// <summary>The file system through the system calls of 64-bit Linux.</summary>
[SupportedOSPlatform("linux")]
internal sealed class LinuxDisk : FileDisk
{
    private const int FileMode0600 = 0x180;
    private const uint DirectoryMode0700 = 0x1C0;
    private const int ScarceMillisecondsMax = 30_000;
    private const int ScarcePauseMilliseconds = 10;

    /// <inheritdoc/>
    public override IDiskFile Open(string path, DiskOpenMode mode)
    {
        using Change change = mode == DiskOpenMode.Read ? default : BeginChange();
        int flags = mode switch
        {
            DiskOpenMode.Read => Native.OpenReadOnly,
            DiskOpenMode.ReadWrite => Native.OpenReadWrite,
            _ => Native.OpenReadWrite | Native.OpenCreate | Native.OpenTruncate,
        };
        int descriptor = OpenDescriptor(path, flags);
        if (descriptor >= 0)
            return new LinuxDiskFile(this, path, new SafeFileHandle(descriptor, ownsHandle: true));
        if (Marshal.GetLastPInvokeError() == Native.ErrorNoEntry && mode != DiskOpenMode.Create)
            throw new FileNotFoundException($"{path} does not exist", path);
        throw mode == DiskOpenMode.Read
            ? new IOException($"open of {path} failed: {Native.LastReason()}")
            : Fail("open", path, Native.LastReason());
    }

    /// <inheritdoc/>
    public override void CreateDirectory(string path)
    {
        using Change change = BeginChange();
        if (Native.MakeDirectory(path, DirectoryMode0700) != 0 && Marshal.GetLastPInvokeError() != Native.ErrorExists)
            throw Fail("mkdir", path, Native.LastReason());
    }

    /// <inheritdoc/>
    public override void Rename(string from, string to)
    {
        using Change change = BeginChange();
        if (Native.Rename(from, to) != 0)
            throw Fail("rename", from, Native.LastReason());
    }

    /// <inheritdoc/>
    public override void Delete(string path)
    {
        using Change change = BeginChange();
        if (Native.Unlink(path) != 0 && Marshal.GetLastPInvokeError() != Native.ErrorNoEntry)
            throw Fail("unlink", path, Native.LastReason());
    }

    /// <inheritdoc/>
    private protected override void DeleteEmptyDirectory(string path)
    {
        using Change change = BeginChange();
        if (Native.RemoveDirectory(path) != 0 && Marshal.GetLastPInvokeError() != Native.ErrorNoEntry)
            throw Fail("rmdir", path, Native.LastReason());
    }

    /// <inheritdoc/>
    public override void SyncDirectory(string path)
    {
        ThrowIfFailed();
        int descriptor = OpenDescriptor(path, Native.OpenReadOnly);
        if (descriptor < 0)
            throw Fail("open", path, Native.LastReason());
        using var handle = new SafeFileHandle(descriptor, ownsHandle: true);
        if (Native.Sync(handle) != 0)
            throw Fail("fsync", path, Native.LastReason());
    }

    /// <inheritdoc/>
    public override long FreeBytes(string directory)
    {
        Native.FileSystemStatus status = StatusOf(directory);
        return checked((long)(status.BlocksAvailable * status.FragmentSize));
    }

    /// <inheritdoc/>
    public override long FreeFiles(string directory)
    {
        Native.FileSystemStatus status = StatusOf(directory);
        return status.Files == 0 ? long.MaxValue : (long)Math.Min(status.FilesAvailable, long.MaxValue);
    }

    /// <inheritdoc/>
    public override IDisposable? TryLock(string path)
    {
        int descriptor = OpenDescriptor(path, Native.OpenReadWrite | Native.OpenCreate);
        if (descriptor < 0)
            throw new IOException($"open of {path} failed: {Native.LastReason()}");
        var handle = new SafeFileHandle(descriptor, ownsHandle: true);
        if (Native.Lock(handle, Native.LockExclusiveNonBlocking) == 0)
            return Hold(() => Unlock(handle));
        int error = Marshal.GetLastPInvokeError();
        handle.Dispose();
        return error == Native.ErrorWouldBlock ? null
            : throw new IOException($"flock of {path} failed: {Marshal.GetPInvokeErrorMessage(error)}");
    }

    /// <inheritdoc/>
    public override bool HasRecordLock(string path)
    {
        using SafeFileHandle handle = OpenToLook(path);
        var found = new Native.PartLock { Type = Native.LockForWriting };
        return Native.FindLock(handle, Native.GetOpenFileLock, ref found) == 0
            ? found.Type != Native.LockNone
            : throw new IOException($"fcntl of {path} failed: {Native.LastReason()}");
    }

    /// <inheritdoc/>
    public override bool IsLinkOrMountPoint(string directory) =>
        new DirectoryInfo(directory).LinkTarget is not null
        || MountOf(directory) != MountOf(Path.GetDirectoryName(directory)!);

    private static void Unlock(SafeFileHandle handle)
    {
        // Unlock explicitly. Closing would not release the lock while a child process that is just starting still has a
        // copy of the descriptor.
        _ = Native.Lock(handle, Native.LockRelease);
        handle.Dispose();
    }

    private static string MountOf(string directory)
    {
        using SafeFileHandle handle = OpenToLook(directory);
        return File.ReadLines($"/proc/self/fdinfo/{handle.DangerousGetHandle()}")
            .First(static line => line.StartsWith("mnt_id:", StringComparison.Ordinal));
    }

    private static SafeFileHandle OpenToLook(string path)
    {
        int descriptor = OpenDescriptor(path, Native.OpenReadOnly);
        return descriptor >= 0 ? new SafeFileHandle(descriptor, ownsHandle: true)
            : throw new IOException($"open of {path} failed: {Native.LastReason()}");
    }

    private static Native.FileSystemStatus StatusOf(string directory) =>
        Native.Status(directory, out Native.FileSystemStatus status) == 0
            ? status
            : throw new IOException($"statvfs of {directory} failed: {Native.LastReason()}");

    // An open that found no free descriptor has changed nothing, so it is retried: a temporary shortage must not stop
    // the member.
    private static int OpenDescriptor(string path, int flags)
    {
        long started = Environment.TickCount64;
        while (true)
        {
            int descriptor = Native.Open(path, flags | Native.OpenCloseOnExec, FileMode0600);
            if (descriptor >= 0)
                return descriptor;
            int error = Marshal.GetLastPInvokeError();
            bool scarce = error is Native.ErrorTooManyOpen or Native.ErrorTooManyOpenInSystem
                && Environment.TickCount64 - started < ScarceMillisecondsMax;
            if (scarce)
                Thread.Sleep(ScarcePauseMilliseconds);
            else if (error != Native.ErrorInterrupted)
                return FailWith(error);
        }
    }

    // Restores errno, which the sleep may have overwritten.
    private static int FailWith(int error)
    {
        Marshal.SetLastPInvokeError(error);
        return -1;
    }
}
