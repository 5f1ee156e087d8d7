using EtcdNet.Core.Compaction;
using EtcdNet.Testing;

namespace EtcdNet.Core.Tests.Compaction;

/// <summary>Tests when dead space is collected and at what rate.</summary>
public sealed class CollectionPolicyTests
{
    private const long MiB = 1 << 20;
    private const long Quota = 1000 * MiB;

    [Theory]
    [InlineData(1, false, 4)]
    [InlineData(400, false, 100)]
    [InlineData(400, true, 25)]
    [InlineData(800, false, 100)]
    [InlineData(880, false, 60)]
    [InlineData(992, false, 62)]
    public void Less_dead_space_is_tolerated_near_a_limit(long inUse, bool isDiskShort, long threshold)
    {
        var policy = new CollectionPolicy(4 * MiB, Quota, memoryQuotaBytes: () => -1);
        var usage = new StoreUsage(inUse * MiB, threshold * MiB, DeadRecords: 1, isDiskShort);
        Assert.True(policy.IsWorthwhile(usage));
        Assert.False(policy.IsWorthwhile(usage with { DeadBytes = usage.DeadBytes - 1 }));
    }

    [Theory]
    [InlineData(200, 10_000, false, 150)]
    [InlineData(200, 400, false, 100)]
    [InlineData(200, 0, false, 50)]
    [InlineData(160, 10_000, true, 10)]
    [InlineData(600, 10_000, false, 200)]
    public void Sustained_writes_raise_the_tolerance_only_if_the_disk_and_the_quota_have_room(
        long inUse, long free, bool isDiskShort, long threshold)
    {
        var policy = new CollectionPolicy(4 * MiB, Quota, memoryQuotaBytes: () => -1);
        var usage = new StoreUsage(inUse * MiB, threshold * MiB, DeadRecords: 1, isDiskShort)
        {
            BytesPerSecond = MiB,
            FreeBytes = free * MiB,
        };
        Assert.True(policy.IsWorthwhile(usage));
        Assert.False(policy.IsWorthwhile(usage with { DeadBytes = usage.DeadBytes - 1 }));
        Assert.True(policy.IsWorthwhile(usage with { DeadBytes = inUse * MiB / 4, BytesPerSecond = MiB - 1 }));
    }

    [Fact]
    public void Many_small_dead_records_are_collected_for_their_memory()
    {
        var policy = new CollectionPolicy(4 * MiB, Quota, memoryQuotaBytes: () => 100 * MiB);
        Assert.False(policy.IsWorthwhile(new StoreUsage(400 * MiB, 20 * MiB, 50_000, IsDiskShort: false)));
        Assert.True(policy.IsWorthwhile(new StoreUsage(400 * MiB, 20 * MiB, 200_000, IsDiskShort: false)));
    }

    /// <summary>The worst case: cold data that is moved in every cycle, and no idle time for collection.</summary>
    [Fact]
    public void The_size_stays_bounded_at_any_write_rate()
    {
        var random = new Random(TestSeed.Next());
        for (int round = 0; round < 20; round++)
        {
            int live = random.Next(100, 950);
            var policy = new CollectionPolicy(4 * MiB, Quota, memoryQuotaBytes: () => -1);
            var isLiveByMebibyte = new Queue<bool>(Enumerable.Repeat(true, live));
            int peak = 0;
            for (int written = 0; written < 20 * live; written++)
            {
                isLiveByMebibyte.Enqueue(false);
                peak = Math.Max(peak, isLiveByMebibyte.Count);
                policy.OnWritten(new StoreUsage(live * MiB, (isLiveByMebibyte.Count - live) * MiB, 0, false), MiB);
                long scanned = 0;
                for (; scanned < policy.RequiredBytes; scanned += MiB)
                {
                    if (isLiveByMebibyte.Dequeue())
                        isLiveByMebibyte.Enqueue(true);
                }

                policy.OnScanned(scanned);
            }

            Assert.InRange(peak, live, Math.Min(live * 1.6, Math.Max(1050, live * 1.25)));
        }
    }
}
