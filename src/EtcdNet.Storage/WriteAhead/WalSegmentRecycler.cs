using EtcdNet.Storage.Disk;

namespace EtcdNet.Storage.WriteAhead;

/// <summary>A released segment that waits to be overwritten.</summary>
/// <param name="Path">Its temporary name. Every release of EtcdNet deletes such files at startup.</param>
/// <param name="Seed">A checksum seed with which nothing in the file passes as a frame.</param>
internal sealed record WalSpare(string Path, uint Seed);

/// <summary>
/// Keeps a few released segments as spares, whose blocks need no zeroing, and deletes the rest. It works in the
/// background: reading or freeing 64 MiB takes tens of milliseconds, which must not delay a commit. Thread-safe.
/// </summary>
internal sealed class WalSegmentRecycler(IDisk disk, string directory, WalOptions options) : IDisposable
{
    /// <summary>A checkpoint releases one segment on average, but sometimes none and then two.</summary>
    internal const int SparesMax = 2;

    /// <summary>Spares are kept only while this many segments would fit, which is well above the reserve.</summary>
    internal const int FreeSegmentsMin = 16;

    private readonly Lock _gate = new();
    private readonly Queue<WalSpare> _spares = new();
    private Task _running = Task.CompletedTask;
    private volatile bool _isClosing;
    private volatile bool _isUrgent;
    private int _pending;

    /// <summary>Whether files are waiting to be recycled or deleted.</summary>
    internal bool IsBusy => Volatile.Read(ref _pending) > 0;

    internal int SpareCount
    {
        get
        {
            lock (_gate)
                return _spares.Count;
        }
    }

    private bool WantsSpare =>
        options is { Recycles: true, UnsafeNoSync: false } && !_isClosing && !_isUrgent && SpareCount < SparesMax;

    private bool HasRoom =>
        disk.FreeBytes(directory) / FreeSegmentsMin >= options.SegmentBytes
        && disk.FreeFiles(directory) >= 2 * DiskSpaceGuard.ReserveFiles;

    /// <summary>
    /// Queues a segment for removal. Segments are removed in order, because a gap would look like corruption after a
    /// crash.
    /// </summary>
    /// <exception cref="DiskFailedException">
    /// Thrown only if background work is disabled. Otherwise the next write reports the failure.
    /// </exception>
    internal void Remove(string name) => Enqueue(() => RemoveNow(name));

    /// <summary>Hands over the oldest spare, if there is one.</summary>
    internal WalSpare? TakeSpare()
    {
        lock (_gate)
            return _spares.TryDequeue(out WalSpare? spare) ? spare : null;
    }

    /// <summary>Deletes the spares unless the volume has plenty of space.</summary>
    internal void TrimSpares()
    {
        if (SpareCount > 0 && !HasRoom)
            DeleteSpares();
    }

    /// <summary>Deletes the spares, and all released files without pauses until the queue has drained.</summary>
    internal void Hurry()
    {
        _isUrgent = true;
        DeleteSpares();
    }

    /// <summary>Waits until all queued segments and the spares are deleted.</summary>
    public void Dispose()
    {
        _isClosing = true;
        Try(DeleteSpares);
        Volatile.Read(ref _running).Wait();
    }

    private static void Try(Action work)
    {
        try
        {
            work();
        }
        catch (DiskFailedException)
        {
            // The disk has reported the failure. The next startup removes what is left of the file.
        }
    }

    private void Enqueue(Action work)
    {
        Interlocked.Increment(ref _pending);
        if (!options.PrepareAhead)
        {
            Run();
            return;
        }

        lock (_gate)
        {
            _running = _running.ContinueWith(
                _ => Try(Run), CancellationToken.None, TaskContinuationOptions.LongRunning, TaskScheduler.Default);
        }

        void Run()
        {
            try
            {
                work();
            }
            finally
            {
                if (Interlocked.Decrement(ref _pending) == 0)
                    _isUrgent = false;
            }
        }
    }

    private void DeleteSpares()
    {
        lock (_gate)
        {
            while (TakeSpare() is { } spare)
                Enqueue(() => Delete(spare.Path));
        }
    }

    private void Delete(string path) => disk.DeleteInSteps(path, () => _isClosing || _isUrgent);

    // Renames the file first, because a truncated or overwritten segment would look like corruption.
    private void RemoveNow(string name)
    {
        string path = Path.Combine(directory, name);
        string temporary = path + DiskExtensions.TemporarySuffix;
        if (!disk.FileExists(path))
            return;
        disk.Rename(path, temporary);
        disk.SyncDirectory(directory);
        WalSpare? spare = WantsSpare ? TryMakeSpare(temporary) : null;
        lock (_gate)
        {
            if (spare is not null && WantsSpare)
            {
                _spares.Enqueue(spare);
                return;
            }
        }

        Delete(temporary);
    }

    private WalSpare? TryMakeSpare(string path)
    {
        try
        {
            using IDiskFile file = disk.Open(path, DiskOpenMode.Read);
            if (!file.OverwritesInPlace || file.Length != options.SegmentBytes || !HasRoom)
                return null;
            // A random seed is not enough. A client can fill a segment with millions of frames for different seeds, and
            // a single match would make recovery report corruption.
            uint seed = options.NewSeed();
            if (new WalFrameSearch(file, seed).FindLastEnd(0, file.Length) > 0)
                return null;
            // The page cache may hold the file in large units, and a sync processes a dirty unit in full.
            file.DropCache(0);
            return new WalSpare(path, seed);
        }
        catch (IOException e) when (e is not DiskFailedException)
        {
            // A file that cannot be read must not hold new entries.
            return null;
        }
    }
}
