using EtcdNet.Storage.Disk;

namespace EtcdNet.Testing;

/// <summary>How power loss affects unsynced writes.</summary>
public enum TornWrites
{
    /// <summary>All unsynced changes are lost.</summary>
    LoseAll,

    /// <summary>Each unsynced 512-byte sector and directory entry is kept or lost independently.</summary>
    LoseSectors,
}

/// <summary>
/// An in-memory disk with fault injection that loses unsynced data in a simulated crash. A new directory entry is
/// durable only after its directory is synced. Thread-safe.
/// </summary>
/// <remarks>
/// A failed file sync behaves as on Linux: the data stays readable but is marked clean, so later syncs skip it and
/// power loss can discard it. As on ext4, later writes to those sectors are affected too, until the cache is dropped.
/// After a failed directory sync, the next sync persists the entries, because journaling file systems reject changes
/// until they are remounted.
/// </remarks>
public sealed partial class SimDisk : IDisk
{
    private const int SectorBytes = 512;
    private const int PageBytes = 4096;
    private readonly Lock _lock = new();
    private Dictionary<string, SimFile> _names = new(StringComparer.Ordinal);
    private Dictionary<string, SimFile> _durableNames = new(StringComparer.Ordinal);
    private readonly HashSet<string> _directories = new(StringComparer.Ordinal) { "/" };
    private readonly HashSet<string> _locks = new(StringComparer.Ordinal);
    private readonly List<(string Operation, string Path)> _refused = [];
    private DiskFailedException? _failure;
    private Action<DiskFailedException>? _report;
    private int _incarnation;

    /// <summary>Called with the operation name and path before each change. Throw from it to inject a fault.</summary>
    public Action<string, string>? BeforeChange { get; set; }

    /// <summary>The number of changes so far, including failed ones.</summary>
    public long Changes { get; private set; }

    /// <summary>The failure that made the disk reject all further changes, or null.</summary>
    public DiskFailedException? StoppedBy
    {
        get
        {
            lock (_lock)
                return _failure;
        }
    }

    /// <summary>The operations that were rejected after <see cref="StoppedBy"/> was set.</summary>
    public IReadOnlyList<(string Operation, string Path)> Refused
    {
        get
        {
            lock (_lock)
                return [.. _refused];
        }
    }

    /// <summary>The value that <see cref="FreeBytes"/> returns.</summary>
    public long Free { get; set; } = long.MaxValue;

    /// <summary>Overrides <see cref="FreeBytes"/> per directory, to simulate separate volumes.</summary>
    public Func<string, long>? FreeIn { get; set; }

    /// <summary>The value that <see cref="FreeFiles"/> returns.</summary>
    public long FilesLeft { get; set; } = long.MaxValue;

    /// <summary>Makes <see cref="IDiskFile.OverwritesInPlace"/> false, as on Btrfs, ZFS and Windows.</summary>
    public bool CopiesOnWrite { get; set; }

    /// <summary>Makes <see cref="IDiskFile.DropCache"/> do nothing, to simulate a bug.</summary>
    public bool KeepsCache { get; set; }

    /// <summary>
    /// Called with the path on each writeback of a file range. Returning a task injects a failure: the data is
    /// immediately marked clean, and only this caller gets the error, after the task completes.
    /// </summary>
    public Func<string, Task?>? FailsWriteOut { get; set; }

    /// <summary>Called before every read of a file with its path and offset; may throw an <see cref="IOException"/>.</summary>
    public Action<string, long>? BeforeRead { get; set; }

    /// <summary>Called before each read without the disk's lock, so it may block.</summary>
    public Action? DelayRead { get; set; }

    /// <summary>
    /// Simulates power loss. Invalidates open files and discards unsynced data as <paramref name="torn"/> specifies.
    /// </summary>
    public void Crash(Random random, TornWrites torn = TornWrites.LoseSectors)
    {
        lock (_lock)
        {
            Kill();
            foreach (SimFile file in _names.Values.Concat(_durableNames.Values).Distinct().ToList())
                file.Crash(random, torn);
            HashSet<SimFile> named = [.. _durableNames.Values];
            foreach (string path in _names.Keys.Union(_durableNames.Keys).ToList())
            {
                _names.TryGetValue(path, out SimFile? now);
                _durableNames.TryGetValue(path, out SimFile? durable);
                bool keepNew = torn == TornWrites.LoseSectors && random.Next(2) == 0;
                SimFile? survivor = ReferenceEquals(now, durable) || keepNew ? now : durable;
                if (survivor is null)
                    _durableNames.Remove(path);
                else
                    _durableNames[path] = survivor;
            }

            // A journal makes renames atomic.
            foreach ((string path, SimFile file) in _names.Where(pair => named.Contains(pair.Value) && !_durableNames.ContainsValue(pair.Value)).ToList())
                _durableNames[path] = file;
            _names = new Dictionary<string, SimFile>(_durableNames, StringComparer.Ordinal);
        }
    }

    /// <summary>
    /// Simulates kill -9. Invalidates open files and releases locks. Unsynced data stays in the page cache, where power
    /// loss can still discard it.
    /// </summary>
    public void Kill()
    {
        lock (_lock)
        {
            _incarnation++;
            (_failure, _report) = (null, null);
            _locks.Clear();
            BeforeChange = null;
            BeforeRead = null;
            FailsWriteOut = null;
        }
    }

    /// <summary>
    /// Simulates memory pressure by evicting some clean pages, so that readers see the on-disk contents.
    /// </summary>
    public void DropCleanPages(Random random)
    {
        lock (_lock)
        {
            foreach (SimFile file in _names.OrderBy(static pair => pair.Key, StringComparer.Ordinal).Select(static pair => pair.Value))
                file.DropClean(random);
        }
    }

    /// <summary>Returns a copy of the disk in which all current contents are durable.</summary>
    public SimDisk Clone()
    {
        lock (_lock)
        {
            var copy = new SimDisk();
            copy._directories.UnionWith(_directories);
            foreach ((string path, SimFile file) in _names)
                copy._names[path] = copy._durableNames[path] = file.Copy();
            return copy;
        }
    }

    /// <summary>Modifies a file's bytes directly, to simulate bit rot.</summary>
    public void Corrupt(string path, Action<byte[]> change)
    {
        lock (_lock)
            _names[path].Corrupt(change);
    }

    /// <summary>Creates or replaces a file directly and durably, as if an operator had copied it.</summary>
    public void Put(string path, byte[] bytes)
    {
        lock (_lock)
        {
            if (!_names.TryGetValue(path, out SimFile? file))
                _names[path] = _durableNames[path] = file = new SimFile();
            file.Replace(bytes);
        }
    }

    /// <summary>Deletes a file directly and durably.</summary>
    public void Lose(string path)
    {
        lock (_lock)
        {
            _names.Remove(path);
            _durableNames.Remove(path);
        }
    }

    /// <summary>Paths of all files, in ordinal order.</summary>
    public IReadOnlyList<string> Files()
    {
        lock (_lock)
            return [.. _names.Keys.Order(StringComparer.Ordinal)];
    }

    /// <summary>Returns a file's contents.</summary>
    public byte[] Bytes(string path)
    {
        lock (_lock)
            return _names[path].ToArray();
    }

    /// <inheritdoc/>
    public void OnFailure(Action<DiskFailedException>? report)
    {
        lock (_lock)
        {
            _report = report;
            if (_failure is not null)
                report?.Invoke(_failure);
        }
    }

    /// <inheritdoc/>
    public IDiskFile Open(string path, DiskOpenMode mode)
    {
        lock (_lock)
        {
            if (mode == DiskOpenMode.Create)
            {
                Change("open", path);
                var made = new SimFile();
                _names[path] = made;
                return new Handle(this, path, made, _incarnation);
            }

            return _names.TryGetValue(path, out SimFile? file)
                ? new Handle(this, path, file, _incarnation)
                : throw new FileNotFoundException($"{path} does not exist", path);
        }
    }

    /// <inheritdoc/>
    public bool FileExists(string path)
    {
        lock (_lock)
            return _names.ContainsKey(path);
    }

    /// <inheritdoc/>
    public bool DirectoryExists(string path)
    {
        lock (_lock)
            return _directories.Contains(path);
    }

    /// <inheritdoc/>
    /// <remarks>Directories are durable immediately, because the tests cover only file durability.</remarks>
    public void CreateDirectory(string path)
    {
        lock (_lock)
        {
            Change("mkdir", path);
            _directories.Add(path);
        }
    }

    /// <inheritdoc/>
    public IReadOnlyList<string> List(string directory)
    {
        lock (_lock)
        {
            return [.. _names.Keys.Concat(_directories).Where(path => path != "/" && Path.GetDirectoryName(path) == directory)
                .Select(path => Path.GetFileName(path)).Order(StringComparer.Ordinal)];
        }
    }

    /// <inheritdoc/>
    public void Rename(string from, string to)
    {
        lock (_lock)
        {
            Change("rename", from);
            if (_directories.Contains(from))
            {
                RenameDirectory(from, to);
                return;
            }

            _names[to] = _names[from];
            _names.Remove(from);
        }
    }

    private void RenameDirectory(string from, string to)
    {
        foreach (Dictionary<string, SimFile> names in new[] { _names, _durableNames })
        {
            foreach (string name in names.Keys.Where(name => name.StartsWith(from + '/', StringComparison.Ordinal)).ToList())
            {
                names[to + name[from.Length..]] = names[name];
                names.Remove(name);
            }
        }

        foreach (string name in _directories.Where(name => name == from || name.StartsWith(from + '/', StringComparison.Ordinal)).ToList())
        {
            _directories.Remove(name);
            _directories.Add(to + name[from.Length..]);
        }
    }

    /// <inheritdoc/>
    public void Delete(string path)
    {
        lock (_lock)
        {
            Change("unlink", path);
            _names.Remove(path);
        }
    }

    /// <inheritdoc/>
    public void DeleteDirectory(string path)
    {
        lock (_lock)
        {
            Change("rmdir", path);
            _directories.Remove(path);
        }
    }

    /// <inheritdoc/>
    public void SyncDirectory(string path)
    {
        lock (_lock)
        {
            Change("fsync", path);
            foreach (string gone in _durableNames.Keys.Where(name => Path.GetDirectoryName(name) == path && !_names.ContainsKey(name)).ToList())
                _durableNames.Remove(gone);
            foreach ((string name, SimFile file) in _names)
            {
                if (Path.GetDirectoryName(name) == path)
                    _durableNames[name] = file;
            }
        }
    }

    /// <inheritdoc/>
    public long FreeBytes(string directory) => FreeIn?.Invoke(directory) ?? Free;

    /// <inheritdoc/>
    public long FreeFiles(string directory) => FilesLeft;

    /// <inheritdoc/>
    public IDisposable? TryLock(string path)
    {
        lock (_lock)
        {
            if (!_locks.Add(path))
                return null;
            if (!_names.ContainsKey(path))
                _names[path] = _durableNames[path] = new SimFile();
            return new Unlock(this, path);
        }
    }

    /// <inheritdoc/>
    public bool HasRecordLock(string path) => false;

    /// <inheritdoc/>
    public bool IsLinkOrMountPoint(string directory) => false;

    private void Change(string operation, string path, Action? failed = null)
    {
        if (_failure is not null)
        {
            _refused.Add((operation, path));
            throw new DiskFailedException(_failure.Operation, _failure.Path, "an earlier failure stopped this disk", _failure);
        }

        Changes++;
        try
        {
            BeforeChange?.Invoke(operation, path);
        }
        catch (DiskFailedException e)
        {
            failed?.Invoke();
            Fail(e);
            throw;
        }
    }

    private DiskFailedException Fail(DiskFailedException failure)
    {
        if (_failure is null)
        {
            _failure = failure;
            _report?.Invoke(failure);
        }

        return failure;
    }

    private sealed class Unlock(SimDisk disk, string path) : IDisposable
    {
        public void Dispose()
        {
            lock (disk._lock)
                disk._locks.Remove(path);
        }
    }
}
