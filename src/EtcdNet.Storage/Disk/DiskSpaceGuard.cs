namespace EtcdNet.Storage.Disk;

/// <summary>The space that must stay free on a file system.</summary>
/// <param name="Directory">Any directory on the file system.</param>
/// <param name="Bytes">The size of the reserve.</param>
public readonly record struct DiskReserve(string Directory, long Bytes);

/// <summary>
/// Keeps a reserve of free space and inodes, so that neither the WAL nor the store runs into ENOSPC. Requests that grow
/// the data are rejected before they are proposed. The guard queries the file system once per second, or sooner after
/// heavy writes. The WAL and the store may be on different disks, and each needs a reserve. Thread-safe.
/// </summary>
/// <param name="disk">The file system.</param>
/// <param name="reserves">The reserves to keep. The store's reserve comes first.</param>
/// <param name="time">The clock.</param>
/// <param name="written">An optional counter that changes by the number of bytes written.</param>
public sealed class DiskSpaceGuard(IDisk disk, IReadOnlyList<DiskReserve> reserves, TimeProvider time, Func<long>? written = null)
{
    /// <summary>
    /// The number of inodes to keep free. It covers the WAL segments, store files and manifests that may be created
    /// before writes are rejected, plus a margin.
    /// </summary>
    public const long ReserveFiles = 32;

    // The files that may be created during one step of maintenance: a store file, a manifest, a marker, a WAL segment.
    private const int StepFilesMax = 4;

    // The file system is queried again after 1/16 of a reserve has been written.
    private const int UnseenShare = 16;

    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(1);
    private readonly DiskShortage[] _found = new DiskShortage[reserves.Count];
    private readonly long _unseenBytesMax = reserves.Min(static reserve => reserve.Bytes) / UnseenShare;
    private readonly Lock _lock = new();
    private long _refreshedAt = long.MinValue;
    private long _writtenThen;

    /// <summary>Returns an addition to the store's reserve that changes at run time. It must be thread-safe.</summary>
    public Func<long>? ExtraStoreBytes { get; init; }

    /// <summary>
    /// Whether all reserves are intact. If not, requests that grow the data must be rejected, while deletes, compaction
    /// and reads continue.
    /// </summary>
    public bool HasRoom => FindShortage(0) is null;

    /// <summary>
    /// Whether the free space is at least 1.5 times the reserve on each file system. If not, the member should reclaim
    /// space before it has to reject writes.
    /// </summary>
    public bool HasEnoughFreeSpace
    {
        get
        {
            lock (_lock)
            {
                RefreshIfStale();
                return Array.TrueForAll(_found, static found => found.FreeBytes - found.NeededBytes >= found.NeededBytes / 2);
            }
        }
    }

    /// <summary>
    /// Returns a shortage if the WAL's file system has less than 1.5 times the reserved bytes or inodes free, and null
    /// otherwise. It always queries the file system instead of using cached figures.
    /// </summary>
    public DiskShortage? FindLowWalSpace()
    {
        (string directory, long reserve) = reserves[^1];
        var found = new DiskShortage(
            directory, disk.FreeBytes(directory), reserve + (reserve / 2), disk.FreeFiles(directory));
        return found.FreeBytes < found.NeededBytes || found.FreeFiles < ReserveFiles * 3 / 2 ? found : null;
    }

    /// <summary>The number of bytes that must stay free in the store's directory.</summary>
    public long StoreReserveBytes => reserves[0].Bytes + (ExtraStoreBytes?.Invoke() ?? 0);

    /// <summary>The free space of the store's volume above its reserve.</summary>
    public long SpareStoreBytes => FreeBytes(reserves[0]) - StoreReserveBytes;

    /// <summary>Whether half of the store's reserve is free right now, so that collection may move records.</summary>
    public bool HasSpaceToCollect => HasBytes(StoreReserveBytes / 2);

    /// <summary>Returns the reserves with their current sizes. The store's reserve comes first.</summary>
    public IReadOnlyList<DiskReserve> CurrentReserves()
    {
        var current = new DiskReserve[reserves.Count];
        for (int i = 0; i < current.Length; i++)
            current[i] = CurrentReserve(i);
        return current;
    }

    /// <summary>Returns the current free space on the file system of a reserve.</summary>
    public long FreeBytes(DiskReserve reserve) => disk.FreeBytes(reserve.Directory);

    /// <summary>Returns the current free inodes on the file system of a reserve.</summary>
    public long FreeFiles(DiskReserve reserve) => disk.FreeFiles(reserve.Directory);

    /// <summary>
    /// Returns whether the given number of bytes, and the inodes to write them, are free for the store right now,
    /// ignoring the reserve. Optional work must check this first, because a failed write stops the member.
    /// </summary>
    public bool HasBytes(long count) => FreeBytes(reserves[0]) >= count && FreeFiles(reserves[0]) >= StepFilesMax;

    /// <summary>
    /// Returns the reserve that would fall short if <paramref name="bytesInFlight"/> more bytes were written, or null
    /// if all reserves would stay intact.
    /// </summary>
    public DiskShortage? FindShortage(long bytesInFlight)
    {
        lock (_lock)
        {
            RefreshIfStale();
            if (Find(bytesInFlight) is null)
                return null;
            // Files may have been deleted since the last query. Never reject a write on stale figures.
            Refresh();
            return Find(bytesInFlight);
        }
    }

    /// <summary>Returns whether writing the in-flight bytes would leave less than 1.25 times a reserve.</summary>
    public bool IsTight(long bytesInFlight)
    {
        lock (_lock)
        {
            RefreshIfStale();
            if (!WouldBeTight(bytesInFlight))
                return false;
            Refresh();
            return WouldBeTight(bytesInFlight);
        }
    }

    private DiskReserve CurrentReserve(int index) =>
        index == 0 ? reserves[0] with { Bytes = StoreReserveBytes } : reserves[index];

    private bool WouldBeTight(long bytesInFlight)
    {
        foreach (DiskShortage found in _found)
        {
            if (found.FreeBytes - bytesInFlight < found.NeededBytes + (found.NeededBytes / 4) || found.FreeFiles < ReserveFiles)
                return true;
        }

        return false;
    }

    private DiskShortage? Find(long bytesInFlight)
    {
        foreach (DiskShortage found in _found)
        {
            if (found.FreeBytes - bytesInFlight < found.NeededBytes || found.FreeFiles < ReserveFiles)
                return found with { NeededBytes = found.NeededBytes + bytesInFlight };
        }

        return null;
    }

    private void RefreshIfStale()
    {
        if (_refreshedAt == long.MinValue || time.GetElapsedTime(_refreshedAt) >= s_interval
            || Math.Abs((written?.Invoke() ?? 0) - _writtenThen) > _unseenBytesMax)
            Refresh();
    }

    private void Refresh()
    {
        (_refreshedAt, _writtenThen) = (time.GetTimestamp(), written?.Invoke() ?? 0);
        for (int i = 0; i < _found.Length; i++)
        {
            (string directory, long bytes) = CurrentReserve(i);
            _found[i] = new DiskShortage(directory, disk.FreeBytes(directory), bytes, disk.FreeFiles(directory));
        }
    }
}

/// <summary>Describes a directory that lacks the free space or inodes that a member needs.</summary>
/// <param name="Directory">The affected directory.</param>
/// <param name="FreeBytes">The available space.</param>
/// <param name="NeededBytes">The required space.</param>
/// <param name="FreeFiles">The available inodes. <see cref="DiskSpaceGuard.ReserveFiles"/> are required.</param>
public readonly record struct DiskShortage(string Directory, long FreeBytes, long NeededBytes, long FreeFiles)
{
    /// <inheritdoc/>
    public override string ToString() => FreeBytes < NeededBytes
        ? $"{Directory} has {FreeBytes} bytes free and needs {NeededBytes}"
        : $"{Directory} has {FreeFiles} free inodes and needs {DiskSpaceGuard.ReserveFiles}";
}
