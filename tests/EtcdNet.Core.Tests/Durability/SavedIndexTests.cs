using EtcdNet.Core.Calls;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Core.Tests.Damage;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine;
using EtcdNet.Storage.Faster;

namespace EtcdNet.Core.Tests.Durability;

/// <summary>Tests that a running member saves its key index, and loads it at the next startup.</summary>
public sealed class SavedIndexTests
{
    [Fact]
    public async Task A_clean_stop_saves_the_index_earlier_than_other_checkpoints()
    {
        await using var world = new ClusterWorld(1);
        await world.StartAllAsync();
        await PutAsync(world[1], 3);
        await world[1].Services.Maintenance.DefragmentAsync(new DefragmentRequest(), new CallContext());
        Assert.Equal(0, BackendOf(world[1]).SavedIndexTail);
        await PutAsync(world[1], 1);
        string state = StateDump.Of(world[1].Machine);

        await world.StopAsync(1);
        await world.StartAsync(1);

        Assert.NotNull(BackendOf(world[1]).RecoveredRecords.SavedIndex);
        Assert.Equal(state, StateDump.Of(world[1].Machine));
    }

    [Fact]
    public async Task The_index_of_an_installed_snapshot_is_saved_and_loaded()
    {
        await using var world = new ClusterWorld(3);
        await world.StartAllAsync();
        await PutAsync(world[3], 20);
        await world.StopAsync(3);
        await PutAsync(world[1], 100);
        IBackend? replaced = null;
        world.Opened = member => replaced ??= BackendOf(member);
        await world.StartAsync(3);
        await PutAsync(world[3], 5);
        Assert.NotSame(replaced, BackendOf(world[3]));

        await world.StopAsync(3);
        await world.StartAsync(3);

        Assert.NotNull(BackendOf(world[3]).RecoveredRecords.SavedIndex);
        await world.AgreeAsync();
    }

    private static FasterBackend BackendOf(RunningMember member) => (FasterBackend)member.Machine.Backend.Current;

    private static async Task PutAsync(RunningMember member, int count)
    {
        for (int i = 0; i < count; i++)
            await ClusterWorld.PutAsync(member, $"key{i % 30}", $"{i}");
    }
}
