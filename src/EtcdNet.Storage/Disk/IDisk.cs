namespace EtcdNet.Storage.Disk;

/// <summary>
/// The file system operations that durability depends on. All calls are synchronous, so callers that must not block use
/// their own thread. The simulated implementation loses unsynced data, which makes ordering rules testable.
/// Thread-safe, but only one thread at a time may write to an <see cref="IDiskFile"/>.
/// </summary>
/// <remarks>
/// A failed write, allocation, sync, rename or delete throws <see cref="DiskFailedException"/>, and so does every later
/// change on the same disk. The kernel may have dropped the dirty pages, so a later successful fsync guarantees
/// nothing.
/// </remarks>
public interface IDisk
{
    /// <summary>
    /// Sets the receiver of the failure that disables this disk, whether or not the failing caller passes it on. It is
    /// called on the failing thread, which may hold any lock, or at once if the disk has failed already.
    /// </summary>
    /// <param name="report">Replaces the previous receiver; null for none.</param>
    void OnFailure(Action<DiskFailedException>? report);

    /// <summary>Opens a file.</summary>
    /// <exception cref="FileNotFoundException">The file does not exist and the mode does not create it.</exception>
    IDiskFile Open(string path, DiskOpenMode mode);

    /// <summary>True when a file (not a directory) of this name exists.</summary>
    /// <exception cref="UnauthorizedAccessException">A parent directory is not accessible.</exception>
    bool FileExists(string path);

    /// <summary>True when a directory of this name exists.</summary>
    /// <exception cref="UnauthorizedAccessException">A parent directory is not accessible.</exception>
    bool DirectoryExists(string path);

    /// <summary>
    /// Creates a directory with mode 0700 in an existing parent. Does nothing if the directory exists.
    /// </summary>
    void CreateDirectory(string path);

    /// <summary>The names in a directory in ordinal order, except for <see cref="SystemFiles"/>.</summary>
    IReadOnlyList<string> List(string directory);

    /// <summary>Reports the names of <see cref="List"/> in any order, for a directory that may be very large.</summary>
    void Visit(string directory, Action<string> visit)
    {
        foreach (string name in List(directory))
            visit(name);
    }

    /// <summary>
    /// Renames a file and atomically replaces the target. The rename is durable after <see cref="SyncDirectory"/>.
    /// </summary>
    void Rename(string from, string to);

    /// <summary>Deletes a file if it exists. The deletion is durable after <see cref="SyncDirectory"/>.</summary>
    void Delete(string path);

    /// <summary>Deletes an empty directory if it exists.</summary>
    void DeleteDirectory(string path);

    /// <summary>Makes the entries of a directory durable (fsync).</summary>
    void SyncDirectory(string path);

    /// <summary>Bytes that this process may still write on the directory's file system.</summary>
    long FreeBytes(string directory);

    /// <summary>
    /// Returns the number of free inodes on the directory's file system, or <see cref="long.MaxValue"/> if it has no
    /// limit.
    /// </summary>
    long FreeFiles(string directory);

    /// <summary>
    /// Takes an exclusive lock that is released when the process exits. Returns null if the lock is already held.
    /// </summary>
    IDisposable? TryLock(string path);

    /// <summary>
    /// Returns whether another process holds an fcntl record lock on a file. <see cref="TryLock"/> does not detect such
    /// locks.
    /// </summary>
    bool HasRecordLock(string path);

    /// <summary>
    /// Returns whether a directory is a symbolic link or a mount point. The contents of such a directory are stored
    /// elsewhere, so renaming or replacing its parent does not move or remove them.
    /// </summary>
    bool IsLinkOrMountPoint(string directory);
}

/// <summary>How a file is opened.</summary>
public enum DiskOpenMode
{
    /// <summary>Opens an existing file for reading.</summary>
    Read,

    /// <summary>Opens an existing file for reading and writing.</summary>
    ReadWrite,

    /// <summary>Creates a file with mode 0600, or truncates an existing one.</summary>
    Create,
}

/// <summary>An open file.</summary>
public interface IDiskFile : IDisposable
{
    /// <summary>The path with which the file was opened.</summary>
    string Path { get; }

    /// <summary>Size in bytes.</summary>
    long Length { get; }

    /// <summary>Whether the file system overwrites written blocks in place, without updating its metadata.</summary>
    bool OverwritesInPlace => false;

    /// <summary>
    /// Returns an offset from which the rest of the file reads as zeros, without reading it. That is the length if the
    /// file system cannot tell.
    /// </summary>
    long FindDataEnd() => Length;

    /// <summary>Fills the buffer from an offset. Stops early only at the end of the file.</summary>
    /// <returns>Bytes read.</returns>
    int Read(long offset, Span<byte> buffer);

    /// <summary>Writes all bytes at an offset.</summary>
    void Write(long offset, ReadOnlySpan<byte> bytes);

    /// <summary>Returns when the data and the file size are on stable storage (fdatasync).</summary>
    void Sync();

    /// <summary>
    /// Writes back a range of the file, so that the next <see cref="Sync"/> has less to do. It does not guarantee
    /// durability, and does nothing on systems without such a call.
    /// </summary>
    void WriteOut(long offset, long length)
    {
    }

    /// <summary>
    /// Evicts the file's clean pages from the page cache, starting at or somewhat before an offset, so that reads come
    /// from the disk. Call it before writing where a sync may have failed. If the first write to a block has failed,
    /// ext4 never completes another write to it while its page stays cached, although later syncs report success.
    /// </summary>
    void DropCache(long offset);

    /// <summary>Extends the file to at least the given length, with reserved blocks that read as zeros.</summary>
    void Allocate(long length);

    /// <summary>
    /// Works like <see cref="Allocate"/>, but returns false instead of failing if the disk is full. The caller should
    /// then delete the file, because part of the space may be reserved.
    /// </summary>
    bool TryAllocate(long length);

    /// <summary>
    /// Frees the complete blocks in a range. The file keeps its length, and the range reads as zeros. Returns false and
    /// keeps the data if holes are not supported. The change is durable after <see cref="Sync"/>.
    /// </summary>
    bool TryPunchHole(long offset, long length);

    /// <summary>
    /// Makes a range read as zeros without writing it, and keeps its space reserved. After a result of false, the
    /// caller must write the zeros. The change is durable after <see cref="Sync"/>.
    /// </summary>
    bool TryZero(long offset, long length) => false;

    /// <summary>Truncates or extends the file.</summary>
    void SetLength(long length);
}
