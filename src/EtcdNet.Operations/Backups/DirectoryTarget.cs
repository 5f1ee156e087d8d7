using System.Runtime.CompilerServices;
using EtcdNet.Storage.Disk;

namespace EtcdNet.Operations.Backups;

/// <summary>Stores backups in a directory (<c>--backup-dir</c>).</summary>
/// <param name="directory">The directory, which is created if necessary. Its parent must exist.</param>
/// <param name="newDisk">
/// Creates a disk object. A failure makes a disk object unusable, so each file gets its own instead of sharing the
/// member's.
/// </param>
public sealed class DirectoryTarget(string directory, Func<IDisk> newDisk) : IBackupTarget
{
    private const string UnfinishedSuffix = ".part";
    private const int PieceBytes = 1 << 20;

    // Two directories are taken to share a file system if their free space differs by less than this.
    private const long SameVolumeToleranceBytes = 1 << 20;

    private Func<IReadOnlyList<DiskReserve>> _reserves = static () => [];

    /// <inheritdoc/>
    public string Location => directory;

    /// <inheritdoc/>
    public string Kind => "directory";

    /// <inheritdoc/>
    public Task VisitAsync(Action<string> visit, CancellationToken cancellation)
    {
        IDisk disk = newDisk();
        if (!disk.DirectoryExists(directory))
            return Task.CompletedTask;
        disk.Visit(directory, name =>
        {
            if (!name.EndsWith(UnfinishedSuffix, StringComparison.Ordinal))
                visit(name);
        });
        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    public Task<IBackupFile> CreateAsync(string name, long bytes, CancellationToken cancellation)
    {
        try
        {
            return Task.FromResult<IBackupFile>(Create(newDisk(), name, bytes));
        }
        catch (DiskFailedException error) when (IsFull(error))
        {
            throw new DestinationFullException(error.Summary, error);
        }
    }

    /// <inheritdoc/>
    public async IAsyncEnumerable<ReadOnlyMemory<byte>> ReadAsync(string name, [EnumeratorCancellation] CancellationToken cancellation)
    {
        using IDiskFile file = newDisk().Open(Path.Combine(directory, name), DiskOpenMode.Read);
        // Read from the disk, not from the page cache.
        file.DropCache(0);
        byte[] piece = new byte[PieceBytes];
        long offset = 0;
        for (int read = file.Read(0, piece); read > 0; read = file.Read(offset, piece))
        {
            cancellation.ThrowIfCancellationRequested();
            yield return piece.AsMemory(0, read);
            offset += read;
            // Let other work run on this thread.
            await Task.Yield();
        }
    }

    /// <inheritdoc/>
    public Task DeleteAsync(string name, CancellationToken cancellation)
    {
        IDisk disk = newDisk();
        disk.Delete(Path.Combine(directory, name));
        disk.SyncDirectory(directory);
        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        // There is nothing to dispose: no file handles stay open between calls.
    }

    /// <summary>
    /// Returns a target for the same directory that leaves the member's disk reserves free if they share a file system.
    /// </summary>
    internal DirectoryTarget Sparing(Func<IReadOnlyList<DiskReserve>> reserves) =>
        new(directory, newDisk) { _reserves = reserves };

    private static bool IsFull(DiskFailedException error) =>
        FileErrors.FullReasons.Any(reason => error.Reason.StartsWith(reason, StringComparison.Ordinal));

    private PartFile Create(IDisk disk, string name, long bytes)
    {
        if (!disk.DirectoryExists(directory))
            disk.CreateDirectoryDurably(directory);
        // Remove partial files that a killed process left.
        List<string> partial = [];
        disk.Visit(directory, file =>
        {
            if (IsUnfinished(file, name))
                partial.Add(file);
        });
        foreach (string unfinished in partial)
            disk.Delete(Path.Combine(directory, unfinished));
        // The size of a compressed backup is unknown, so its space is checked while it grows.
        bool isCompressed = BackupName.Parse(name) is { IsCompressed: true };
        if (!isCompressed)
            RequireSpace(disk, bytes, "bytes");
        Action<long>? beforeWrite = isCompressed ? more => RequireSpace(disk, more, "more bytes") : null;
        return new PartFile(disk, newDisk, Path.Combine(directory, name), beforeWrite);
    }

    private void RequireSpace(IDisk disk, long bytes, string unit)
    {
        // Leave 125% of the member's disk reserve free, so that a backup does not bring the member close to NOSPACE.
        long reserved = _reserves().Where(reserve => SharesVolume(disk, reserve.Directory))
            .Select(static reserve => reserve.Bytes + (reserve.Bytes / 4)).DefaultIfEmpty().Max();
        long free = disk.FreeBytes(directory);
        if (free - reserved >= bytes)
            return;
        string shared = reserved == 0 ? "" : $", {reserved} of them reserved for the member's data on the same volume";
        throw new DestinationFullException(
            $"not enough space in {directory}: the file needs {bytes} {unit} and {free} are free{shared}; "
            + "add space, lower --backup-retention, or delete the backups of earlier histories");
    }

    /// <summary>
    /// Returns whether another directory shares free space with this one. Comparing devices would miss overlays,
    /// subvolumes and ZFS datasets.
    /// </summary>
    private bool SharesVolume(IDisk disk, string other)
    {
        (long before, long theirs, long after) =
            (disk.FreeBytes(directory), disk.FreeBytes(other), disk.FreeBytes(directory));
        return Math.Min(before, after) - theirs < SameVolumeToleranceBytes
            && theirs - Math.Max(before, after) < SameVolumeToleranceBytes;
    }

    /// <summary>
    /// Returns whether a file is a partial file of the same member, cluster and type as <c>name</c>. Other partial
    /// files may still be in use.
    /// </summary>
    private static bool IsUnfinished(string file, string name) =>
        file.EndsWith(UnfinishedSuffix, StringComparison.Ordinal)
        && (BackupName.Parse(file[..^UnfinishedSuffix.Length]) is null) == (BackupName.Parse(name) is null)
        && BackupName.OfFile(file[..^UnfinishedSuffix.Length]) is { } unfinished && BackupName.OfFile(name) is { } next
        && unfinished.Member == next.Member && unfinished.Cluster == next.Cluster;

    private sealed class PartFile(IDisk disk, Func<IDisk> newDisk, string path, Action<long>? requireSpace)
        : IBackupFile
    {
        // Sync often, so that WAL fsyncs on the same disk never wait long.
        private const long BytesPerSync = 8 << 20;

        private readonly IDiskFile _file = disk.Open(path + UnfinishedSuffix, DiskOpenMode.Create);
        private long _length;
        private long _synced;
        private long _allowed;
        private bool _isComplete;

        public Task WriteAsync(ReadOnlyMemory<byte> bytes, CancellationToken cancellation) => Run(() =>
        {
            if (requireSpace is not null && _length + bytes.Length > _allowed)
            {
                long step = Math.Max(bytes.Length, PieceBytes);
                requireSpace(step);
                _allowed = _length + step;
            }
            _file.Write(_length, bytes.Span);
            _length += bytes.Length;
            if (_length - _synced >= BytesPerSync)
                Sync();
        });

        public Task CompleteAsync(CancellationToken cancellation) => Run(() =>
        {
            Sync();
            _file.Dispose();
            disk.Rename(path + UnfinishedSuffix, path);
            disk.SyncDirectory(Path.GetDirectoryName(path)!);
            _isComplete = true;
        });

        public ValueTask DisposeAsync()
        {
            _file.Dispose();
            if (_isComplete)
                return ValueTask.CompletedTask;
            try
            {
                // Delete through a new disk object, because one that has failed rejects every further change.
                newDisk().Delete(path + UnfinishedSuffix);
            }
            catch (IOException)
            {
                // The next backup attempt removes the partial file.
            }
            return ValueTask.CompletedTask;
        }

        private static Task Run(Action change)
        {
            try
            {
                change();
                return Task.CompletedTask;
            }
            catch (DiskFailedException error) when (IsFull(error))
            {
                throw new DestinationFullException(error.Summary, error);
            }
        }

        private void Sync()
        {
            _file.Sync();
            _synced = _length;
        }
    }
}
