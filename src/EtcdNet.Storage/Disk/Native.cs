using System.Runtime.InteropServices;
using System.Runtime.Versioning;

namespace EtcdNet.Storage.Disk;

/// <summary>The libc functions of 64-bit Linux that .NET does not expose.</summary>
[SupportedOSPlatform("linux")]
internal static partial class Native
{
    internal const int OpenReadOnly = 0;
    internal const int OpenReadWrite = 2;
    internal const int OpenCreate = 0x40;
    internal const int OpenTruncate = 0x200;
    internal const int OpenCloseOnExec = 0x80000;
    internal const int LockExclusiveNonBlocking = 2 | 4;
    internal const int LockRelease = 8;
    internal const int GetOpenFileLock = 36;
    internal const short LockForWriting = 1;
    internal const short LockNone = 2;
    internal const uint WriteOutAndWait = 1 | 2 | 4;
    private const int PriorityOfThread = 0;
    private const int PriorityLow = 10;
    internal const int AdviceNotNeeded = 4;
    private const int MemoryNotNeeded = 4;
    internal const int AllocateReserve = 0;
    internal const int AllocatePunchHoleKeepSize = 2 | 1;
    internal const int AllocateZeroKeepSize = 16 | 1;
    internal const int SeekData = 3;
    internal const int SeekHole = 4;
    internal const long FileSystemExt4 = 0xEF53;
    internal const long FileSystemXfs = 0x58465342;
    internal const int ErrorNoEntry = 2;
    internal const int ErrorInterrupted = 4;
    internal const int ErrorInputOutput = 5;
    internal const int ErrorNoAddress = 6;
    internal const int ErrorNotImplemented = 38;
    internal const int ErrorWouldBlock = 11;
    internal const int ErrorTooManyOpenInSystem = 23;
    internal const int ErrorTooManyOpen = 24;
    internal const int ErrorExists = 17;
    internal const int ErrorNoSpace = 28;
    internal const int ErrorNotSupported = 95;
    internal const int ErrorQuotaExceeded = 122;

    /// <summary>struct statvfs of glibc and musl on 64-bit Linux: eleven words and some padding.</summary>
    [StructLayout(LayoutKind.Sequential)]
    internal struct FileSystemStatus
    {
        internal ulong BlockSize, FragmentSize, Blocks, BlocksFree, BlocksAvailable, Files, FilesFree, FilesAvailable;
        internal ulong Id, Flags, NameMax, Spare0, Spare1, Spare2, Spare3;
    }

    /// <summary>struct flock on 64-bit Linux.</summary>
    [StructLayout(LayoutKind.Sequential)]
    internal struct PartLock
    {
        internal short Type, From;
        internal long Start, Length;
        internal int Process;
    }

    [LibraryImport("libc", EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    internal static partial int Open(string path, int flags, int mode);

    [LibraryImport("libc", EntryPoint = "mkdir", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    internal static partial int MakeDirectory(string path, uint mode);

    [LibraryImport("libc", EntryPoint = "rename", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    internal static partial int Rename(string from, string to);

    [LibraryImport("libc", EntryPoint = "unlink", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    internal static partial int Unlink(string path);

    [LibraryImport("libc", EntryPoint = "rmdir", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    internal static partial int RemoveDirectory(string path);

    [LibraryImport("libc", EntryPoint = "fdatasync", SetLastError = true)]
    internal static partial int DataSync(SafeHandle file);

    [LibraryImport("libc", EntryPoint = "fsync", SetLastError = true)]
    internal static partial int Sync(SafeHandle file);

    [LibraryImport("libc", EntryPoint = "sync_file_range", SetLastError = true)]
    internal static partial int WriteOut(SafeHandle file, long offset, long length, uint flags);

    [LibraryImport("libc", EntryPoint = "fallocate", SetLastError = true)]
    internal static partial int Allocate(SafeHandle file, int mode, long offset, long length);

    [LibraryImport("libc", EntryPoint = "lseek", SetLastError = true)]
    internal static partial long Seek(SafeHandle file, long offset, int whence);

    [LibraryImport("libc", EntryPoint = "posix_fadvise")]
    internal static partial int Advise(SafeHandle file, long offset, long length, int advice);

    [LibraryImport("libc", EntryPoint = "flock", SetLastError = true)]
    internal static partial int Lock(SafeHandle file, int operation);

    [LibraryImport("libc", EntryPoint = "fcntl", SetLastError = true)]
    internal static partial int FindLock(SafeHandle file, int command, ref PartLock found);

    [LibraryImport("libc", EntryPoint = "statvfs", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    internal static partial int Status(string path, out FileSystemStatus status);

    [LibraryImport("libc", EntryPoint = "fstatfs")]
    private static partial int Status(SafeHandle file, Span<long> status);

    /// <summary>Returns the magic number of a file's file system, or 0 if the call fails.</summary>
    internal static long FileSystemOf(SafeHandle file)
    {
        // The magic number is the first field of struct statfs on 64-bit Linux.
        Span<long> status = stackalloc long[15];
        return Status(file, status) == 0 ? status[0] : 0;
    }

    [LibraryImport("libc", EntryPoint = "setpriority")]
    private static partial int SetPriority(int which, uint who, int priority);

    /// <summary>
    /// Lowers the CPU priority of the calling thread. This is irreversible, so the thread must exit after its work. It
    /// must not hold locks that other threads wait for.
    /// </summary>
    internal static void LowerPriority() => _ = SetPriority(PriorityOfThread, 0, PriorityLow);

    [LibraryImport("libc", EntryPoint = "madvise")]
    private static partial int AdviseMemory(nint start, nuint length, int advice);

    /// <summary>
    /// Returns the complete pages of a memory range to the operating system and discards their contents.
    /// </summary>
    /// <returns>The number of bytes released, or 0 if the call fails, as it does for locked memory.</returns>
    internal static long GiveBack(nint start, long length)
    {
        long page = Environment.SystemPageSize;
        long from = (start + page - 1) / page * page;
        long until = (start + length) / page * page;
        return until > from && AdviseMemory((nint)from, (nuint)(until - from), MemoryNotNeeded) == 0 ? until - from : 0;
    }

    internal static string LastReason() => Marshal.GetPInvokeErrorMessage(Marshal.GetLastPInvokeError());
}
