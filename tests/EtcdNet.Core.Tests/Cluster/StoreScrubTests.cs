using System.Text;
using EtcdNet.Core.Consensus.Snapshots;
using EtcdNet.Core.Metrics;
using Prometheus;

namespace EtcdNet.Core.Tests.Cluster;

/// <summary>Tests restarts from page summaries in a cluster, and the repair of a corrupt store.</summary>
public sealed class StoreScrubTests
{
    private const string Unverified = "etcdnet_store_unverified_bytes";

    [Fact]
    public async Task A_restarted_leader_scrubs_its_store_and_replaces_it_if_it_is_corrupt()
    {
        await using var world = new ClusterWorld(3);
        var peers = new PeerStates(world);
        world.Adjust = options => options with
        {
            Store = options.Store with { SummarizedBytesMin = 0 },
            States = peers,
            LogSegmentBytes = 4 << 20,
        };
        await world.StartAllAsync();
        string value = new('v', 500_000);
        RunningMember leader = await world.LeaderAsync();
        for (int i = 0; i < 32; i++)
            await ClusterWorld.PutAsync(leader, $"key{i}", value);
        Assert.DoesNotContain(Unverified, await ScrapeAsync(leader), StringComparison.Ordinal);
        int number = world.NumberOf(leader);
        // Each shutdown writes a checkpoint, so afterwards the older checkpoint also contains all keys.
        await RestartAsync(world, number);
        for (int each = 1; each <= 3; each++)
            await world.StopAsync(each);
        Task starting = world.StartAsync(number);
        Assert.True(world[number].RecordStore.SkippedBytes > 0);
        await world.UntilAsync(() => world[number].RecordStore.UnverifiedBytes == 0, "the scrub without a quorum");
        await Task.WhenAll(starting, world.StartAsync((number % 3) + 1), world.StartAsync(((number + 1) % 3) + 1));
        Assert.Contains("etcdnet_store_corrupted 0", await ScrapeAsync(world[number]), StringComparison.Ordinal);
        Assert.Contains($"{Unverified} 0\n", await ScrapeAsync(world[number]), StringComparison.Ordinal);

        string file = Path.Combine(world[number].RecordStore.Directory, "log.00000000");
        await world.StopAsync(number);
        world.DiskOf(number).Corrupt(file, static bytes => bytes[700_000] ^= 1);
        await world.StartAsync(number);
        await world.UntilAsync(() => world[number].RecordStore.Corruption is not null, "the scrub");
        Assert.Contains("etcdnet_store_corrupted 1", await ScrapeAsync(world[number]), StringComparison.Ordinal);
        // The corrupt page stays unverified.
        Assert.Matches($"\n{Unverified} [1-9][0-9]+\n", await ScrapeAsync(world[number]));
        Assert.Equal(value, await ClusterWorld.GetAsync(world[number], "key20"));

        await RestartAsync(world, number);
        Assert.Equal(1, peers.Fetches);
        Assert.Equal(value, await ClusterWorld.GetAsync(world[number], "key1"));
        await world.AgreeAsync();
    }

    private static async Task RestartAsync(ClusterWorld world, int number)
    {
        await world.StopAsync(number);
        await world.StartAsync(number);
    }

    private static async Task<string> ScrapeAsync(RunningMember member)
    {
        var registry = new CollectorRegistry();
        MemberMetrics.Bind(registry, new ServerMetrics(registry.Factory()), member);
        using var text = new MemoryStream();
        await registry.CollectAndExportAsTextAsync(text);
        return Encoding.UTF8.GetString(text.ToArray());
    }

    private sealed class PeerStates(ClusterWorld world) : IStateSource
    {
        public CancellationToken Stop => CancellationToken.None;

        public int Fetches { get; private set; }

        public void Listen(ulong member) =>
            Assert.DoesNotContain(world.Running, other => other.Peers.MemberId == member);

        public Stream Open(ulong member, ulong cluster, ulong peer, string peerUrl, ulong history)
        {
            Fetches++;
            RunningMember source = world.Running.Single(other => other.Peers.MemberId == peer);
            using IOutgoingSnapshot state = source.Receiver.CaptureAsync(Stop).AsTask().GetAwaiter().GetResult()!;
            var stream = new MemoryStream();
            state.WriteTo(stream);
            stream.Position = 0;
            return stream;
        }
    }
}
