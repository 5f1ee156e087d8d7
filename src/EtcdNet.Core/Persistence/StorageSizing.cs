using System.Numerics;
using EtcdNet.Core.Capacity;
using EtcdNet.Core.Options;
using EtcdNet.StateMachine.V2;
using EtcdNet.Storage;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Etcd;
using EtcdNet.Storage.Faster;
using EtcdNet.Storage.WriteAhead;
using Serilog;

namespace EtcdNet.Core.Persistence;

/// <summary>
/// Scales files, buffers and reserves to the size of a member's volumes. Volumes of 4 GiB or more use the defaults.
/// Smaller ones use smaller sizes, leaving most of the space for data. Existing files of other sizes remain usable.
/// </summary>
internal static class StorageSizing
{
    /// <summary>The minimum free space for a new member: its reserve, its WAL and some data.</summary>
    internal const long VolumeBytesMin = 64L << 20;

    /// <summary>The minimum free space for a new WAL on a separate volume (<c>--wal-dir</c>).</summary>
    internal const long LogVolumeBytesMin = 32L << 20;

    // A WAL or store file takes at most 1/64 of its volume.
    private const int FileShare = 64;
    private const long FileBytesMin = 4L << 20;
    private const long FileBytesMax = 64L << 20;
    private const int MemoryBitsMin = 24;

    // With pages below 4 MiB, 1 MiB values would leave half of each page empty. Collection would count that space as
    // dead and keep trying to reclaim it.
    private const int PageBitsMin = 22;

    /// <summary>Returns the settings of a running member's WAL.</summary>
    public static WalOptions WalOptionsOf(MemberOptions options) => new()
    {
        SegmentBytes = options.LogSegmentBytes,
        UnsafeNoSync = options.UnsafeNoSync,
        Recycles = options.RecyclesLog,
    };

    /// <summary>Returns the options adjusted to the current volume sizes.</summary>
    /// <exception cref="DataDirectoryException">There is too little free space for a new member.</exception>
    public static MemberOptions Fit(MemberOptions options, IDisk disk)
    {
        var location = new MemberLocation(options.DataDirectory, options.LogDirectory);
        long storeFile = FileBytesOn(UsableBytes(disk, location, location.Root, "--data-dir", VolumeBytesMin));
        long logFile = location.Log is { } separate
            ? FileBytesOn(UsableBytes(disk, location, separate, "--wal-dir", LogVolumeBytesMin))
            : storeFile;
        return options with
        {
            LogSegmentBytes = (int)Math.Min(options.LogSegmentBytes, logFile),
            // WAL and store files can be deleted only after a checkpoint, so take one for each file's worth of growth.
            CheckpointAfterBytes = Math.Min(options.CheckpointAfterBytes, Math.Min(logFile, storeFile)),
            Store = Fit(options.Store, BitOperations.Log2((ulong)storeFile)),
        };
    }

    /// <summary>
    /// Returns the space to keep free on each volume, starting with the data directory. Its reserve covers unflushed
    /// data, what a checkpoint and a collection write before they release space, and WAL growth until the next
    /// checkpoint.
    /// </summary>
    public static IReadOnlyList<DiskReserve> Reserves(MemberOptions options)
    {
        var store = new DiskReserve(options.DataDirectory, options.Store.ReserveBytes);
        return SeparateLog(options) is { } separate ? [store, new DiskReserve(separate, 3L * options.LogSegmentBytes)] : [store];
    }

    /// <summary>
    /// Returns the additional reserve for the v2 store. Every checkpoint holds a full copy of it, and freeing the space
    /// of deleted data takes two checkpoints. Thread-safe.
    /// </summary>
    public static long V2ReserveBytes(V2State v2) => v2.IsUsed ? 2 * v2.Store.SizeWithHistoryInBytes : 0;

    /// <summary>Logs a warning if disk space, rather than the quota, will limit the store.</summary>
    public static void Report(MemberStorage storage, MemberOptions options, ILogger log)
    {
        if (storage.Space.FindShortage(0) is { } shortage)
        {
            log.Warning(
                "disk space is low: {Shortage:l}. Writes will be rejected until some is freed", shortage.ToString());
            return;
        }

        long quota = StoreQuota.Effective(options.QuotaBytes);
        DiskReserve reserve = storage.Space.CurrentReserves()[0];
        long room = storage.Space.FreeBytes(reserve) - reserve.Bytes + storage.Backend.SizeInBytes;
        if (quota > room)
        {
            log.Warning(
                "the disk is smaller than --quota-backend-bytes: {Directory} has room for about {Room} bytes of "
                + "data, the quota is {Quota}. Writes will be rejected when less than {Reserve} bytes are free",
                reserve.Directory, room, quota, reserve.Bytes);
        }
    }

    // Returns the WAL directory, or null if --wal-dir is unset or lies below member/.
    private static string? SeparateLog(MemberOptions options) =>
        new MemberLocation(options.DataDirectory, options.LogDirectory).Log is null ? null : options.LogDirectory;

    private static FasterOptions Fit(FasterOptions options, int fileBits)
    {
        int memoryBits = Math.Min(options.MemoryBits, Math.Max(fileBits + 1, MemoryBitsMin));
        int pageBits = Math.Min(options.PageBits, Math.Max(memoryBits - 3, PageBitsMin));
        return options with { MemoryBits = memoryBits, PageBits = pageBits, SegmentBits = Math.Min(options.SegmentBits, Math.Max(fileBits, pageBits)) };
    }

    private static long FileBytesOn(long volume) =>
        Math.Clamp(1L << BitOperations.Log2((ulong)Math.Max(1, volume / FileShare)), FileBytesMin, FileBytesMax);

    /// <summary>
    /// Returns the free space plus the size of the member's data in a directory. Errors are ignored here and reported
    /// when the directory is opened.
    /// </summary>
    private static long UsableBytes(IDisk disk, MemberLocation location, string directory, string flag, long needed)
    {
        long free, own;
        try
        {
            free = disk.FreeBytes(NearestExisting(disk, directory));
            own = disk.TotalLength(
                location.Data(disk).Where(path => Paths.IsWithin(path, directory) && disk.FileExists(path)));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return long.MaxValue;
        }

        if (own == 0 && free < needed)
            throw new DataDirectoryException($"{directory} has {free} bytes free, but a new member needs {needed}: free some space or choose another directory ({flag})");
        return free > long.MaxValue - own ? long.MaxValue : free + own;
    }

    private static string NearestExisting(IDisk disk, string path)
    {
        while (!disk.DirectoryExists(path) && Path.GetDirectoryName(path) is { } parent)
            path = parent;
        return path;
    }
}
