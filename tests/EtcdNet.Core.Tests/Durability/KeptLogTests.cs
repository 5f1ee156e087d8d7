using System.Collections.Concurrent;
using EtcdNet.Core.Tests.Cluster;

namespace EtcdNet.Core.Tests.Durability;

/// <summary>Tests the WAL retained between the two kept checkpoints.</summary>
public sealed class KeptLogTests
{
    /// <summary>Free space that exceeds the 14 MiB reserve by less than half of the reserve.</summary>
    private const long TightBytes = 19 << 20;

    [Fact]
    public async Task A_long_one_is_let_go_without_further_writes_when_the_disk_fills_up()
    {
        await using var world = new ClusterWorld(1);
        await world.StartAllAsync();
        RunningMember member = world[1];
        var needed = new ConcurrentQueue<ulong>();
        ulong newest = 0;
        member.Housekeeping.Checkpointed += result =>
        {
            newest = result.Checkpoint.Image.AppliedIndex;
            needed.Enqueue(result.LowestNeededIndex);
        };
        ulong before = member.Status.Current.AppliedIndex;
        await ClusterWorld.PutAsync(member, "k", new string('v', 1 << 20));
        await Deadline.UntilAsync(() => !needed.IsEmpty && !member.Housekeeping.IsReclaimingSpace, "the checkpoint after the put");
        Assert.Single(needed);
        // The log is released once two checkpoints have the put. The first one may have begun before it was applied.
        int expected = newest > before ? 2 : 3;

        world.DiskOf(1).Free = TightBytes;

        await Deadline.UntilAsync(() => needed.Last() > before && !member.Housekeeping.IsReclaimingSpace, "a checkpoint that lets go of the log");
        Assert.Equal(expected, needed.Count);
    }

    [Fact]
    public async Task It_is_also_released_when_the_disk_fills_up_after_a_restart()
    {
        await using var world = new ClusterWorld(1);
        await world.StartAllAsync();
        await ClusterWorld.PutAsync(world[1], "k", new string('v', 1 << 20));
        await world.StopAsync(1);
        await world.StartAsync(1);
        var needed = new ConcurrentQueue<ulong>();
        world[1].Housekeeping.Checkpointed += result => needed.Enqueue(result.LowestNeededIndex);

        world.DiskOf(1).Free = TightBytes;

        await Deadline.UntilAsync(() => needed.Any(static index => index > 1), "a checkpoint that releases the log");
    }

    [Fact]
    public async Task A_checkpoint_of_the_old_state_is_discarded_while_a_snapshot_is_installed()
    {
        await using var world = new ClusterWorld(3);
        await world.StartAllAsync();
        RunningMember leader = await world.LeaderAsync();
        int away = Enumerable.Range(1, 3).First(number => world[number] != leader);
        RunningMember member = world[away];
        var made = new ConcurrentQueue<ulong>();
        member.Housekeeping.Checkpointed += result => made.Enqueue(result.Checkpoint.Image.AppliedIndex);
        await ClusterWorld.PutAsync(leader, "k", new string('v', 1 << 20));
        await world.AgreeAsync();
        world.Network.Cut(ClusterWorld.IdOf(away));
        for (int i = 0; i < 60; i++)
            await ClusterWorld.PutAsync(leader, $"k{i}", new string('v', 10_000));
        await Deadline.UntilAsync(() => !made.IsEmpty && !member.Housekeeping.IsReclaimingSpace, "the checkpoint after the put");
        var isHeld = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var goOn = new TaskCompletionSource();
        world.DiskOf(away).BeforeChange = (operation, path) =>
        {
            if (operation == "fdatasync" && path.Contains("/wal/", StringComparison.Ordinal)
                && member.Consensus.Loop.Incoming.IsInstalling && isHeld.TrySetResult())
                goOn.Task.Wait(Deadline.Limit);
        };
        world.Network.Heal();
        await isHeld.Task.WaitAsync(Deadline.Limit);
        ulong old = member.Status.Current.AppliedIndex;
        made.Clear();

        world.DiskOf(away).Free = TightBytes;
        await Deadline.UntilAsync(
            () => !made.IsEmpty || member.Housekeeping.IsReclaimingSpace, "a checkpoint to be due");
        // Housekeeping runs after the first applier iteration.
        await TakeTurnAsync(member);
        await TakeTurnAsync(member);
        goOn.SetResult();
        await world.AgreeAsync();
        await world.StopAsync(away);

        Assert.DoesNotContain(made, index => index <= old);
    }

    private static Task TakeTurnAsync(RunningMember member)
    {
        var done = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        Assert.True(member.RunOnApplier(done.SetResult));
        return done.Task.WaitAsync(Deadline.Limit);
    }
}
