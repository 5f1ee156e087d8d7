using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.StateMachine.Auth;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Inspection;
using EtcdNet.StateMachine.Tests.Support;
using EtcdNet.StateMachine.Usage;

namespace EtcdNet.StateMachine.Tests.Usage;

/// <summary>Tests usage scans that overlap with changes to the store.</summary>
public sealed class UsageScanTests
{
    private readonly Machine _machine = Filled();

    [Fact]
    public void Only_large_records_are_read()
    {
        int before = _machine.Backend.Reads;
        UsageGroup total = Scan().Total;
        Assert.Equal(4, _machine.Backend.Reads - before);
        Assert.Equal(SizeAt(0), total.LiveBytes);
        Assert.Equal(SizeAt(4), total.HistoryBytes);
    }

    [Fact]
    public void Writes_and_a_compaction_during_a_scan_do_not_change_its_result()
    {
        UsageResponse expected = Scan();
        _machine.Backend.AtNextRead = () =>
        {
            _machine.Delete("a", "z");
            _machine.Put("new");
            Assert.Null(_machine.Compact(_machine.Store.CurrentRevision));
            _machine.Backend.Purge();
        };
        Assert.Equal(expected, Scan());
        Assert.Equal(0, _machine.Store.Pins.Count);
        UsageGroup after = Scan().Total;
        Assert.Equal((1L, 0L), (after.Keys, after.HistoryBytes));
    }

    [Fact]
    public void A_snapshot_that_lacks_the_scanned_records_is_not_reported_as_corruption()
    {
        Machine ahead = Filled();
        Assert.Null(ahead.Compact(ahead.Store.CurrentRevision));
        ahead.Backend.Purge();
        var restored = new StateMachine(ahead.Backend, minLeaseTtl: 2);
        restored.Restore(ahead.State.Capture(), ahead.Backend);
        _machine.Backend.AtNextRead = () => _machine.State.Adopt(restored);
        Assert.Equal(EtcdError.Compacted.Message, Assert.Throws<EtcdException>(() => Scan()).Message);
        UsageGroup after = Scan().Total;
        Assert.Equal((3L, 0L), (after.Keys, after.HistoryBytes));
    }

    [Fact]
    public void A_cancelled_scan_stops_and_releases_its_pin()
    {
        using var stop = new CancellationTokenSource();
        int before = _machine.Backend.Reads;
        _machine.Backend.AtNextRead = stop.Cancel;
        Assert.Throws<OperationCanceledException>(() => Scan(stop.Token));
        Assert.Equal((1, 0), (_machine.Backend.Reads - before, _machine.Store.Pins.Count));
    }

    private static Machine Filled()
    {
        var machine = new Machine();
        for (int round = 0; round < 2; round++)
        {
            machine.Put("a", new string('v', 20_000 + round));
            machine.Put("b", new string('v', 30_000 + round));
            machine.Put("c", "small");
        }
        return machine;
    }

    private long SizeAt(long revision) =>
        _machine.Range("a", "z", revision).Kvs.Sum(static pair => pair.CalculateSize());

    private UsageResponse Scan(CancellationToken cancellation = default) => UsageScan.Run(
        _machine.Store, _machine.State.Backend, KeySelection.Of(default, AuthView.Initial, Caller.Anonymous),
        new UsageRequest(), cancellation);
}
