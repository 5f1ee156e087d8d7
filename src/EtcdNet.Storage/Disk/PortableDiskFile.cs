namespace EtcdNet.Storage.Disk;

/// <summary>A file of <see cref="PortableDisk"/>.</summary>
/// <param name="disk">The disk that a failure stops.</param>
/// <param name="path">The name of the file.</param>
/// <param name="stream">An unbuffered stream of the file.</param>
/// <param name="leaveOpen">The stream belongs to the caller.</param>
internal sealed class PortableDiskFile(FileDisk disk, string path, FileStream stream, bool leaveOpen = false)
    : FileDiskFile(disk, path, stream.SafeFileHandle)
{
    public override void Sync()
    {
        Disk.ThrowIfFailed();
        try
        {
            if (OperatingSystem.IsWindows())
                RandomAccess.FlushToDisk(Handle);
            else
                PosixSync.File(Handle);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw Disk.Fail("fsync", Path, error.Message, error);
        }
    }

    /// <summary>.NET cannot write back part of a file, so <see cref="Sync"/> does all the work.</summary>
    public override void WriteOut(long offset, long length) => Disk.ThrowIfFailed();

    public override void DropCache(long offset)
    {
        // .NET has no API for evicting a file from the page cache.
    }

    /// <summary>
    /// Extends the file. NTFS reserves the space. Other file systems make the file sparse, so this checks that it
    /// would fit. Writing zeros would reserve nothing on APFS, which copies on write.
    /// </summary>
    public override bool TryAllocate(long length)
    {
        using FileDisk.Change change = Disk.BeginChange();
        try
        {
            long missing = length - Length;
            if (missing <= 0)
                return true;
            if (Disk.FreeBytes(System.IO.Path.GetDirectoryName(stream.Name)!) < missing)
                return false;
            RandomAccess.SetLength(Handle, length);
            return true;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return FileErrors.IsFull(error) ? false : throw Disk.Fail("ftruncate", Path, error.Message, error);
        }
    }

    /// <summary>.NET cannot punch holes, so space is freed only by deleting files.</summary>
    public override bool TryPunchHole(long offset, long length)
    {
        Disk.ThrowIfFailed();
        return false;
    }

    public override void Dispose()
    {
        if (leaveOpen)
            return;
        stream.Dispose();
        base.Dispose();
    }
}
