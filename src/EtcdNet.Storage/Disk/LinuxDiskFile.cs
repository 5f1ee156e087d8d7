using System.Runtime.InteropServices;
using System.Runtime.Versioning;
using Microsoft.Win32.SafeHandles;

namespace EtcdNet.Storage.Disk;

/// <summary>A file of <see cref="LinuxDisk"/>.</summary>
[SupportedOSPlatform("linux")]
internal sealed class LinuxDiskFile(FileDisk disk, string path, SafeFileHandle handle)
    : FileDiskFile(disk, path, handle)
{
    private const int ZeroBlockBytes = 1 << 20;
    private const long CacheBlockBytesMax = 16 << 20;

    public override bool OverwritesInPlace =>
        Native.FileSystemOf(Handle) is Native.FileSystemExt4 or Native.FileSystemXfs;

    // A reserved block counts as data once it is written or cached. Other file systems are not asked, because some,
    // such as ZFS, have reported unsynced data as a hole.
    public override long FindDataEnd()
    {
        if (Native.FileSystemOf(Handle) is not (Native.FileSystemExt4 or Native.FileSystemXfs))
            return Length;
        for (long end = 0; ;)
        {
            long start = Native.Seek(Handle, end, Native.SeekData);
            if (start < 0)
                return Marshal.GetLastPInvokeError() == Native.ErrorNoAddress ? end : Length;
            long hole = Native.Seek(Handle, start, Native.SeekHole);
            if (hole <= end)
                return Length;
            end = hole;
        }
    }

    public override void Sync()
    {
        Disk.ThrowIfFailed();
        if (Native.DataSync(Handle) != 0)
            throw Disk.Fail("fdatasync", Path, Native.LastReason());
    }

    public override void WriteOut(long offset, long length)
    {
        Disk.ThrowIfFailed();
        // Throw on a disk error: the kernel reports it only once, so the next sync would not see it. Any other error
        // means that the kernel or a sandbox does not offer sync_file_range, and the next sync writes the data instead.
        if (Native.WriteOut(Handle, offset, length, Native.WriteOutAndWait) != 0
            && Marshal.GetLastPInvokeError()
                is Native.ErrorInputOutput or Native.ErrorNoSpace or Native.ErrorQuotaExceeded)
            throw Disk.Fail("sync_file_range", Path, Native.LastReason());
    }

    public override void DropCache(long offset)
    {
        // Round the offset down: the kernel caches pages in groups, and would not evict a group that starts before the
        // offset. A length of 0 means the rest of the file.
        int error = Native.Advise(Handle, offset & -CacheBlockBytesMax, 0, Native.AdviceNotNeeded);
        // A sandbox may not implement this call. Recovery then has to trust the page cache.
        if (error is not 0 and not Native.ErrorNotImplemented)
            throw Disk.Fail("fadvise", Path, Marshal.GetPInvokeErrorMessage(error));
    }

    public override bool TryAllocate(long length)
    {
        using FileDisk.Change change = Disk.BeginChange();
        int error = Allocate(Native.AllocateReserve, 0, length);
        return error switch
        {
            0 => true,
            Native.ErrorNotSupported => TryFillWithZeros(length),
            _ => IsFull(error) ? false
                : throw Disk.Fail("fallocate", Path, Marshal.GetPInvokeErrorMessage(error)),
        };
    }

    public override bool TryPunchHole(long offset, long length) =>
        TryClear(Native.AllocatePunchHoleKeepSize, offset, length);

    // XFS frees the blocks before it reserves new ones, which can fail on a full volume.
    public override bool TryZero(long offset, long length) =>
        Native.FileSystemOf(Handle) == Native.FileSystemExt4 && TryClear(Native.AllocateZeroKeepSize, offset, length);

    private bool TryClear(int mode, long offset, long length)
    {
        using FileDisk.Change change = Disk.BeginChange();
        int error = Allocate(mode, offset, length);
        // Any error other than EIO leaves the file usable.
        return error == Native.ErrorInputOutput
            ? throw Disk.Fail("fallocate", Path, Marshal.GetPInvokeErrorMessage(error))
            : error == 0;
    }

    private int Allocate(int mode, long offset, long length)
    {
        while (Native.Allocate(Handle, mode, offset, length) != 0)
        {
            int error = Marshal.GetLastPInvokeError();
            if (error != Native.ErrorInterrupted)
                return error;
        }

        return 0;
    }

    // Reserves space by writing zeros, for file systems without fallocate.
    private bool TryFillWithZeros(long length)
    {
        byte[] zeros = new byte[ZeroBlockBytes];
        try
        {
            for (long offset = Length; offset < length; offset += zeros.Length)
                WriteAll(offset, zeros.AsSpan(0, (int)Math.Min(zeros.Length, length - offset)));
            return true;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // On Unix, .NET reports errno as the HResult.
            return IsFull(e.HResult) ? false : throw Disk.Fail("write", Path, e.Message, e);
        }
    }

    private static bool IsFull(int error) => error is Native.ErrorNoSpace or Native.ErrorQuotaExceeded;
}
