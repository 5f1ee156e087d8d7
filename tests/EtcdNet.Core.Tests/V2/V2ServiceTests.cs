using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Core.V2;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.V2;

namespace EtcdNet.Core.Tests.V2;

public sealed class V2ServiceTests
{
    [Fact]
    public async Task The_first_write_needs_every_member_and_later_writes_only_a_quorum()
    {
        await using var world = new ClusterWorld(3);
        await world.StartAllAsync();
        RunningMember leader = await world.LeaderAsync();
        RunningMember other = world.Running.First(member => member != leader);
        foreach (V2Support support in (V2Support[])[V2Support.Unreachable, V2Support.Unsupported])
        {
            world.Network.V2SupportOf = member => member == other ? support : member.V2.Support;
            V2RejectedException error = await Assert.ThrowsAsync<V2RejectedException>(() => SetAsync(leader, "/1/a"));
            Assert.Equal(503, error.HttpStatus);
            Assert.Contains($"{other.Peers.MemberId:x}", error.Message, StringComparison.Ordinal);
        }
        Assert.False(leader.Machine.V2.IsUsed);

        world.Network.V2SupportOf = static member => member.V2.Support;
        await SetAsync(leader, "/1/a");
        world.Network.Cut(other.Peers.MemberId);
        Assert.Equal("set", (await SetAsync(leader, "/1/b")).Event.Action);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Members_that_were_upgraded_at_different_points_agree_on_the_index(bool fromEtcd36)
    {
        await using var world = new ClusterWorld(3);
        await world.StartAllAsync();
        await world.AgreeAsync();
        // A snapshot of etcd 3.6 has a v2 store, but its index is arbitrary.
        await ForgetAsync(world[1], fromEtcd36 ? new V2Image() : null);
        await ForgetAsync(world[2], fromEtcd36 ? new V2Image() : null);
        Assert.NotEqual(world[3].V2.Store.Index, world[1].V2.Store.Index);

        V2Result created = await DoAsync(world[1], new Request { Method = "POST", Path = "/1/queue", Val = "v" });

        foreach (RunningMember member in world.Running)
        {
            V2Result read = await DoAsync(member, new Request { Method = "GET", Path = "/1/queue", Quorum = true });
            Assert.Equal(created.Event.Node, Assert.Single(read.Event.Node.Nodes));
            Assert.Equal(created.Index, read.Index);
        }
    }

    [Fact]
    public async Task A_member_that_missed_writes_serves_nothing_and_does_not_reset_the_others()
    {
        await using var world = new ClusterWorld(3);
        await world.StartAllAsync();
        ulong index = (await SetAsync(world[1], "/1/a")).Index;
        await world.AgreeAsync();
        await ForgetAsync(world[2]);

        Assert.Equal(V2Support.Incomplete, world[2].V2.Support);
        await Assert.ThrowsAsync<V2RejectedException>(() => SetAsync(world[2], "/1/b"));
        await Assert.ThrowsAsync<V2RejectedException>(
            () => DoAsync(world[2], new Request { Method = "GET", Path = "/1/a" }));
        Assert.Throws<V2RejectedException>(() => world[2].V2.Watch(new Request { Path = "/1/a" }, tryHold: null));
        Assert.True((await SetAsync(world[1], "/1/b")).Index > index);
        Assert.Equal(2, world[1].V2.Store.Get("/1", recursive: false).Event.Node.Nodes.Count);
    }

    [Fact]
    public async Task A_snapshot_without_a_v2_store_does_not_replace_v2_keys()
    {
        await using var world = new ClusterWorld(3);
        await world.StartAllAsync();
        RunningMember leader = await world.LeaderAsync();
        RunningMember away = world.Running.First(member => member != leader);
        await SetAsync(leader, "/1/a");
        await world.AgreeAsync();
        await ForgetAsync(leader);
        world.Network.Cut(away.Peers.MemberId);
        for (int i = 0; i < 60; i++)
            await ClusterWorld.PutAsync(leader, $"k{i}", "v");

        world.Network.Heal();
        await world.UntilAsync(() => world.Network.RejectedSnapshots > 0, "a rejected snapshot");

        Assert.Equal("v", away.V2.Store.Get("/1/a", recursive: false).Event.Node.Value);
    }

    [Fact]
    public async Task Limits_reject_growth_and_waiting_clients_but_never_a_delete()
    {
        await using var world = new ClusterWorld(1);
        world.Adjust = static options => options with { HeapLimit = static () => 2L << 30 };
        await world.StartAllAsync();
        RunningMember member = world[1];
        // Control characters take six bytes each in JSON.
        string value = new('\u0001', 1 << 20);
        for (int i = 0; i < 5; i++)
            await SetAsync(member, $"/1/k{i}", value);

        Assert.Equal(507, await StatusAsync(SetAsync(member, "/1/more", value)));
        Assert.Equal(400, await StatusAsync(SetAsync(member, "/1" + string.Concat(Enumerable.Repeat("/d", 129)))));
        Assert.Equal(400, await StatusAsync(SetAsync(member, "/1/" + new string('k', V2Limits.PathBytesMax))));
        for (int i = 0; member.V2.Store.SizeInBytes < V2Limits.StoreBytesMax - 100_000; i++)
            await SetAsync(member, $"/1/small{i}", value[..10_000]);
        string deep = "/1" + string.Concat(Enumerable.Repeat("/directory-with-a-long-name", 100));
        var create = new Request { Method = "POST", Path = deep, Refresh = true };
        Assert.Equal(507, await StatusAsync(DoAsync(member, create)));
        Assert.Null((await DoAsync(member, new Request { Method = "PUT", Path = "/1/k1", Refresh = true })).Error);
        Assert.Null((await SetAsync(member, "/2/roles/guest", value[..50_000])).Error);
        await DoAsync(member, new Request { Method = "DELETE", Path = "/1/k0" });
        Assert.Null((await SetAsync(member, "/1/more", value[..500_000])).Error);

        var wait = new Request { Path = "/1/w" };
        V2Watch[] watches =
            [.. Enumerable.Range(0, V2Limits.WatchersMax).Select(_ => member.V2.Watch(wait, tryHold: null))];
        Assert.Equal(429, Assert.Throws<V2RejectedException>(() => member.V2.Watch(wait, tryHold: null)).HttpStatus);
        Array.ForEach(watches, static watch => watch.Dispose());
        using V2Watch accepted = member.V2.Watch(wait, tryHold: null);
        Assert.Null(accepted.Error);
    }

    /// <summary>Gives a member the v2 state that it has after loading a checkpoint of an older release.</summary>
    private static Task ForgetAsync(RunningMember member, V2Image? image = null)
    {
        var done = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        Assert.True(member.RunOnApplier(() =>
        {
            member.Machine.V2.Restore(image);
            done.SetResult();
        }));
        return done.Task;
    }

    private static async Task<int> StatusAsync(Task request) =>
        (await Assert.ThrowsAsync<V2RejectedException>(() => request)).HttpStatus;

    private static Task<V2Result> SetAsync(RunningMember member, string path, string value = "v") =>
        DoAsync(member, new Request { Method = "PUT", Path = path, Val = value });

    private static async Task<V2Result> DoAsync(RunningMember member, Request request)
    {
        V2Result? result = null;
        await ClusterWorld.RetryAsync(async () => result = await member.V2.DoAsync(request, CancellationToken.None));
        return result!;
    }
}
