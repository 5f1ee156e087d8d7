using EtcdNet.Raft;
using EtcdNet.Storage.Disk;

namespace EtcdNet.Storage.WriteAhead;

/// <summary><content>Creation and recovery of the WAL.</content></summary>
public sealed partial class Wal
{
    /// <summary>
    /// Creates an empty WAL in a directory without one. <see cref="DataDirectory"/> first removes the leftovers of an
    /// interrupted startup.
    /// </summary>
    public static Wal Create(IDisk disk, string directory, WalMetadata metadata, WalOptions? options = null)
    {
        options ??= new WalOptions();
        ArgumentOutOfRangeException.ThrowIfLessThan(options.SegmentBytes, WalOptions.SegmentBytesMin);
        if (disk.Find(directory, OwnFiles.Wal).Any())
            throw new InvalidOperationException($"{directory} is not empty, so a WAL cannot be created there");
        var maker = new WalSegmentPreallocator(disk, directory, options);
        WalSyncedMark mark = WalSyncedMark.Open(disk, directory);
        (WalSegment segment, string name) = Begin(disk, directory, maker, OpeningBytesMax, metadata, default, 0, 1, null);
        var file = new WalSegmentFile(0, 1, name, segment.Capacity);
        return new Wal(disk, directory, options, metadata, segment, maker, mark, [file], new WalIndex(), default, 0);
    }

    /// <summary>
    /// Reads a WAL and opens it for appending. Entries below <paramref name="fromIndex"/> are verified but not kept. A
    /// torn final batch is discarded, because it was never acknowledged.
    /// </summary>
    /// <exception cref="WalCorruptedException">Synced data is corrupt or missing.</exception>
    public static (Wal Wal, WalContents Contents) Open(IDisk disk, string directory, ulong fromIndex = 1, WalOptions? options = null)
    {
        options ??= new WalOptions();
        var reader = new WalReader(disk, directory, fromIndex);
        WalContents contents = reader.ReadAll();
        return (Resume(disk, directory, reader, contents, options), contents);
    }

    /// <summary>
    /// Opens a WAL for appending, after <paramref name="reader"/> has read it. Startup does not modify the WAL
    /// directory before this call.
    /// </summary>
    internal static Wal Resume(IDisk disk, string directory, WalReader reader, WalContents contents, WalOptions options)
    {
        RemoveTemporaries(disk, directory);
        // After a kill, the page cache can show directory entries and data that would not survive a power loss.
        // Everything that was read counts as durable from now on, so it must be synced.
        disk.SyncDirectory(directory);
        WalSegment segment = reader.OpenForAppend();
        var maker = new WalSegmentPreallocator(disk, directory, options);
        WalSyncedMark mark = WalSyncedMark.Open(disk, directory);
        return new Wal(
            disk, directory, options, contents.Metadata, segment, maker, mark, reader.Segments, reader.Index,
            contents.HardState, contents.LastIndex);
    }

    /// <summary>Reads and verifies a WAL without modifying it.</summary>
    /// <exception cref="WalCorruptedException">Synced data is corrupt or missing.</exception>
    public static WalContents Read(IDisk disk, string directory, ulong fromIndex = 1) =>
        new WalReader(disk, directory, fromIndex).ReadAll();

    private static void RemoveTemporaries(IDisk disk, string directory)
    {
        foreach (string name in disk.List(directory))
        {
            if (name.EndsWith(DiskExtensions.TemporarySuffix, StringComparison.Ordinal) && OwnFiles.Wal.IsMatch(name))
                disk.Delete(Path.Combine(directory, name));
        }
    }

    // Creates a segment. Its header, metadata and hard state are synced before the file gets its final name.
    private static (WalSegment Segment, string Name) Begin(
        IDisk disk, string directory, WalSegmentPreallocator maker, int bytesMin, WalMetadata metadata,
            HardState hardState,
        ulong sequence, ulong firstIndex, WalSegment? previous)
    {
        int metadataEnd = WalSegmentHeader.Bytes + WalFrame.SizeOf(WalRecord.MetadataBytes);
        int end = metadataEnd + WalFrame.SizeOf(WalRecord.HardStateBytes);
        byte[] opening = new byte[end];
        (IDiskFile file, string temporary) = maker.Take(bytesMin, out uint seed, out bool isRecycled);
        long bytes = file.Length;
        var header = new WalSegmentHeader(
            sequence, firstIndex, seed, (uint)end, (uint)(previous?.End ?? 0), previous?.LastCrc ?? 0, (uint)bytes)
        {
            IsRecycled = isRecycled,
        };
        header.Write(opening);
        Span<byte> frame = opening.AsSpan(WalSegmentHeader.Bytes, WalFrame.SizeOf(WalRecord.MetadataBytes));
        WalRecord.Write(frame[WalFrame.HeaderBytes..], metadata);
        uint crc = WalFrame.Finish(frame, WalRecord.MetadataBytes, WalRecordType.Metadata, 0, 0, header.Seed);
        frame = opening.AsSpan(metadataEnd);
        WalRecord.Write(frame[WalFrame.HeaderBytes..], hardState);
        crc = WalFrame.Finish(frame, WalRecord.HardStateBytes, WalRecordType.HardState, 0, crc, header.Seed);

        var segment = new WalSegment(file, header, bytes, 0, crc) { StaleEnd = isRecycled ? bytes : 0 };
        segment.Write(opening);
        segment.Sync(mayZeroAhead: false);
        disk.Rename(temporary, Path.Combine(directory, header.FileName));
        disk.SyncDirectory(directory);
        return (segment, header.FileName);
    }
}
