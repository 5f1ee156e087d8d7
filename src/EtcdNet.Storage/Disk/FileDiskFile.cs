using Microsoft.Win32.SafeHandles;

namespace EtcdNet.Storage.Disk;

/// <summary>The operations on a file of a <see cref="FileDisk"/> that are the same on every system.</summary>
internal abstract class FileDiskFile(FileDisk disk, string path, SafeFileHandle handle) : IDiskFile
{
    // Large writes are split. The page cache allocates memory blocks as large as the write, and a virtual machine
    // returns its largest free blocks to the host, which makes them expensive to reuse. Writes of 4 MiB were measured
    // at eight times the CPU time of smaller chunks.
    private const int WriteBytesMax = 512 << 10;

    public string Path => path;

    public long Length => RandomAccess.GetLength(handle);

    public virtual bool OverwritesInPlace => false;

    protected FileDisk Disk => disk;

    protected SafeFileHandle Handle => handle;

    public virtual long FindDataEnd() => Length;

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

    public abstract void Sync();

    public abstract void WriteOut(long offset, long length);

    public abstract void DropCache(long offset);

    public abstract bool TryAllocate(long length);

    public abstract bool TryPunchHole(long offset, long length);

    public virtual bool TryZero(long offset, long length) => false;

    public void Allocate(long length)
    {
        if (!TryAllocate(length))
            throw disk.Fail("fallocate", path, FileErrors.FullReasons[0]);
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

    public virtual void Dispose() => handle.Dispose();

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

    protected void WriteAll(long offset, ReadOnlySpan<byte> bytes)
    {
        while (!bytes.IsEmpty)
        {
            ReadOnlySpan<byte> piece = bytes[..Math.Min(bytes.Length, WriteBytesMax)];
            // RandomAccess.Write retries partial writes.
            RandomAccess.Write(handle, piece, offset);
            offset += piece.Length;
            bytes = bytes[piece.Length..];
        }
    }
}
