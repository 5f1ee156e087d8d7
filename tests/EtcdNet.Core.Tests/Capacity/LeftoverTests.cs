using System.Collections;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Leases;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Core.Tests.Leases;
using EtcdNet.Core.Tests.Watch;
using EtcdNet.Core.Watch;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Leases;
using EtcdNet.StateMachine.V2;

namespace EtcdNet.Core.Tests.Capacity;

/// <summary>What clients have removed no longer counts, so it must not keep memory without a bound.</summary>
public sealed class LeftoverTests
{
    private const int Many = 2000;
    private const int CapacityMax = 100;

    [Fact]
    public void Revoked_leases_do_not_wait_for_their_checkpoint()
    {
        using var world = new LeaseWorld(new LeaseExpirerOptions { Checkpoints = true });
        world.Promote(TimeSpan.Zero);
        world.Leases.Grant(1, 1000);
        WeakReference[] revoked = [.. Enumerable.Range(0, 10_000).Select(_ => GrantAndRevoke(world.Leases))];

        GC.Collect();
        Assert.InRange(revoked.Count(static lease => lease.IsAlive), 0, 2200);
        world.Seconds(300);
        Assert.Equal(1, Assert.Single(world.Proposer.Checkpointed).ID);
    }

    [Fact]
    public void A_lease_shrinks_with_its_long_keys()
    {
        var leases = new LeaseStore(1);
        leases.Grant(1, 1000);
        byte[][] keys = [.. Enumerable.Range(0, Many).Select(static n => Encoding.UTF8.GetBytes($"{n,200}"))];
        foreach (byte[] key in keys)
            leases.Attach(1, key);
        foreach (byte[] key in keys[1..])
            leases.Detach(1, key);

        Assert.True(leases.TryGet(1, out Lease? lease));
        Assert.Equal(keys[0], Assert.Single(lease.LongKeys!).ToArray());
        Assert.InRange(lease.LongKeys!.Capacity, 1, CapacityMax);
    }

    [Fact]
    public void A_v2_directory_shrinks_with_its_keys()
    {
        var tree = new NodeTree();
        StoreNode directory = tree.Root.Children!["1"];
        StoreNode[] keys = [.. Enumerable.Range(0, Many).Select(n => tree.Create(directory, $"/1/{n}", "v", 1))];
        foreach (StoreNode key in keys[1..])
            tree.Remove(key);

        Assert.Same(keys[0], tree.FindClosest("/1/0"));
        Assert.InRange(directory.Children!.Capacity, 1, CapacityMax);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_v2_path_shrinks_with_its_watches(bool endsWithEvent)
    {
        var store = new V2Store();
        using V2Watch stream = store.Watch("/1/k", recursive: false, stream: true, 0, null);
        V2Watch[] waiting = [.. Enumerable.Range(0, Many).Select(_ => store.Watch("/1/k", false, false, 0, null))];
        if (endsWithEvent)
            store.Apply(new Request { Method = "PUT", Path = "/1/k", Val = "v" });
        else
            Array.ForEach(waiting, static watch => watch.Dispose());

        var byPath = Field<Dictionary<string, HashSet<V2Watch>>>(Field<WatchRegistry>(store, "_watches"), "_byPath");
        Assert.Same(stream, Assert.Single(byPath["/1/k"]));
        Assert.InRange(byPath["/1/k"].Capacity, 1, CapacityMax);
    }

    [Fact]
    public async Task A_stream_and_a_key_shrink_with_their_watchers()
    {
        using var world = new WatchWorld();
        WatchCall call = world.Open();
        for (int i = 0; i < Many; i++)
            await call.CreateAsync("k");
        for (int id = 1; id < Many; id++)
        {
            call.SendCancel(id);
            Assert.True((await call.NextAsync()).Canceled);
        }

        world.Store.Put("k", "v");
        Assert.Single(await call.EventsAsync());
        WatchStream stream = Assert.Single(Field<HashSet<WatchStream>>(world.Hub, "_streams"));
        Assert.InRange(stream.Watchers.Capacity, 1, CapacityMax);
        var buckets = Field<IDictionary>(Field<object>(world.Hub, "_synced"), "_keys");
        object bucket = Assert.Single(buckets.Values.Cast<object>());
        Assert.InRange(Field<List<HubWatcher>>(bucket, "_others").Capacity, 0, CapacityMax);
    }

    [Fact]
    public async Task The_heap_limits_the_ids_of_removed_members()
    {
        long heap = 1 << 30;
        await using var world = new ClusterWorld(1);
        world.Adjust = options => options with
        {
            HeapLimit = () => Volatile.Read(ref heap),
            MemoryQuotaBytes = -1,
            MemoryBudgetBytes = -1,
            MaxLearners = 3,
        };
        await world.StartAllAsync();
        ulong[] ids = [await AddAsync(7), await AddAsync(8), await AddAsync(9)];
        await RemoveAsync(ids[0]);
        await RemoveAsync(ids[1]);
        Volatile.Write(ref heap, 2 * 8192);

        EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => AddAsync(6));

        Assert.Equal(GrpcStatus.ResourceExhausted, error.Code);
        await RemoveAsync(ids[2]);
        Volatile.Write(ref heap, 1 << 30);
        await AddAsync(6);
        Assert.Equal(2, world[1].Machine.Members.Members.Count);

        async Task<ulong> AddAsync(int host) => (await world[1].Services.Cluster.MemberAddAsync(
            new() { IsLearner = true, PeerURLs = { $"http://m{host}:2380" } }, new CallContext())).Member.ID;

        Task RemoveAsync(ulong id) =>
            world[1].Services.Cluster.MemberRemoveAsync(new() { ID = id }, new CallContext()).AsTask();
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static WeakReference GrantAndRevoke(LeaseStore leases)
    {
        leases.Grant(2, 1000);
        Assert.True(leases.TryGet(2, out Lease? lease));
        leases.Remove(2);
        return new WeakReference(lease);
    }

    // The size of a table cannot be observed otherwise while other tests share the heap.
    private static T Field<T>(object owner, string name) =>
        (T)owner.GetType().GetField(name, BindingFlags.NonPublic | BindingFlags.Instance)!.GetValue(owner)!;
}
