using System.Collections.Concurrent;

namespace EtcdNet.Storage.Disk;

/// <summary>
/// The real file system. This class stops all changes after a failure; <see cref="LinuxDisk"/> and
/// <see cref="PortableDisk"/> call the operating system.
/// </summary>
public abstract class FileDisk : IDisk
{
    private readonly ConcurrentQueue<Action> _pendingUnlocks = new();
    private DiskFailedException? _failure;
    private Action<DiskFailedException>? _report;
    private int _changes;

    private protected FileDisk()
    {
    }

    /// <summary>Creates the implementation for this operating system.</summary>
    public static FileDisk Create() => LinuxCalls.AreEnabled ? new LinuxDisk() : new PortableDisk();

    /// <inheritdoc/>
    public void OnFailure(Action<DiskFailedException>? report)
    {
        Interlocked.Exchange(ref _report, report);
        if (Volatile.Read(ref _failure) is { } failure)
            Report(failure);
    }

    /// <inheritdoc/>
    public bool FileExists(string path) => File.Exists(path) || FalseUnlessDenied(path);

    /// <inheritdoc/>
    public bool DirectoryExists(string path) => Directory.Exists(path) || FalseUnlessDenied(path);

    /// <inheritdoc/>
    public IReadOnlyList<string> List(string directory)
    {
        var names = new List<string>();
        Visit(directory, names.Add);
        names.Sort(StringComparer.Ordinal);
        return names;
    }

    /// <inheritdoc/>
    public void Visit(string directory, Action<string> visit)
    {
        try
        {
            foreach (string path in Directory.EnumerateFileSystemEntries(directory))
            {
                string name = Path.GetFileName(path);
                if (!SystemFiles.Contains(name))
                    visit(name);
            }
        }
        catch (UnauthorizedAccessException error)
        {
            throw new UnauthorizedAccessException(WriteAccess.Denied(directory), error);
        }
    }

    /// <inheritdoc/>
    public abstract IDiskFile Open(string path, DiskOpenMode mode);

    /// <inheritdoc/>
    public abstract void CreateDirectory(string path);

    /// <inheritdoc/>
    public abstract void Rename(string from, string to);

    /// <inheritdoc/>
    public abstract void Delete(string path);

    /// <inheritdoc/>
    public void DeleteDirectory(string path)
    {
        // Delete system files such as .DS_Store first. List hides them, so the caller cannot have deleted them.
        if (Directory.Exists(path) && List(path).Count == 0)
        {
            foreach (string file in Directory.GetFiles(path))
            {
                if (SystemFiles.Contains(Path.GetFileName(file)))
                    Delete(file);
            }
        }

        DeleteEmptyDirectory(path);
    }

    /// <inheritdoc/>
    public abstract void SyncDirectory(string path);

    /// <inheritdoc/>
    public abstract long FreeBytes(string directory);

    /// <inheritdoc/>
    public abstract long FreeFiles(string directory);

    /// <inheritdoc/>
    public abstract IDisposable? TryLock(string path);

    /// <inheritdoc/>
    public abstract bool HasRecordLock(string path);

    /// <inheritdoc/>
    public abstract bool IsLinkOrMountPoint(string directory);

    /// <summary>Rejects all further changes. Used when a member stops but its process keeps running.</summary>
    public void Seal() => Interlocked.CompareExchange(
        ref _failure, new DiskFailedException("write", "the data directory", "the member has stopped"), null);

    /// <summary>
    /// Registers a change as in progress. Dispose the result when the change has completed or failed.
    /// </summary>
    internal Change BeginChange()
    {
        // Count this change before checking for a failure. Then, once the disk has failed and the count is zero, no
        // further change can start.
        Interlocked.Increment(ref _changes);
        try
        {
            ThrowIfFailed();
        }
        catch
        {
            EndChange();
            throw;
        }
        return new Change(this);
    }

    // File.Exists and Directory.Exists return false for any error, so inaccessible data would appear to be missing.
    private static bool FalseUnlessDenied(string path)
    {
        try
        {
            _ = new FileInfo(path).Attributes;
            return false;
        }
        catch (UnauthorizedAccessException error)
        {
            throw new UnauthorizedAccessException(WriteAccess.Denied(path), error);
        }
    }

    private void EndChange()
    {
        if (Interlocked.Decrement(ref _changes) != 0)
            return;
        while (_pendingUnlocks.TryDequeue(out Action? unlock))
            unlock();
    }

    /// <summary>Removes an empty directory. Does nothing if it does not exist.</summary>
    private protected abstract void DeleteEmptyDirectory(string path);

    /// <summary>
    /// Wraps a file lock that is already held. <paramref name="unlock"/> runs once the result is disposed and no change
    /// to the disk is in progress.
    /// </summary>
    private protected IDisposable Hold(Action unlock) => new FileLock(this, unlock);

    internal void ThrowIfFailed()
    {
        if (Volatile.Read(ref _failure) is { } failure)
            throw new DiskFailedException(failure.Operation, failure.Path,
                failure.Reason + " (an earlier failure, which disabled this disk)", failure);
    }

    internal DiskFailedException Fail(string operation, string path, string reason, Exception? inner = null)
    {
        var failure = new DiskFailedException(operation, path, reason, inner);
        if (Interlocked.CompareExchange(ref _failure, failure, null) is null)
            Report(failure);
        return failure;
    }

    private void Report(DiskFailedException failure) => Interlocked.Exchange(ref _report, null)?.Invoke(failure);

    /// <summary>The scope of a change that is in progress.</summary>
    internal readonly ref struct Change(FileDisk? disk) : IDisposable
    {
        public void Dispose() => disk?.EndChange();
    }

    /// <summary>
    /// A file lock that is released only after all changes in progress have finished. A thread of an abandoned member
    /// may still be writing, and would corrupt the files of the lock's next owner.
    /// </summary>
    private sealed class FileLock(FileDisk disk, Action unlock) : IDisposable
    {
        private int _isDisposed;

        public void Dispose()
        {
            if (Interlocked.Exchange(ref _isDisposed, 1) != 0)
                return;
            Interlocked.Increment(ref disk._changes);
            disk._pendingUnlocks.Enqueue(unlock);
            disk.EndChange();
        }
    }
}
