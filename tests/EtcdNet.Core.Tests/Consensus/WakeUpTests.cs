using EtcdNet.Core.Calls;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Consensus;

/// <summary>
/// Tests clients that alternate between uncontended and concurrent writes. Ticks are disabled, so a lost wake-up hangs
/// the write.
/// </summary>
public sealed class WakeUpTests(ITestOutputHelper output)
{
    private const int Clients = 4;
    private static readonly TimeSpan _tick = TimeSpan.FromHours(1);

    [Fact]
    public async Task No_write_waits_for_a_tick()
    {
        const int Rounds = 150;
        int seed = TestSeed.Next();
        output.WriteLine($"ETCDNET_SEED={seed}");
        await using ClusterWorld world = Ticking();
        await world.StartAllAsync();
        var random = new Random(seed);
        int[] written = new int[Clients];
        for (int round = 0; round < Rounds; round++)
        {
            int active = random.Next(3) == 0 ? random.Next(1, Clients + 1) : 1;
            int each = random.Next(1, 200);
            await Task.WhenAll(Enumerable.Range(0, active).Select(client => Task.Run(() => WriteAsync(world[1], client, each, written)))).WaitAsync(Deadline.Limit);
        }

        Assert.Equal(written.Sum() + 1, world[1].Machine.Store.CurrentRevision);
    }

    [Fact]
    public async Task A_member_that_is_alone_starts_and_restarts_without_a_tick()
    {
        await using ClusterWorld world = Ticking();
        await world.StartAllAsync();
        await ClusterWorld.PutOnceAsync(world[1], "k", "v");
        Assert.True(await world.AbandonAsync(1));
        await world.StartAsync(1);
        Assert.Equal("v", await ClusterWorld.GetAsync(world[1], "k"));
    }

    private static ClusterWorld Ticking() =>
        new(1) { Adjust = static options => options with { HeartbeatInterval = _tick, ElectionTimeout = 10 * _tick, HousekeepingInterval = _tick } };

    private static async Task WriteAsync(RunningMember member, int client, int count, int[] written)
    {
        for (int i = 0; i < count; i++)
        {
            string value = $"{++written[client]}";
            await member.Services.Kv.PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8($"k{client}"), Value = ByteString.CopyFromUtf8(value) }, new CallContext());
            // A write must be visible before it is acknowledged.
            Assert.Equal(value, await ClusterWorld.GetAsync(member, $"k{client}", serializable: true));
        }
    }
}
