using System.Collections.Concurrent;
using EtcdNet.Server.Tests.Cluster;

namespace EtcdNet.Server.Tests.Durability;

/// <summary>The log between the two checkpoints that are kept.</summary>
public sealed class KeptLogTests
{
    [Fact]
    public async Task A_long_one_is_let_go_without_further_writes_when_the_disk_fills_up()
    {
        await using var world = new ClusterWorld(1);
        await world.StartAllAsync();
        RunningMember member = world[1];
        var needed = new ConcurrentQueue<ulong>();
        member.Checkpointed += result => needed.Enqueue(result.LowestNeededIndex);
        await ClusterWorld.PutAsync(member, "k", new string('v', 1 << 20));
        ulong put = member.Status.Current.AppliedIndex;
        await Deadline.UntilAsync(() => !needed.IsEmpty && !member.Housekeeping.IsMakingRoom, "the checkpoint after the put");
        Assert.InRange(Assert.Single(needed), 0UL, put);

        // Above the reserve of 14 MiB, but by less than half of it.
        world.DiskOf(1).Free = 19 << 20;

        await Deadline.UntilAsync(() => needed.Last() > put && !member.Housekeeping.IsMakingRoom, "a checkpoint that lets go of the put");
        Assert.Equal(2, needed.Count);
    }
}
