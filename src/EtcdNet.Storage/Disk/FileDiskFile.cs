using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace EtcdNet.Storage.Disk;

/// <summary>A file of <see cref="FileDisk"/>.</summary>
internal sealed class FileDiskFile(FileDisk disk, string path, SafeFileHandle handle) : IDiskFile
{
    private const int ZeroBlockBytes = 1 << 20;
    private const long CacheBlockBytesMax = 16 << 20;

    // The page cache takes as large a block of memory as a write asks for. The largest ones are those that a virtual machine gives back to
    // its host while they are free: writes of 4 MiB were seen to cost eight times the processor time of the same bytes in pieces.
    private const int WriteBytesMax = 512 << 10;

    public string Path => path;

    public long Length => RandomAccess.GetLength(handle);

    public bool OverwritesInPlace => Native.FileSystemOf(handle) is Native.FileSystemExt4 or Native.FileSystemXfs;

    public int Read(long offset, Span<byte> buffer)
    {
        int total = 0;
        while (total < buffer.Length)
        {
            int read = ReadSome(buffer[total..], offset + total);
            if (read == 0)
                break;
            total += read;
        }

        return total;
    }

    public void Write(long offset, ReadOnlySpan<byte> bytes)
    {
        using FileDisk.Change change = disk.BeginChange();
        try
        {
            WriteAll(offset, bytes);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw disk.Fail("write", path, e.Message, e);
        }
    }

    public void Sync()
    {
        disk.ThrowIfFailed();
        if (Native.DataSync(handle) != 0)
            throw disk.Fail("fdatasync", path, Native.LastReason());
    }

    public void WriteOut(long offset, long length)
    {
        disk.ThrowIfFailed();
        // A failure of the disk that is reported here is not reported again by the next sync. Any other only means that this system, or a sandbox
        // around the member, has no such call: then the sync does it all.
        if (Native.WriteOut(handle, offset, length, Native.WriteOutAndWait) != 0
            && Marshal.GetLastPInvokeError() is Native.ErrorInputOutput or Native.ErrorNoSpace or Native.ErrorQuotaExceeded)
            throw disk.Fail("sync_file_range", path, Native.LastReason());
    }

    public void DropCache(long offset)
    {
        // The kernel holds several pages as one, and keeps them all when some lie before the offset. A length of 0 is the rest of the file.
        int error = Native.Advise(handle, offset & -CacheBlockBytesMax, 0, Native.AdviceNotNeeded);
        // A sandbox may not know the call: then this start trusts the cache, as every program does.
        if (error is not 0 and not Native.ErrorNotImplemented)
            throw disk.Fail("fadvise", path, Marshal.GetPInvokeErrorMessage(error));
    }

    public void Allocate(long length)
    {
        if (!TryAllocate(length))
            throw disk.Fail("fallocate", path, Marshal.GetPInvokeErrorMessage(Native.ErrorNoSpace));
    }

    public bool TryAllocate(long length)
    {
        using FileDisk.Change change = disk.BeginChange();
        int error = Allocate(Native.AllocateReserve, 0, length);
        return error switch
        {
            0 => true,
            Native.ErrorNotSupported => TryFillWithZeros(length),
            _ => IsFull(error) ? false : throw disk.Fail("fallocate", path, Marshal.GetPInvokeErrorMessage(error)),
        };
    }

    public bool TryPunchHole(long offset, long length)
    {
        using FileDisk.Change change = disk.BeginChange();
        int error = Allocate(Native.AllocatePunchHoleKeepSize, offset, length);
        // Whatever else the file system says, it has not touched the file.
        return error == Native.ErrorInputOutput ? throw disk.Fail("fallocate", path, Marshal.GetPInvokeErrorMessage(error)) : error == 0;
    }

    public void SetLength(long length)
    {
        using FileDisk.Change change = disk.BeginChange();
        try
        {
            RandomAccess.SetLength(handle, length);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw disk.Fail("ftruncate", path, e.Message, e);
        }
    }

    public void Dispose() => handle.Dispose();

    private int ReadSome(Span<byte> buffer, long offset)
    {
        try
        {
            return RandomAccess.Read(handle, buffer, offset);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new IOException($"{path} cannot be read at offset {offset}: {e.Message}", e);
        }
    }

    private int Allocate(int mode, long offset, long length)
    {
        while (Native.Allocate(handle, mode, offset, length) != 0)
        {
            int error = Marshal.GetLastPInvokeError();
            if (error != Native.ErrorInterrupted)
                return error;
        }

        return 0;
    }

    private void WriteAll(long offset, ReadOnlySpan<byte> bytes)
    {
        while (!bytes.IsEmpty)
        {
            ReadOnlySpan<byte> piece = bytes[..Math.Min(bytes.Length, WriteBytesMax)];
            // Repeats until every byte is handed over.
            RandomAccess.Write(handle, piece, offset);
            offset += piece.Length;
            bytes = bytes[piece.Length..];
        }
    }

    // For file systems without fallocate.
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
            // The runtime gives the system's number.
            return IsFull(e.HResult) ? false : throw disk.Fail("write", path, e.Message, e);
        }
    }

    private static bool IsFull(int error) => error is Native.ErrorNoSpace or Native.ErrorQuotaExceeded;
}
