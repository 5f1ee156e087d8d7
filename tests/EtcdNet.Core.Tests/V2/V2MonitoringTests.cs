using System.Text;
using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Core.Membership;
using EtcdNet.Core.Metrics;
using EtcdNet.Core.Persistence;
using EtcdNet.Core.Tests.Backups;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.StateMachine.V2;
using EtcdNet.Storage.Disk;
using EtcdNet.Testing;
using Prometheus;
using Member = EtcdNet.StateMachine.Cluster.Member;

namespace EtcdNet.Core.Tests.V2;

/// <summary>Tests the metrics, the disk reserve and the warning that depend on the v2 store.</summary>
public sealed class V2MonitoringTests
{
    [Fact]
    public async Task Metrics_report_the_operations_of_the_store()
    {
        var registry = new CollectorRegistry();
        var metrics = new V2StoreMetrics(registry.Factory());
        var state = new V2State();
        state.Apply(new Request { Method = "PUT", Path = "/1/a", Val = "v", Expiration = long.MaxValue });
        state.Apply(new Request { Method = "PUT", Path = "/1/a", Val = "w", PrevValue = "wrong" });
        state.Apply(new Request { Method = "SYNC", Time = long.MaxValue });
        state.Store.Get("/1/a", recursive: false);
        state.Store.Get("/1", recursive: false);
        state.Store.Get("/1", recursive: true);
        using V2Watch watch = state.Store.Watch("/1/a", recursive: false, stream: false, sinceIndex: 0, tryHold: null);

        metrics.Read(state);

        using var text = new MemoryStream();
        await registry.CollectAndExportAsTextAsync(text);
        string[] lines = Encoding.UTF8.GetString(text.ToArray()).Split('\n');
        string[] expected =
        [
            "expires_total 1", "reads_total{action=\"get\"} 2", "reads_total{action=\"getRecursive\"} 1",
            "watch_requests_total 1", "watchers 1", "writes_total{action=\"set\"} 1",
            "writes_total{action=\"create\"} 0", "writes_total{action=\"compareAndSwap\"} 1",
        ];
        Assert.All(expected, sample => Assert.Contains("etcd_debugging_store_" + sample, lines));
        Assert.DoesNotContain(lines, static line => line.Contains("\"delete\"", StringComparison.Ordinal));
    }

    [Fact]
    public void The_disk_reserve_grows_with_the_store()
    {
        const int Mebibyte = 1 << 20;
        var time = new ManualTimeProvider();
        var state = new V2State();
        var space = new DiskSpaceGuard(new SimDisk { Free = 3 * Mebibyte }, [new DiskReserve("/data", Mebibyte)], time)
        {
            ExtraStoreBytes = () => StorageSizing.V2ReserveBytes(state),
        };
        Assert.Equal(Mebibyte, space.StoreReserveBytes);
        Assert.True(space.HasRoom);

        state.Apply(new Request { Method = "PUT", Path = "/1/a", Val = new string('v', Mebibyte) });
        time.Advance(TimeSpan.FromSeconds(1));

        Assert.False(space.HasRoom);
        Assert.InRange(space.CurrentReserves()[0].Bytes, 5L * Mebibyte, 6L * Mebibyte);
    }

    [Fact]
    public async Task A_member_that_cannot_apply_v2_requests_is_reported_once()
    {
        var log = new RecordedLog();
        var members = new MembershipStore();
        members.Restore([new Member { Id = 1 }, new Member { Id = 2 }, new Member { Id = 3 }], []);
        var peers = new Peers();
        var versions = new PeerVersions(1, members, () => peers, new ManualTimeProvider(), log.Logger);

        await versions.ReportMembersWithoutV2Async(CancellationToken.None);
        Assert.Empty(log.Containing("v2"));

        peers.Third = V2Support.Unsupported;
        await versions.ReportMembersWithoutV2Async(CancellationToken.None);
        await versions.ReportMembersWithoutV2Async(CancellationToken.None);
        Assert.StartsWith("member 3 cannot apply v2", Assert.Single(log.Containing("v2")), StringComparison.Ordinal);
    }

    private sealed class Peers : SilentClient
    {
        public V2Support Third { get; set; } = V2Support.Unreachable;

        public override ValueTask<V2Support> AskV2SupportAsync(ulong member, CancellationToken cancellation) =>
            new(member == 3 ? Third : V2Support.Etcd);
    }
}
