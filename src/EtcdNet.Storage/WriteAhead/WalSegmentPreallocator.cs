using EtcdNet.Storage.Disk;

namespace EtcdNet.Storage.WriteAhead;

/// <summary>
/// Preallocates segment files in the background. Reserving 64 MiB takes tens of milliseconds, which must not delay a
/// commit. Syncing a fixed-size file also avoids a size update, which halves the device writes.
/// </summary>
/// <remarks>
/// On a nearly full disk, segments are created on demand and are smaller, because the deletes and compactions that free
/// space must still be logged. The WAL fails only if the smallest segment does not fit.
/// </remarks>
internal sealed class WalSegmentPreallocator(IDisk disk, string directory, WalOptions options) : IDisposable
{
    // The minimum segment size on a nearly full disk. Smaller segments would need too many extra syncs for the space
    // that they save.
    private const int ScarceBytesMin = 1 << 20;

    private Task<(IDiskFile File, string Path)?>? _next;
    private int _made;

    /// <summary>Receives the released segments, and supplies spares instead of new files.</summary>
    internal WalSegmentRecycler Recycler { get; } = new(disk, directory, options);

    /// <summary>
    /// Starts preallocating the next file, unless that has already begun, there is a spare or the disk lacks space. A
    /// later call tries again.
    /// </summary>
    internal void Prepare()
    {
        bool isMissing = _next is null or { IsCompletedSuccessfully: true, Result: null } && Recycler.SpareCount == 0;
        if (options.PrepareAhead && isMissing && HasRoomFor(options.SegmentBytes) && disk.FreeFiles(directory) > 1)
            _next = Task.Factory.StartNew(() => TryMake(options.SegmentBytes), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
    }

    /// <summary>
    /// Returns the next file, which is allocated and synced but still has a temporary name. It normally has the
    /// configured size, but may be smaller on a nearly full disk.
    /// </summary>
    /// <param name="bytesMin">The minimum size, which may exceed the configured size.</param>
    /// <param name="seed">The checksum seed to use in the file.</param>
    /// <param name="isRecycled">Whether the file holds stale bytes instead of zeros.</param>
    /// <exception cref="DiskFailedException">The disk is full.</exception>
    internal (IDiskFile File, string Path) Take(int bytesMin, out uint seed, out bool isRecycled)
    {
        (seed, isRecycled) = (options.NewSeed(), false);
        (IDiskFile File, string Path)? next = _next?.GetAwaiter().GetResult();
        _next = null;
        if (next is { } ready)
        {
            if (ready.File.Length >= bytesMin || ready.File.TryAllocate(bytesMin))
                return ready;
            Remove(ready);
        }

        // Someone may have deleted the spare, because it looks like a leftover.
        if (bytesMin <= options.SegmentBytes && Recycler.TakeSpare() is { } spare && disk.FileExists(spare.Path))
        {
            (seed, isRecycled) = (spare.Seed, true);
            return (disk.Open(spare.Path, DiskOpenMode.ReadWrite), spare.Path);
        }

        int usual = Math.Max(options.SegmentBytes, bytesMin);
        int smallest = Math.Max(bytesMin, Math.Min(options.SegmentBytes, ScarceBytesMin));
        for (int bytes = usual; bytes > smallest; bytes /= 2)
        {
            if (HasRoomFor(bytes) && TryMake(bytes) is { } made)
                return made;
        }

        (IDiskFile File, string Path) last = Create();
        last.File.Allocate(smallest);
        last.File.Sync();
        return last;
    }

    public void Dispose()
    {
        Recycler.Dispose();
        if (_next is null)
            return;
        try
        {
            if (_next.GetAwaiter().GetResult() is { } unused)
                Remove(unused);
        }
        catch (DiskFailedException)
        {
            // The unused file held no data, and the WAL is closing.
        }
    }

    // Leaves half of the free space for the store.
    private bool HasRoomFor(int bytes) => disk.FreeBytes(directory) / 2 >= bytes;

    private (IDiskFile File, string Path)? TryMake(int bytes)
    {
        (IDiskFile File, string Path) made = Create();
        if (!made.File.TryAllocate(bytes))
        {
            Remove(made);
            return null;
        }

        made.File.Sync();
        return made;
    }

    private (IDiskFile File, string Path) Create()
    {
        string path = Path.Combine(directory, $"next-{_made++}{DiskExtensions.TemporarySuffix}");
        return (disk.Open(path, DiskOpenMode.Create), path);
    }

    private void Remove((IDiskFile File, string Path) made)
    {
        made.File.Dispose();
        disk.Delete(made.Path);
    }
}
