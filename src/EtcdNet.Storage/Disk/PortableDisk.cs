using System.Collections.Concurrent;

namespace EtcdNet.Storage.Disk;

/// <summary>The file system through .NET's file API, for Windows and macOS.</summary>
internal sealed class PortableDisk : FileDisk
{
    private const UnixFileMode PrivateFile = UnixFileMode.UserRead | UnixFileMode.UserWrite;
    private const int WindowsAccessDenied = 5;
    private const int WindowsDirectoryNotEmpty = 145;
    private const int BusyMillisecondsMax = 10_000;
    private const int OutOfHandlesMillisecondsMax = 30_000;
    private const int RetryPauseMilliseconds = 10;

    // Without FileShare.Delete, Windows would not rename or delete a file while it is open.
    private const FileShare Shared = FileShare.ReadWrite | FileShare.Delete;

    // Windows rejects a second writer. On Unix, .NET turns FileShare.None into an exclusive flock.
    private static readonly FileShare s_exclusive =
        OperatingSystem.IsWindows() ? FileShare.Read | FileShare.Delete : FileShare.None;

    // The files that this process has locked, by full path. The map is static because one PortableDisk may delete a
    // file that another instance has locked.
    private static readonly ConcurrentDictionary<string, FileStream> s_locked = new(StringComparer.Ordinal);

    /// <inheritdoc/>
    public override IDiskFile Open(string path, DiskOpenMode mode)
    {
        // Reuse the stream of a file that this process has locked. On Unix, .NET takes a shared flock on every file
        // that it opens, which would conflict with our exclusive lock.
        if (mode == DiskOpenMode.Read && s_locked.TryGetValue(Path.GetFullPath(path), out FileStream? locked))
            return new PortableDiskFile(this, path, locked, leaveOpen: true);
        using Change change = mode == DiskOpenMode.Read ? default : BeginChange();
        FileMode fileMode = mode == DiskOpenMode.Create ? FileMode.Create : FileMode.Open;
        FileAccess access = mode == DiskOpenMode.Read ? FileAccess.Read : FileAccess.ReadWrite;
        try
        {
            FileStream? stream = null;
            Retry(() => stream = OpenStream(path, fileMode, access, Shared), IsOpenElsewhere);
            return new PortableDiskFile(this, path, stream!);
        }
        catch (IOException error)
            when (error is FileNotFoundException or DirectoryNotFoundException && mode != DiskOpenMode.Create)
        {
            throw new FileNotFoundException($"{path} does not exist", path, error);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw mode == DiskOpenMode.Read ? OpenFailure(path, error) : Fail("open", path, error.Message, error);
        }
    }

    /// <inheritdoc/>
    public override void CreateDirectory(string path) => Apply("mkdir", path, () =>
    {
        // Require the parent to exist. .NET would create it, which would hide the fact that a volume is not mounted.
        string? parent = Path.GetDirectoryName(Path.TrimEndingDirectorySeparator(Path.GetFullPath(path)));
        if (parent is not null && !Directory.Exists(parent))
            throw new DirectoryNotFoundException($"{parent} does not exist");
        if (OperatingSystem.IsWindows())
            Directory.CreateDirectory(path);
        else
            Directory.CreateDirectory(path, PrivateFile | UnixFileMode.UserExecute);
    }, IsOpenElsewhere);

    /// <inheritdoc/>
    public override void Rename(string from, string to) => Apply("rename", from, () =>
    {
        if (!Directory.Exists(from))
        {
            File.Move(from, to, overwrite: true);
            return;
        }

        // Like rename(2), this replaces an empty directory and fails for any other.
        if (Directory.Exists(to))
            Directory.Delete(to);
        Directory.Move(from, to);
    });

    /// <inheritdoc/>
    public override void Delete(string path) => Apply("unlink", path, () =>
    {
        IgnoreMissing(() => File.Delete(path));
        // Release this process's lock on the file: Windows may keep the name until the file is closed, and a lock on a
        // deleted file no longer keeps other processes out.
        if (s_locked.TryRemove(Path.GetFullPath(path), out FileStream? locked))
            locked.Dispose();
    });

    /// <inheritdoc/>
    private protected override void DeleteEmptyDirectory(string path) =>
        Apply("rmdir", path, () => IgnoreMissing(() => Directory.Delete(path)));

    /// <inheritdoc/>
    public override void SyncDirectory(string path)
    {
        ThrowIfFailed();
        try
        {
            // Only opening the directory can fail in a way that is retried. A failed sync is never repeated.
            Retry(Sync, IsOpenElsewhere);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw Fail("fsync", path, error.Message, error);
        }

        void Sync()
        {
            if (OperatingSystem.IsWindows())
                WindowsDirectory.Sync(path);
            else
                PosixSync.Directory(path);
        }
    }

    /// <inheritdoc/>
    public override long FreeBytes(string directory)
    {
        try
        {
            return OperatingSystem.IsWindows()
                ? WindowsDirectory.FreeBytes(directory)
                : new DriveInfo(directory).AvailableFreeSpace;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new IOException($"cannot determine the free space of {directory}: {error.Message}", error);
        }
    }

    /// <summary>Reports no limit, because NTFS and APFS have no fixed number of inodes.</summary>
    public override long FreeFiles(string directory) => long.MaxValue;

    /// <inheritdoc/>
    public override IDisposable? TryLock(string path)
    {
        string full = Path.GetFullPath(path);
        if (TryOpenExclusively(full, FileMode.OpenOrCreate, FileAccess.ReadWrite) is not { } stream)
            return null;
        try
        {
            // On Unix, .NET silently opens a file without the lock if it cannot take one. A second exclusive open
            // succeeds only in that case.
            using FileStream? second = TryOpenExclusively(full, FileMode.Open, FileAccess.ReadWrite);
            if (second is not null)
            {
                throw new IOException($"cannot lock {path}: the file system has no locks, "
                    + "or System.IO.DisableFileLocking (DOTNET_SYSTEM_IO_DISABLEFILELOCKING) is set");
            }
        }
        catch
        {
            stream.Dispose();
            throw;
        }

        s_locked[full] = stream;
        return Hold(() =>
        {
            s_locked.TryRemove(KeyValuePair.Create(full, stream));
            stream.Dispose();
        });
    }

    /// <summary>
    /// Returns whether the file cannot be opened exclusively. That detects a running etcd, which holds its WAL with
    /// flock on macOS and keeps it open for writing on Windows.
    /// </summary>
    public override bool HasRecordLock(string path)
    {
        using FileStream? stream = TryOpenExclusively(path, FileMode.Open, FileAccess.Read);
        return stream is null;
    }

    /// <inheritdoc/>
    public override bool IsLinkOrMountPoint(string directory)
    {
        // Symbolic links and the mount points of Windows are reparse points. Unix lists its mount points as drives.
        var info = new DirectoryInfo(directory);
        return info.Attributes.HasFlag(FileAttributes.ReparsePoint)
            || DriveInfo.GetDrives().Any(drive => drive.Name == info.FullName);
    }

    private static FileStream OpenStream(string path, FileMode mode, FileAccess access, FileShare share)
    {
        var options = new FileStreamOptions { Mode = mode, Access = access, Share = share, BufferSize = 0 };
        if (!OperatingSystem.IsWindows() && mode != FileMode.Open)
            options.UnixCreateMode = PrivateFile;
        return new FileStream(path, options);
    }

    /// <summary>Opens a file exclusively. Returns null if the file is in use.</summary>
    private static FileStream? TryOpenExclusively(string path, FileMode mode, FileAccess access)
    {
        try
        {
            return OpenStream(path, mode, access, s_exclusive);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return FileErrors.IsInUse(error) ? null : throw OpenFailure(path, error);
        }
    }

    private static IOException OpenFailure(string path, Exception error) =>
        new($"open of {path} failed: {error.Message}", error);

    private static void IgnoreMissing(Action delete)
    {
        try
        {
            delete();
        }
        catch (DirectoryNotFoundException)
        {
            // There is nothing to delete.
        }
    }

    /// <summary>On Windows, virus scanners and indexers open new files for a moment and do not share them.</summary>
    private static bool IsOpenElsewhere(Exception error) => OperatingSystem.IsWindows() && FileErrors.IsInUse(error);

    /// <summary>
    /// Windows also denies access when the target of a rename, or a file in a renamed directory, is open. A directory
    /// is not empty while a deleted file in it is open.
    /// </summary>
    private static bool IsBlockedByOpenFile(Exception error) =>
        IsOpenElsewhere(error) || (OperatingSystem.IsWindows() && (error is UnauthorizedAccessException
            || FileErrors.CodeOf(error) is WindowsAccessDenied or WindowsDirectoryNotEmpty));

    /// <summary>
    /// Retries an operation that fails for a temporary reason. The failed attempt must not have changed anything.
    /// </summary>
    private static void Retry(Action operation, Func<Exception, bool> isBusy)
    {
        long started = Environment.TickCount64;
        while (true)
        {
            try
            {
                operation();
                return;
            }
            catch (Exception error) when (Environment.TickCount64 - started < RetryTimeoutFor(error))
            {
                Thread.Sleep(RetryPauseMilliseconds);
            }
        }

        int RetryTimeoutFor(Exception error) =>
            FileErrors.IsOutOfHandles(error) ? OutOfHandlesMillisecondsMax : isBusy(error) ? BusyMillisecondsMax : 0;
    }

    private void Apply(string operation, string path, Action apply, Func<Exception, bool>? isBusy = null)
    {
        using Change change = BeginChange();
        try
        {
            Retry(apply, isBusy ?? IsBlockedByOpenFile);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw Fail(operation, path, error.Message, error);
        }
    }
}
