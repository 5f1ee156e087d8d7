using EtcdNet.Core.Capacity;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Operations.AutoRecovery;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.Storage.Disk;
using EtcdNet.Testing;
using Serilog.Core;

namespace EtcdNet.Core.Tests.AutoRecovery;

public sealed class HeadroomTests
{
    [Fact]
    public async Task Each_limit_needs_a_margin_and_recovery_is_off_by_default()
    {
        await using var world = new ClusterWorld(1);
        await world.StartAllAsync();
        Assert.Empty(new AutoRecoveryOptions().CreateJobs(world[1].View));
        await ClusterWorld.PutAsync(world[1], "key", new string('v', 100_000));
        StateMachine.StateMachine machine = world[1].Machine;
        long stored = machine.Backend.SizeInUseInBytes;
        Func<StoreFootprint> footprint = () => machine.Store.Footprint;
        long memory = new MemoryQuota(footprint, () => -1, Logger.None).UsedBytes;

        Assert.Empty(Describe(stored * 100 / 85, memory * 100 / 85, 1500, 48));
        Assert.Empty(Describe(-1, -1, 1500, 48));
        Assert.Contains("--quota-backend-bytes", Describe(stored * 100 / 95, -1, 1500, 48), StringComparison.Ordinal);
        Assert.Contains("memory-quota", Describe(-1, memory * 100 / 95, 1500, 48), StringComparison.Ordinal);
        Assert.Equal("/data has 1499 bytes free and needs 1500", Describe(-1, -1, 1499, 48));
        Assert.Contains("inodes", Describe(-1, -1, 1500, 47), StringComparison.Ordinal);

        string Describe(long quota, long memoryQuota, long freeBytes, long freeFiles)
        {
            var disk = new SimDisk { Free = freeBytes, FilesLeft = freeFiles };
            var space = new DiskSpaceGuard(disk, [new DiskReserve("/data", 1000)], new ManualTimeProvider());
            return new Headroom(
                new StoreQuota(machine, quota), new MemoryQuota(footprint, () => memoryQuota, Logger.None), space)
                .DescribeShortage();
        }
    }
}
