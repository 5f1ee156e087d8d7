using System.Text;
using System.Text.Json;
using EtcdNet.Core.Options;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Core.V2;
using EtcdNet.Memory;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.V2;

namespace EtcdNet.Core.Tests.V2;

/// <summary>The v2 store and its copies fit in the heap.</summary>
public sealed class V2MemoryTests
{
    private const long Heap = 64 << 20;

    [Fact]
    public async Task The_heap_limits_the_store_and_the_history_of_every_member()
    {
        await using var world = new ClusterWorld(3);
        world.Adjust = WithoutFreeQuota;
        await world.StartAllAsync();
        RunningMember leader = await world.LeaderAsync();
        // Three such writes through different members would exceed the limit together.
        await AssertFullAsync(WriteAsync(leader, "/1/large", 400_000));
        for (int i = 0; i < 10; i++)
            await WriteAsync(leader, $"/1/{i % 8}", 100_000);

        await AssertFullAsync(WriteAsync(leader, "/1/more", 100_000));
        await WriteAsync(leader, "/2/roles/guest", 100_000);
        await world.AgreeAsync();
        Assert.All(world.Running, static member => Assert.InRange(HistoryBytes(member), 1, Heap / 128));
    }

    [Fact]
    public async Task A_store_from_a_larger_heap_opens_and_accepts_writes_that_do_not_enlarge_it()
    {
        await using var world = new ClusterWorld(1);
        await world.StartAllAsync();
        for (int i = 0; i < 4; i++)
            await WriteAsync(world[1], $"/1/{i}", 400_000);
        await world.StopAsync(1);
        world.Adjust = WithoutFreeQuota;
        await world.StartAsync(1);

        Assert.InRange(HistoryBytes(world[1]), 1, Heap / 128);
        await WriteAsync(world[1], "/1/0", 400_000);
        await AssertFullAsync(WriteAsync(world[1], "/1/0", 400_001));
        await AssertFullAsync(WriteAsync(world[1], "/1/new", 0));
        await AssertFullAsync(WriteAsync(world[1], "/1", 0, "POST"));
        Assert.Equal(400_000, world[1].V2.Store.ValueLength("/1/3"));
    }

    [Fact]
    public async Task A_write_that_only_concurrent_writes_displace_can_be_retried()
    {
        await using var world = new ClusterWorld(1);
        world.Adjust = WithoutFreeQuota;
        await world.StartAllAsync();
        await WriteAsync(world[1], "/1/a", 600_000);
        await Assert.ThrowsAsync<MemoryBudgetException>(async () =>
        {
            for (int i = 0; i < 100; i++)
                await Task.WhenAll(WriteAsync(world[1], "/1/a", 600_000), WriteAsync(world[1], $"/1/{i}", 1));
        });
        await WriteAsync(world[1], "/1/new", 1);
    }

    [Fact]
    public async Task The_store_grows_into_half_of_the_free_memory_quota()
    {
        await using var world = new ClusterWorld(1);
        world.Adjust = static options => options with { HeapLimit = static () => Heap };
        await world.StartAllAsync();
        // The quota is 32 MiB, so the limit is 1.33 MiB instead of 1 MiB.
        for (int i = 0; i < 3; i++)
            await WriteAsync(world[1], $"/1/{i}", 400_000);

        await AssertFullAsync(WriteAsync(world[1], "/1/more", 400_000));
        await ClusterWorld.PutAsync(world[1], "v3", "has room");
    }

    [Fact]
    public async Task The_store_takes_its_part_of_the_memory_quota_from_v3_keys()
    {
        await using var world = new ClusterWorld(1);
        world.Adjust = static options => options with { HeapLimit = static () => Heap };
        await world.StartAllAsync();
        for (int i = 0; i < 3; i++)
            await WriteAsync(world[1], $"/1/{i}", 400_000);

        // The v2 store takes 14 MB of the quota of 32 MiB, and each of these keys takes 2 MB.
        int keys = 0;
        EtcdException error = await Assert.ThrowsAsync<EtcdException>(async () =>
        {
            for (; keys < 20; keys++)
                await ClusterWorld.PutAsync(world[1], $"{keys}{new string('k', 1_000_000)}", "v");
        });

        Assert.Equal(EtcdError.NoSpace.Message, error.Message);
        Assert.InRange(keys, 8, 11);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(7)]
    public async Task A_store_from_a_larger_heap_does_not_block_v3_writes(int largeKeys)
    {
        await using var world = new ClusterWorld(1);
        await world.StartAllAsync();
        // Each of these takes 2 MB of the later quota of 32 MiB.
        for (int i = 0; i < largeKeys; i++)
            await ClusterWorld.PutAsync(world[1], $"{i}{new string('k', 1_000_000)}", "v");
        for (int i = 0; i < 15; i++)
            await WriteAsync(world[1], $"/1/{i}", 400_000);
        await world.StopAsync(1);
        world.Adjust = static options => options with { HeapLimit = static () => Heap };
        await world.StartAsync(1);

        await ClusterWorld.PutAsync(world[1], "v3", "has room");

        Assert.False(world[1].Machine.Alarms.HasNoSpace);
    }

    [Fact]
    public async Task Only_the_fixed_limits_apply_without_a_memory_budget()
    {
        await using var world = new ClusterWorld(1);
        world.Adjust = static options => options with { HeapLimit = static () => Heap, MemoryBudgetBytes = -1 };
        await world.StartAllAsync();
        for (int i = 0; i < 4; i++)
            await WriteAsync(world[1], $"/1/{i}", 400_000);
        Assert.True(HistoryBytes(world[1]) > Heap / 128);
    }

    [Fact]
    public void A_save_allocates_one_copy_and_keeps_characters_that_span_segments()
    {
        string value = string.Concat(Enumerable.Repeat("\"\U0001F600" + new string('v', 98), 10_000));
        var store = new V2Store();
        store.Apply(new Request { Method = "PUT", Path = "/1/a", Val = value });

        long before = GC.GetAllocatedBytesForCurrentThread();
        ReadOnlyMemory<byte> json = store.SaveToBuffer();
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, json.Length, json.Length * 5L / 4);
        Assert.True(json.Span.IndexOf(Encoding.UTF8.GetBytes($"\"Value\":\"{JsonEncodedText.Encode(value)}\",")) > 0);
        Assert.Equal(value, V2Store.Load(json).Get("/1/a", recursive: false).Event.Node.Value);
    }

    private static MemberOptions WithoutFreeQuota(MemberOptions options) =>
        options with { HeapLimit = static () => Heap, MemoryQuotaBytes = -1 };

    private static long HistoryBytes(RunningMember member) =>
        member.V2.Store.SizeWithHistoryInBytes - member.V2.Store.SizeInBytes;

    private static async Task AssertFullAsync(Task write) =>
        Assert.Equal(507, (await Assert.ThrowsAsync<V2RejectedException>(() => write)).HttpStatus);

    private static Task WriteAsync(RunningMember member, string path, int bytes, string method = "PUT") =>
        ClusterWorld.RetryAsync(async () =>
        {
            var request = new Request { Method = method, Path = path, Val = new string('v', bytes) };
            Assert.Null((await member.V2.DoAsync(request, CancellationToken.None)).Error);
        });
}
