using EtcdNet.Storage.Disk;
using EtcdNet.Testing;

namespace EtcdNet.Storage.Tests.Disk;

/// <summary>Tests the free space reserves when the store and the WAL are on separate volumes.</summary>
public sealed class DiskSpaceGuardTests
{
    [Theory]
    [InlineData(150, 30, true, true, true)]
    [InlineData(149, 30, true, false, true)]
    [InlineData(150, 29, true, false, true)]
    [InlineData(99, 30, false, false, true)]
    [InlineData(49, 30, false, false, false)]
    [InlineData(150, 0, false, false, true)]
    public void Each_volume_is_asked_for_its_own_needs(long store, long log, bool hasRoom, bool hasAmpleRoom, bool mayWork)
    {
        var disk = new SimDisk { FreeIn = directory => directory == "/data" ? store : log };
        var guard = new DiskSpaceGuard(disk, [new DiskReserve("/data", 100), new DiskReserve("/wal", 20)], TimeProvider.System);
        Assert.Equal(
            (hasRoom, hasAmpleRoom, mayWork), (guard.HasRoom, guard.HasEnoughFreeSpace, guard.HasSpaceToCollect));
        Assert.True(guard.HasBytes(store));
        Assert.False(guard.HasBytes(store + 1));
    }

    [Fact]
    public void Room_that_was_given_back_counts_at_once()
    {
        long free = 99;
        var guard = new DiskSpaceGuard(new SimDisk { FreeIn = _ => free }, [new DiskReserve("/data", 100)], new ManualTimeProvider());
        Assert.False(guard.HasRoom);
        free = 100;
        Assert.True(guard.HasRoom);
    }
}
