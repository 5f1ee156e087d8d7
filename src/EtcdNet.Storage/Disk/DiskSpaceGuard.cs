namespace EtcdNet.Storage.Disk;

/// <summary>What has to stay free in a directory.</summary>
/// <param name="Directory">Any directory of the file system concerned.</param>
/// <param name="Bytes">How much.</param>
public readonly record struct DiskReserve(string Directory, long Bytes);

/// <summary>
/// Keeps a reserve of free space and of free files (inodes), so that neither the log nor the store ever meets "no space
/// left": requests that grow the data are refused before they are proposed. Asks the file system once per interval, and
/// sooner when much was written meanwhile. Log and store may be on different disks: both need it. Any thread.
/// </summary>
/// <param name="disk">The file system.</param>
/// <param name="reserves">What has to stay free, and where; the store's directory comes first.</param>
/// <param name="time">Clock.</param>
/// <param name="written">An optional counter that changes by the number of bytes written.</param>
public sealed class DiskSpaceGuard(IDisk disk, IReadOnlyList<DiskReserve> reserves, TimeProvider time, Func<long>? written = null)
{
    /// <summary>Log segments, store files and manifests that may be made before a refusal takes effect, and some more.</summary>
    public const long ReserveFiles = 32;

    // Share of a reserve that may be written before the file system is asked again.
    private const int UnseenShare = 16;

    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(1);
    private readonly DiskShortage[] _found = new DiskShortage[reserves.Count];
    private readonly long _unseenBytesMax = reserves.Min(static reserve => reserve.Bytes) / UnseenShare;
    private readonly Lock _lock = new();
    private long _askedAt = long.MinValue;
    private long _writtenThen;

    /// <summary>False: refuse what grows the data; deletions, compaction and reads go on.</summary>
    public bool HasRoom => FindShortage(0) is null;

    /// <summary>
    /// False: there is less than one and a half times a reserve. What can be given back should be, before writes have to be refused.
    /// </summary>
    public bool HasAmpleRoom
    {
        get
        {
            lock (_lock)
            {
                Ask();
                return Array.TrueForAll(_found, static found => found.FreeBytes - found.NeededBytes >= found.NeededBytes / 2);
            }
        }
    }

    /// <summary>
    /// Describes the WAL's volume if it has less than one and a half times its reserve or its reserved inodes free.
    /// Returns null otherwise. Always asks the file system.
    /// </summary>
    public DiskShortage? FindLowWalSpace()
    {
        (string directory, long reserve) = reserves[^1];
        var found = new DiskShortage(
            directory, disk.FreeBytes(directory), reserve + (reserve / 2), disk.FreeFiles(directory));
        return found.FreeBytes < found.NeededBytes || found.FreeFiles < ReserveFiles * 3 / 2 ? found : null;
    }

    /// <summary>The number of bytes that must stay free in the store's directory.</summary>
    public long StoreReserveBytes => reserves[0].Bytes;

    /// <summary>Half of the store's reserve is free, as of this moment: records may be moved to make room.</summary>
    public bool HasRoomToWork => HasBytes(reserves[0].Bytes / 2);

    /// <summary>What is free where a reserve is kept, as of this moment.</summary>
    public long FreeBytes(DiskReserve reserve) => disk.FreeBytes(reserve.Directory);

    /// <summary>So many bytes are free for the store, as of this moment, whatever should be left of them.</summary>
    public bool HasBytes(long count) => disk.FreeBytes(reserves[0].Directory) >= count;

    /// <summary>What is missing, if anything is, when so many bytes more are on their way to the disk.</summary>
    public DiskShortage? FindShortage(long bytesUnderWay)
    {
        lock (_lock)
        {
            Ask();
            if (Find(bytesUnderWay) is null)
                return null;
            // Files may have been given back since, and nothing may be refused for want of room that is there.
            AskNow();
            return Find(bytesUnderWay);
        }
    }

    /// <summary>True when so many bytes more would leave less than one and a quarter of a reserve: it will soon be touched.</summary>
    public bool IsTight(long bytesUnderWay)
    {
        lock (_lock)
        {
            Ask();
            if (!WouldBeTight(bytesUnderWay))
                return false;
            AskNow();
            return WouldBeTight(bytesUnderWay);
        }
    }

    private bool WouldBeTight(long bytesUnderWay)
    {
        foreach (DiskShortage found in _found)
        {
            if (found.FreeBytes - bytesUnderWay < found.NeededBytes + (found.NeededBytes / 4) || found.FreeFiles < ReserveFiles)
                return true;
        }

        return false;
    }

    private DiskShortage? Find(long bytesUnderWay)
    {
        foreach (DiskShortage found in _found)
        {
            if (found.FreeBytes - bytesUnderWay < found.NeededBytes || found.FreeFiles < ReserveFiles)
                return found with { NeededBytes = found.NeededBytes + bytesUnderWay };
        }

        return null;
    }

    private void Ask()
    {
        if (_askedAt == long.MinValue || time.GetElapsedTime(_askedAt) >= s_interval
            || Math.Abs((written?.Invoke() ?? 0) - _writtenThen) > _unseenBytesMax)
            AskNow();
    }

    private void AskNow()
    {
        (_askedAt, _writtenThen) = (time.GetTimestamp(), written?.Invoke() ?? 0);
        for (int i = 0; i < _found.Length; i++)
            _found[i] = new DiskShortage(reserves[i].Directory, disk.FreeBytes(reserves[i].Directory), reserves[i].Bytes, disk.FreeFiles(reserves[i].Directory));
    }
}

/// <summary>A directory without the room that a member needs.</summary>
/// <param name="Directory">The directory.</param>
/// <param name="FreeBytes">What is free.</param>
/// <param name="NeededBytes">What has to be.</param>
/// <param name="FreeFiles">Files that may still be made; <see cref="DiskSpaceGuard.ReserveFiles"/> are needed.</param>
public readonly record struct DiskShortage(string Directory, long FreeBytes, long NeededBytes, long FreeFiles)
{
    /// <inheritdoc/>
    public override string ToString() => FreeBytes < NeededBytes
        ? $"{Directory} has {FreeBytes} bytes free and needs {NeededBytes}"
        : $"{Directory} has {FreeFiles} free inodes and needs {DiskSpaceGuard.ReserveFiles}";
}
