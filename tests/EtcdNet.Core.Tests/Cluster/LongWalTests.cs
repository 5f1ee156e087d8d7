using EtcdNet.Core.Calls;
using EtcdNet.Core.Options;
using EtcdNet.Core.Persistence;
using EtcdNet.Core.Tests.Damage;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing;
using Google.Protobuf;
using Serilog.Core;

namespace EtcdNet.Core.Tests.Cluster;

/// <summary>Tests a start with far more WAL after the checkpoint than the member may load.</summary>
public sealed class LongWalTests
{
    private const int IntervalBytes = 20_000;
    private const int Rounds = 60;

    private MemberOptions? _options;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Few_entries_and_no_compacted_keys_are_in_memory_and_the_state_is_complete(bool hasCheckpoint)
    {
        await using ClusterWorld world = await StartAsync(members: 1);
        if (hasCheckpoint)
        {
            await world.StopAsync(1);
            await world.StartAsync(1);
        }
        await ChurnAsync(world[1]);
        SimDisk killed = world.DiskOf(1).Clone();
        MemberOptions options = _options! with { CheckpointAfterBytes = IntervalBytes };
        Assert.Throws<OperationCanceledException>(() => MemberStorage.Open(
            options with { Stopping = new(canceled: true) }, killed, TimeProvider.System, Logger.None, null));

        using MemberStorage storage = MemberStorage.Open(options, killed, TimeProvider.System, Logger.None, null);

        Assert.InRange(storage.Entries.Bytes, 1, 3 * IntervalBytes);
        Assert.InRange(storage.Machine.Store.Footprint.Keys, 1, Rounds + 1);
        Assert.InRange(storage.UnappliedBytes, Rounds * 10_000, long.MaxValue);
        StateDump.ApplyAll(storage, ulong.MaxValue);
        Assert.Equal(world[1].Machine.HashKv(0), storage.Machine.HashKv(0));
        Assert.Equal(world[1].Machine.Store.LiveKeys, storage.Machine.Store.LiveKeys);
    }

    [Fact]
    public async Task A_cluster_continues_and_its_members_make_checkpoints()
    {
        await using ClusterWorld world = await StartAsync(members: 3);
        await ClusterWorld.ChangeAsync(await world.LeaderAsync(), ClusterWorld.Adding(4, learner: true));
        await ChurnAsync(await world.LeaderAsync());
        await world.AgreeAsync();
        long keys = world[1].Machine.Store.LiveKeys;
        for (int number = 1; number <= 3; number++)
            Assert.True(await world.AbandonAsync(number));
        world.Adjust = static options => options with { CheckpointAfterBytes = IntervalBytes };
        // Without a checkpoint, only the replay can have applied entries before the member starts.
        world.Opened = static member => Assert.Equal(4, member.Machine.Members.Members.Count);

        await world.StartAllAsync();

        await ClusterWorld.PutAsync(await world.LeaderAsync(), "after", "v");
        await world.AgreeAsync();
        Assert.Equal(keys + 1, world[1].Machine.Store.LiveKeys);
        await world.UntilAsync(
            () => Enumerable.Range(1, 3).All(number => MemberYard.Manifests(world.DiskOf(number)).Count > 0),
            "a checkpoint on each member");
    }

    private static async Task ChurnAsync(RunningMember member)
    {
        for (int round = 0; round < Rounds; round++)
        {
            string key = $"{round}".PadRight(5000);
            await ClusterWorld.PutAsync(member, key, "v");
            await member.Services.Kv.DeleteRangeAsync(
                new DeleteRangeRequest { Key = ByteString.CopyFromUtf8(key) }, new CallContext());
            await ClusterWorld.PutAsync(member, $"kept{round}", "v");
            await member.Services.Kv.CompactAsync(
                new CompactionRequest { Revision = member.Machine.Store.CurrentRevision }, new CallContext());
        }
        await ClusterWorld.PutAsync(member, "last", "v");
    }

    private async Task<ClusterWorld> StartAsync(int members)
    {
        var world = new ClusterWorld(members)
        {
            Adjust = options => _options = options with { CheckpointAfterBytes = 1L << 40 },
        };
        await world.StartAllAsync();
        return world;
    }
}
