using EtcdNet.Core.Calls;
using EtcdNet.Core.Capacity;
using EtcdNet.Core.Consensus.Snapshots;
using EtcdNet.Core.Options;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Core.Tests.Damage;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.Testing;
using Google.Protobuf;
using Serilog;
using Serilog.Core;
using Serilog.Events;

namespace EtcdNet.Core.Tests.Capacity;

/// <summary>
/// Tests that growth is rejected before memory runs out. EtcdNet.Conformance checks the estimate against a real limit.
/// </summary>
public sealed class MemoryQuotaTests
{
    private const long MiB = 1 << 20;

    [Fact]
    public void Each_approach_to_the_quota_logs_one_warning_before_writes_are_rejected()
    {
        var sink = new MessageSink();
        using Logger log = new LoggerConfiguration().WriteTo.Sink(sink).CreateLogger();
        long indexBytes = 0;
        var quota = new MemoryQuota(() => default(StoreFootprint) with { IndexBytes = indexBytes }, () => 100, log);

        foreach ((long percent, int warnings) in new[] { (69, 0), (70, 1), (65, 1), (100, 1), (59, 1), (90, 2) })
        {
            indexBytes = percent;
            quota.WarnWhenNearlyFull();
            Assert.Equal(warnings, sink.Messages.Count);
            Assert.Equal(percent / 100.0, quota.UsedFraction);
        }

        Assert.All(sink.Messages, static text => Assert.StartsWith("memory is low", text, StringComparison.Ordinal));
    }

    [Theory]
    [InlineData(90, 10, "Delete keys and compact")]
    [InlineData(10, 90, "Delete users, roles or permissions")]
    public void The_advice_names_what_takes_the_memory(long indexBytes, long authBytes, string advice)
    {
        StoreFootprint footprint = default(StoreFootprint) with { IndexBytes = indexBytes };
        var quota = new MemoryQuota(() => footprint, () => 100, Logger.None) { AuthBytes = () => authBytes };

        Assert.Contains(advice, quota.DescribeExcess(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(-1, 0)]
    [InlineData(0, 0)]
    [InlineData(144, 0)]
    [InlineData(145, 1)]
    public void A_configured_quota_that_does_not_fit_the_heap_is_reported(long configured, int warnings)
    {
        var sink = new MessageSink();
        using Logger log = new LoggerConfiguration().WriteTo.Sink(sink).CreateLogger();

        MemoryQuota.WarnIfTooLarge(
            MemberYard.Options with { HeapLimit = () => 192 * MiB, MemoryQuotaBytes = configured * MiB }, log);

        Assert.Equal(warnings, sink.Messages.Count);
    }

    [Theory]
    [InlineData(48, 0, 24)]
    [InlineData(192, 0, 144)]
    [InlineData(192, 10, 10)]
    [InlineData(192, -1, -1)]
    public void The_quota_follows_the_heap_limit_unless_it_is_configured(long heap, long configured, long expected)
    {
        MemberOptions fitted = MemorySizing.Fit(
            MemberYard.Options with { HeapLimit = () => heap * MiB, MemoryQuotaBytes = configured * MiB });
        Assert.Equal(expected * MiB, MemorySizing.QuotaOf(fitted));
        Assert.Equal(heap * MiB / 16, fitted.CatchUpBytes);

        fitted = MemorySizing.Fit(fitted with { SoftHeapLimit = () => heap * MiB / 2 });
        Assert.Equal((expected * MiB, heap * MiB / 32), (MemorySizing.QuotaOf(fitted), fitted.CatchUpBytes));
    }

    [Fact]
    public async Task The_quota_and_the_budget_follow_a_changing_heap_limit()
    {
        long heap = 400 * MiB;
        await using var world = new ClusterWorld(1) { Adjust = options => options with { HeapLimit = () => heap } };
        await world.StartAllAsync();
        Assert.Equal(300 * MiB, world[1].Parts.Capacity.Quota.Memory.Bytes);

        heap = 96 * MiB;
        Assert.Equal(48 * MiB, world[1].Parts.Capacity.Quota.Memory.Bytes);
        await world.UntilAsync(() => world[1].Memory.Bytes <= 48 * MiB, "a smaller budget");
    }

    [Fact]
    public void The_budget_makes_room_for_an_incoming_snapshot()
    {
        var (time, snapshots) = (new ManualTimeProvider(), new IncomingSnapshots());
        using var sizer = new BudgetSizer(
            MemberYard.Options with { HeapLimit = () => 400 * MiB }, () => 100 * MiB, snapshots, () => false, time);
        long before = sizer.Budget.Bytes;

        Assert.True(snapshots.TryBegin());
        Assert.True(sizer.Budget.Bytes < before);

        snapshots.Fail();
        time.Advance(TimeSpan.FromSeconds(1));
        Assert.Equal(before, sizer.Budget.Bytes);
    }

    [Fact]
    public async Task A_follower_with_little_memory_stops_the_growth_until_keys_are_deleted()
    {
        await using var world = new ClusterWorld(3)
        {
            Adjust = static options => options.Name == "m3" ? options with { MemoryQuotaBytes = 100_000 } : options,
        };
        await world.StartAllAsync();
        RunningMember other = world[1];

        EtcdException error = await Assert.ThrowsAsync<EtcdException>(async () =>
        {
            for (int i = 0; i < 10_000; i++)
            {
                await ClusterWorld.PutAsync(other, $"k{i}", "v");
                // The others commit without the small member, which must apply the writes to notice them.
                await world.UntilAsync(() => world[3].Machine.Store.LiveKeys > i, "the key on the small member");
            }
        });

        Assert.Equal(EtcdError.NoSpace.Message, error.Message);
        AlarmMember alarm = Assert.Single(other.Machine.Alarms.Get(AlarmType.Nospace));
        Assert.Equal(ClusterWorld.IdOf(3), alarm.MemberID);
        var call = new CallContext();
        var all = new DeleteRangeRequest
        {
            Key = ByteString.CopyFromUtf8("k"), RangeEnd = ByteString.CopyFromUtf8("l"),
        };
        long revision = (await other.Services.Kv.DeleteRangeAsync(all, call)).Header.Revision;
        await world[3].Services.Kv.CompactAsync(new CompactionRequest { Revision = revision, Physical = true }, call);
        var disarm = new AlarmRequest
        {
            Action = AlarmRequest.Types.AlarmAction.Deactivate, MemberID = alarm.MemberID, Alarm = alarm.Alarm,
        };
        await world[3].Services.Maintenance.AlarmAsync(disarm, call);
        await ClusterWorld.PutAsync(world[3], "again", "v");
    }

    private sealed class MessageSink : ILogEventSink
    {
        public List<string> Messages { get; } = [];

        public void Emit(LogEvent logEvent) => Messages.Add(logEvent.RenderMessage());
    }
}
