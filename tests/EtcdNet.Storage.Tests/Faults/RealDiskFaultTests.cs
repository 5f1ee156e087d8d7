using System.Runtime.Versioning;
using EtcdNet.Raft;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Tests.Support;
using EtcdNet.Storage.WriteAhead;
using EtcdNet.Testing;
using EtcdNet.Testing.Processes;
using TempDirectory = EtcdNet.Storage.Tests.Support.TempDirectory;

namespace EtcdNet.Storage.Tests.Faults;

/// <summary>
/// Tests real Linux I/O errors. Writes to /dev/full fail for lack of space, and the first page of /proc/self/mem is
/// unreadable.
/// </summary>
[SupportedOSPlatform("linux")]
public sealed class RealDiskFaultTests
{
    [Theory]
    [MemberData(nameof(RealDisk.Kinds), MemberType = typeof(RealDisk))]
    public void After_no_space_left_nothing_is_written_or_synced_any_more(DiskKind kind)
    {
        using var temp = new TempDirectory();
        var disk = kind.Create();
        using IDiskFile other = disk.Open(Path.Combine(temp.Path, "other"), DiskOpenMode.Create);
        using IDiskFile full = disk.Open("/dev/full", DiskOpenMode.ReadWrite);
        DiskFailedException first = Assert.Throws<DiskFailedException>(() => full.Write(0, "x"u8));
        Assert.Contains("/dev/full", first.Message, StringComparison.Ordinal);
        Assert.Contains("No space left on device", first.Message, StringComparison.Ordinal);
        Action[] changes =
        [
            () => other.Write(0, "x"u8), other.Sync, () => other.Allocate(1), () => other.TryAllocate(1), () => other.TryPunchHole(0, 1), () => other.SetLength(1),
            () => disk.Rename(other.Path, other.Path + "2"), () => disk.Delete(other.Path), () => disk.SyncDirectory(temp.Path),
            () => disk.CreateDirectory(Path.Combine(temp.Path, "sub")), () => disk.Open(Path.Combine(temp.Path, "new"), DiskOpenMode.Create),
        ];
        Assert.All(changes, change => Assert.Throws<DiskFailedException>(change));
        Assert.Equal(["other"], disk.List(temp.Path));
        Assert.Equal(0, other.Length);
    }

    [Theory]
    [MemberData(nameof(RealDisk.Kinds), MemberType = typeof(RealDisk))]
    public void A_read_error_names_file_and_offset_and_stops_nobody(DiskKind kind)
    {
        using var temp = new TempDirectory();
        var disk = kind.Create();
        using (IDiskFile memory = disk.Open("/proc/self/mem", DiskOpenMode.Read))
        {
            IOException error = Assert.Throws<IOException>(() => memory.Read(64, new byte[8]));
            Assert.StartsWith("/proc/self/mem cannot be read at offset 64: ", error.Message, StringComparison.Ordinal);
            Assert.Contains("Input/output error", error.Message, StringComparison.Ordinal);
        }

        using IDiskFile file = disk.Open(Path.Combine(temp.Path, "file"), DiskOpenMode.Create);
        file.Write(0, "still works"u8);
        file.Sync();
    }

    [Theory]
    [InlineData(WalSegment.SmallBatchBytes, 60_000, 100)] // a batch in new blocks
    [InlineData(WalSegment.SmallBatchBytes, 20_000, 60_000)] // and the zeros behind it, where the next one goes
    [InlineData(0, WalSegment.ZeroedBytes + 20_000, 100)] // a batch that begins in zeroed blocks
    public async Task What_only_the_kernel_has_after_a_failed_sync_is_written_by_the_next_start(
        int firstBytes, int failingBytes, int nextBytes)
    {
        await using LoopDisk device = await LoopDisk.CreateAsync(mebibytes: 16);
        string directory = device.DataDirectory;
        Directory.CreateDirectory(directory);
        var options = new WalOptions { SegmentBytes = 1 << 20, PrepareAhead = false };
        using (Wal wal = Wal.Create(FileDisk.Create(), directory, new WalMetadata(1, 2), options))
        {
            // Fill the page, so that the next batch shares no page with data that is already on the device.
            int toPageEnd = 4096 - (int)Wal.Read(FileDisk.Create(), directory).EndOffset;
            wal.Save(null, [EntryOf(1, firstBytes + toPageEnd - WalFrame.HeaderBytes - WalRecord.EntryHeaderBytes)]);
            await device.WearOutAsync();
            DiskFailedException failed = Assert.Throws<DiskFailedException>(() => wal.Save(null, [EntryOf(2, failingBytes)]));
            Assert.Equal("fdatasync", failed.Operation);
        }

        await device.RepairAsync();
        (Wal again, WalContents contents) = Wal.Open(FileDisk.Create(), directory, 1, options);
        using (again)
        {
            Assert.Equal(2UL, contents.LastIndex);
            again.Save(null, [EntryOf(3, nextBytes)]);
        }

        await device.RemountAsync();
        Assert.Equal(3UL, Wal.Read(FileDisk.Create(), directory).LastIndex);
    }

    [Fact]
    public async Task The_portable_disk_reports_a_failed_sync()
    {
        await using LoopDisk device = await LoopDisk.CreateAsync(mebibytes: 16);
        Directory.CreateDirectory(device.DataDirectory);
        FileDisk disk = DiskKind.Portable.Create();
        using IDiskFile file = disk.Open(Path.Combine(device.DataDirectory, "file"), DiskOpenMode.Create);
        file.Sync();
        await device.WearOutAsync();
        file.Write(0, new byte[60_000]);
        Assert.Equal("fsync", Assert.Throws<DiskFailedException>(file.Sync).Operation);
        Assert.Throws<DiskFailedException>(file.Sync);
    }

    [Theory]
    [InlineData(1000, 1000, true)]
    [InlineData(999, 1000, false)]
    [InlineData(1000, DiskSpaceGuard.ReserveFiles - 1, false)]
    [InlineData(1000, DiskSpaceGuard.ReserveFiles, true)]
    public void The_reserve_is_of_bytes_and_of_files(long freeBytes, long freeFiles, bool hasRoom)
    {
        var disk = new SimDisk { Free = freeBytes, FilesLeft = freeFiles };
        Assert.Equal(hasRoom, new DiskSpaceGuard(disk, [new DiskReserve("/", 1000)], TimeProvider.System).HasRoom);
    }

    [Fact]
    public void The_file_system_is_asked_again_when_time_has_passed_or_much_was_written()
    {
        var disk = new SimDisk { Free = 1600 };
        long written = 0;
        var time = new ManualTimeProvider();
        var guard = new DiskSpaceGuard(disk, [new DiskReserve("/", 1600)], time, () => written);
        Assert.True(guard.HasRoom);
        Assert.Equal(new DiskShortage("/", 1600, 1601, long.MaxValue), guard.FindShortage(1));
        disk.Free = 1599;
        Assert.True(guard.HasRoom);
        written = 101;
        Assert.False(guard.HasRoom);
        disk.Free = 1600;
        Assert.True(guard.HasRoom);
        disk.Free = 1599;
        Assert.True(guard.HasRoom);
        time.Advance(TimeSpan.FromSeconds(1));
        Assert.False(guard.HasRoom);
    }

    private static Entry EntryOf(ulong index, int bytes)
    {
        byte[] data = new byte[bytes];
        data.AsSpan().Fill((byte)index);
        return new Entry(EntryType.Normal, 1, index, data);
    }

    [Theory]
    [MemberData(nameof(RealDisk.Kinds), MemberType = typeof(RealDisk))]
    public void Free_files_are_those_of_the_file_system(DiskKind kind)
    {
        using var temp = new TempDirectory();
        Assert.InRange(kind.Create().FreeFiles(temp.Path), 1, long.MaxValue);
    }
}
