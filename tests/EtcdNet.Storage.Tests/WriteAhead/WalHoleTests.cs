using EtcdNet.Raft;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Tests.Support;
using EtcdNet.Storage.WriteAhead;
using EtcdNet.Testing;

namespace EtcdNet.Storage.Tests.WriteAhead;

/// <summary>Tests that recovery finds as much damage when it skips the unwritten blocks of a real file.</summary>
public sealed class WalHoleTests : IDisposable
{
    private const int SegmentBytes = 16 << 20;

    private readonly TempDirectory _directory = new();
    private readonly FileDisk _disk = FileDisk.Create();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void Unwritten_blocks_are_skipped_on_ext4_and_XFS_only()
    {
        using IDiskFile file = _disk.Open(Path.Combine(_directory.Path, "file"), DiskOpenMode.Create);
        bool skips = file.OverwritesInPlace;
        file.Allocate(SegmentBytes);
        Assert.Equal(skips ? 0 : file.Length, file.FindDataEnd());
        file.Write(0, [1]);
        file.Write(5 << 20, [1]);
        Assert.InRange(file.FindDataEnd(), skips ? (5 << 20) + 1 : file.Length, skips ? 8 << 20 : file.Length);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_stray_byte_anywhere_after_the_log_is_found_and_erased(bool isOnDisk)
    {
        WalContents intact = Write(entryBytes: 100);
        var random = new Random(TestSeed.Next());
        long[] offsets = [intact.EndOffset, random.NextInt64(intact.EndOffset, SegmentBytes), SegmentBytes - 1];
        foreach (long offset in offsets)
        {
            long end = Wal.Read(_disk, _directory.Path).EndOffset, at = Math.Max(offset, end);
            Change(intact, isOnDisk, file => file.Write(at, [1]));
            (Wal wal, WalContents found) = Wal.Open(_disk, _directory.Path);
            wal.Dispose();
            Assert.Equal((3UL, at + 1 - end), (found.LastIndex, found.TornBytes));
            Assert.Equal(0, Wal.Read(new PortableDisk(), _directory.Path).TornBytes);
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_frame_beyond_a_hole_proves_that_synced_data_is_lost(bool isOnDisk)
    {
        WalContents intact = Write(entryBytes: 3 << 20);
        File.Delete(Path.Combine(_directory.Path, WalSyncedMark.FileName));
        Change(intact, isOnDisk, static file =>
        {
            if (!file.TryPunchHole(4096, 5 << 20))
                file.Write(4096, new byte[5 << 20]);
        });
        var error = Assert.Throws<WalCorruptedException>(() => Wal.Read(_disk, _directory.Path));
        Assert.Contains("a later one says", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_frame_that_ends_in_a_hole_is_intact()
    {
        byte[] data = new byte[3 << 20];
        using (Wal wal = Create())
            wal.Save(null, [new Entry(EntryType.Normal, 1, 1, data)]);
        WalContents intact = Wal.Read(_disk, _directory.Path);
        File.Delete(Path.Combine(_directory.Path, WalSyncedMark.FileName));
        // A sparse copy of the file of a killed member has neither the zeros nor a close frame.
        Change(intact, isOnDisk: true, static file =>
        {
            file.SetLength(4096);
            file.SetLength(SegmentBytes);
        });
        Assert.Equal(data, Assert.Single(Wal.Read(_disk, _directory.Path).Entries).Data.ToArray());
    }

    private Wal Create() => Wal.Create(
        _disk, _directory.Path, new WalMetadata(1, 2), new() { SegmentBytes = SegmentBytes, PrepareAhead = false });

    private WalContents Write(int entryBytes)
    {
        byte[] data = new byte[entryBytes];
        Array.Fill(data, (byte)7);
        using (Wal wal = Create())
        {
            for (ulong index = 1; index <= 3; index++)
                wal.Save(null, [new Entry(EntryType.Normal, 1, index, data)]);
        }
        return Wal.Read(_disk, _directory.Path);
    }

    // Leaves the change only in the page cache, or only on the disk.
    private void Change(WalContents contents, bool isOnDisk, Action<IDiskFile> change)
    {
        using IDiskFile file = _disk.Open(contents.EndFile, DiskOpenMode.ReadWrite);
        file.DropCache(0);
        change(file);
        if (!isOnDisk)
            return;
        file.Sync();
        file.DropCache(0);
    }
}
