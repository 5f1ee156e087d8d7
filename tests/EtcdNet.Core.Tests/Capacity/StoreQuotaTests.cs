using EtcdNet.Core.Calls;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Storage.Faster;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Capacity;

/// <summary>
/// Tests that a workload that fits etcd's quota also fits here, and that the store's size stays close to the live data.
/// </summary>
public sealed class StoreQuotaTests
{
    private const long Quota = 32 << 20;

    [Theory]
    [InlineData(100_000, 1, true)]
    [InlineData(100_000, 1, false)]
    [InlineData(100_000, 50, false)]
    [InlineData(1 << 20, 1, true)]
    public async Task Overwrites_continue_with_90_percent_of_the_quota_live(int valueBytes, int hotShare, bool physical)
    {
        await using ClusterWorld world = await StartAsync(Quota);
        RunningMember member = world[1];
        int keys = (int)(0.9 * Quota / valueBytes);
        int putsPerCompaction = (int)(0.05 * Quota / valueBytes);
        string value = new('v', valueBytes);
        for (int i = 0; i < keys; i++)
            await ClusterWorld.PutAsync(member, $"k{i}", value);

        for (int i = 1; i <= keys; i++)
        {
            await ClusterWorld.PutAsync(member, $"k{i % (keys / hotShare)}", value);
            if (i % putsPerCompaction == 0)
                await CompactAsync(member, physical);
        }

        Assert.False(member.Machine.Alarms.HasNoSpace);
        await CompactAsync(member, physical: true);
        // Collection must also finish when the values leave part of each page empty and it can reclaim nothing.
        await world.UntilAsync(() => !member.Housekeeping.IsReclaimingSpace, "collection to end");
        Assert.InRange(member.Backend.SizeInBytes, 0, valueBytes == 1 << 20 ? Quota * 4 / 3 : Quota);
    }

    [Fact]
    public async Task Compaction_and_collection_keep_pace_with_large_batches_of_small_writes()
    {
        const int Keys = 40 * 1024;
        const long SmallQuota = 8 << 20;
        await using ClusterWorld world = await StartAsync(SmallQuota);
        RunningMember member = world[1];
        var value = ByteString.CopyFrom(new byte[120]);
        long peak = 0;
        for (int first = 0; first < 6 * Keys; first += 2048)
        {
            await Task.WhenAll(Enumerable.Range(first, 2048).Chunk(128).Select(async numbers =>
            {
                var txn = new TxnRequest();
                txn.Success.AddRange(numbers.Select(number => new RequestOp
                {
                    RequestPut = new PutRequest { Key = ByteString.CopyFromUtf8($"k{number % Keys}"), Value = value },
                }));
                await ClusterWorld.RetryAsync(async () => await member.Services.Kv.TxnAsync(txn, new CallContext()));
            }));
            await CompactAsync(member, physical: false);
            peak = Math.Max(peak, member.Backend.SizeInBytes);
        }

        Assert.False(member.Machine.Alarms.HasNoSpace);
        Assert.InRange(member.Backend.SizeInUseInBytes, SmallQuota * 0.8, SmallQuota * 1.2);
        Assert.InRange(peak, 0, 2 * SmallQuota);
    }

    [Fact]
    public async Task The_size_and_the_files_follow_the_live_data_far_below_the_quota()
    {
        await using ClusterWorld world = await StartAsync(quota: 0);
        RunningMember member = world[1];
        string value = new('v', 100_000);
        for (int i = 0; i < 400; i++)
            await ClusterWorld.PutAsync(member, $"k{i % 10}", value);

        await CompactAsync(member, physical: true);

        await world.UntilAsync(() => !member.Housekeeping.IsReclaimingSpace, "collection to end");
        Assert.InRange(member.Backend.SizeInBytes, 1_000_000, 1_100_000 + (4 << 20));
        Assert.DoesNotContain(
            world.DiskOf(1).Files(), static path => path.EndsWith("/log.00000005", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Under_the_alarm_a_put_does_not_wait_for_a_pending_compaction()
    {
        await using ClusterWorld world = await StartAsync(Quota);
        await ClusterWorld.PutAsync(world[1], "k", new string('v', 100_000));
        await world.StopAsync(1);
        world.Adjust = static options => options with { QuotaBytes = 50_000 };
        await world.StartAsync(1);
        RunningMember member = world[1];
        await Assert.ThrowsAsync<EtcdException>(() => ClusterWorld.PutOnceAsync(member, "k", "v"));
        await world.UntilAsync(() => member.Machine.Alarms.HasNoSpace, "the alarm");
        using IDisposable? blocksCompactor = await member.Receiver.CaptureAsync(default);
        await member.Services.Kv.CompactAsync(new CompactionRequest { Revision = 2 }, new CallContext());
        Assert.True(member.Machine.Compactor.IsPending);

        var error = await Assert.ThrowsAsync<EtcdException>(() => ClusterWorld.PutOnceAsync(member, "k", "v"));

        Assert.Equal(EtcdError.NoSpace.Message, error.Message);
    }

    private static async Task<ClusterWorld> StartAsync(long quota)
    {
        var world = new ClusterWorld(1)
        {
            Adjust = options => options with
            {
                QuotaBytes = quota,
                LogSegmentBytes = 4 << 20,
                CheckpointAfterBytes = 8 << 20,
                Store = new FasterOptions { SegmentBits = 22 },
            },
        };
        await world.StartAllAsync();
        return world;
    }

    private static async Task CompactAsync(RunningMember member, bool physical)
    {
        await ClusterWorld.PutAsync(member, "compacted", "");
        var request = new CompactionRequest { Revision = member.Machine.Store.CurrentRevision, Physical = physical };
        await member.Services.Kv.CompactAsync(request, new CallContext());
    }
}
