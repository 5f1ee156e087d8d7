using EtcdNet.Core.Options;
using EtcdNet.Core.Persistence;
using EtcdNet.Storage;
using EtcdNet.Storage.Disk;
using EtcdNet.Testing;

namespace EtcdNet.Core.Tests.Durability;

/// <summary>Tests how a member derives its storage sizes from the size of its disk.</summary>
public sealed class StorageSizingTests
{
    private const long Mebibyte = 1 << 20;
    private const string Segment = "/data/member/wal/0000000000000000-0000000000000001.log";
    private static readonly MemberOptions s_options = new() { Name = "m", DataDirectory = "/data", ClientUrls = [], PeerUrls = ["http://127.0.0.1:2380"] };

    [Fact]
    public void Most_of_every_volume_is_left_for_data()
    {
        for (long volume = 100 * Mebibyte; volume < 1L << 42; volume += volume / 7)
        {
            MemberOptions fitted = StorageSizing.Fit(s_options, new SimDisk { Free = volume });
            long reserve = StorageSizing.Reserves(fitted).Sum(static kept => kept.Bytes);
            // WAL for two kept checkpoints and one that is due, plus the current and the next segment.
            long log = fitted.CheckpointAfterBytes * 3 + 2L * fitted.LogSegmentBytes;
            Assert.True(reserve + log <= volume / 2, $"{volume}: reserve {reserve}, log {log}");
            Assert.True(reserve >= (1L << fitted.Store.MemoryBits) + 2 * fitted.CheckpointAfterBytes, $"{volume}: reserve {reserve}");
            Assert.True(fitted.Store.SegmentBits >= fitted.Store.PageBits && fitted.Store.MemoryBits >= fitted.Store.PageBits + 2);
        }
    }

    [Fact]
    public void From_four_gibibytes_on_the_sizes_are_the_usual_ones() =>
        Assert.Equal(s_options, StorageSizing.Fit(s_options, new SimDisk { Free = 4L << 30 }));

    [Fact]
    public void What_the_member_has_already_counts_as_its_own()
    {
        var disk = new SimDisk { Free = 1 };
        disk.CreateDirectory("/data");
        disk.CreateDirectory("/data/member");
        disk.CreateDirectory("/data/member/wal");
        disk.Put(Segment, new byte[Mebibyte]);
        Assert.Equal(4 * Mebibyte, StorageSizing.Fit(s_options, disk).LogSegmentBytes);
        disk.Free = 512 * Mebibyte - Mebibyte;
        Assert.Equal(8 * Mebibyte, StorageSizing.Fit(s_options, disk).LogSegmentBytes);
    }

    [Fact]
    public void What_others_keep_beside_it_does_not_count()
    {
        var disk = new SimDisk { Free = 500 * Mebibyte };
        foreach (string directory in new[] { "/data", "/data/lost+found", "/data/member" })
            disk.CreateDirectory(directory);
        disk.Put("/data/lost+found/file", new byte[20 * Mebibyte]);
        Assert.Equal(4 * Mebibyte, StorageSizing.Fit(s_options, disk).LogSegmentBytes);
        disk.Free = StorageSizing.VolumeBytesMin - 1;
        Assert.Throws<DataDirectoryException>(() => StorageSizing.Fit(s_options, disk));
    }

    [Fact]
    public void Checkpoints_come_as_often_as_the_smaller_of_two_volumes_needs_them()
    {
        var disk = new SimDisk();
        disk.CreateDirectory("/data");
        disk.CreateDirectory("/wal");
        foreach (string small in new[] { "/data", "/wal" })
        {
            disk.FreeIn = directory => directory == small ? 100 * Mebibyte : 1L << 40;
            MemberOptions fitted = StorageSizing.Fit(s_options with { LogDirectory = "/wal" }, disk);
            Assert.Equal(4 * Mebibyte, fitted.CheckpointAfterBytes);
            Assert.Equal(small == "/wal" ? 4 * Mebibyte : 64 * Mebibyte, fitted.LogSegmentBytes);
        }
    }

    [Fact]
    public void A_log_directory_that_is_the_usual_one_is_on_the_same_volume()
    {
        var disk = new SimDisk { Free = 1 };
        foreach (string directory in new[] { "/data", "/data/member", "/data/member/wal" })
            disk.CreateDirectory(directory);
        disk.Put(Segment, new byte[Mebibyte]);
        MemberOptions fitted = StorageSizing.Fit(s_options with { LogDirectory = "/data/member/wal/" }, disk);
        Assert.Single(StorageSizing.Reserves(fitted));
    }

    [Theory]
    [InlineData(null, StorageSizing.VolumeBytesMin, "/data", "--data-dir")]
    [InlineData("/wal", StorageSizing.VolumeBytesMin, "/data", "--data-dir")]
    public void A_new_member_without_room_to_work_is_refused(string? log, long needed, string directory, string flag)
    {
        MemberOptions options = s_options with { LogDirectory = log };
        StorageSizing.Fit(options, new SimDisk { Free = needed });
        var refused = Assert.Throws<DataDirectoryException>(() => StorageSizing.Fit(options, new SimDisk { Free = needed - 1 }));
        Assert.StartsWith($"{directory} has {needed - 1} bytes free, but a new member needs {needed}: ", refused.Message, StringComparison.Ordinal);
        Assert.EndsWith($"({flag})", refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_log_on_a_volume_of_its_own_has_a_reserve_of_its_own()
    {
        IReadOnlyList<DiskReserve> reserves = StorageSizing.Reserves(StorageSizing.Fit(s_options with { LogDirectory = "/wal" }, new SimDisk { Free = 200 * Mebibyte }));
        Assert.Equal(["/data", "/wal"], reserves.Select(static reserve => reserve.Directory));
        Assert.All(reserves, static reserve => Assert.InRange(reserve.Bytes, 10 * Mebibyte, 30 * Mebibyte));
    }
}
