using System.Buffers;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.StateMachine.Auth;
using EtcdNet.StateMachine.Inspection;
using EtcdNet.StateMachine.Slabs;
using EtcdNet.StateMachine.Tests.Support;
using EtcdNet.StateMachine.Usage;
using Google.Protobuf;

namespace EtcdNet.StateMachine.Tests.Usage;

/// <summary>Tests usage scans that overlap with changes to the store.</summary>
public sealed class UsageScanTests
{
    private readonly Machine _machine = Filled();

    [Fact]
    public void No_record_is_read()
    {
        int before = _machine.Backend.Reads;
        UsageGroup total = Scan().Total;
        Assert.Equal(before, _machine.Backend.Reads);
        Assert.Equal(SizeAt(0), total.LiveBytes);
        Assert.Equal(SizeAt(4), total.HistoryBytes);
    }

    [Fact]
    public void Writes_and_a_compaction_during_a_scan_do_not_change_its_result()
    {
        UsageResponse expected = Scan();
        Assert.Equal(expected, ScanDuring(() =>
        {
            _machine.Delete("a", "z");
            _machine.Put("new");
            Assert.Null(_machine.Compact(_machine.Store.CurrentRevision));
            _machine.Backend.Purge();
        }));
        Assert.Equal(0, _machine.Store.Pins.Count);
        UsageGroup after = Scan().Total;
        Assert.Equal((1L, 0L), (after.Keys, after.HistoryBytes));
    }

    [Fact]
    public void A_snapshot_that_lacks_the_scanned_records_does_not_change_the_result()
    {
        Machine ahead = Filled();
        Assert.Null(ahead.Compact(ahead.Store.CurrentRevision));
        ahead.Backend.Purge();
        var restored = new StateMachine(ahead.Backend, minLeaseTtl: 2);
        restored.Restore(ahead.State.Capture(), ahead.Backend);
        Assert.Equal(Scan(), ScanDuring(() => _machine.State.Adopt(restored)));
        UsageGroup after = Scan().Total;
        Assert.Equal((3L, 0L), (after.Keys, after.HistoryBytes));
    }

    [Fact]
    public void A_cancelled_scan_stops_and_releases_its_pin()
    {
        for (int i = 0; i < 10_000; i++)
            _machine.Put($"k/{i}");
        KeySelection keys = KeySelection.Of("k"u8.ToArray(), AuthView.Initial, Caller.Anonymous);
        using var stop = new CancellationTokenSource();
        long atStart = PageAccesses.OnThisThread, atCancel = atStart;
        // The scan reads the request's prefix after its first pass, and then descends into the only folder.
        using var prefix = new ObservedBytes("k"u8.ToArray(), onRead: () =>
        {
            Assert.Equal(1, _machine.Store.Pins.Count);
            atCancel = PageAccesses.OnThisThread;
            stop.Cancel();
        });
        var request = new UsageRequest { Prefix = UnsafeByteOperations.UnsafeWrap(prefix.Memory), Descend = true };

        Assert.Throws<OperationCanceledException>(() => UsageScan.Run(_machine.Store, keys, request, stop.Token));

        long before = atCancel - atStart, after = PageAccesses.OnThisThread - atCancel;
        Assert.True(after < before / 4, $"{before} page accesses before the cancellation, and {after} after it");
        Assert.Equal(0, _machine.Store.Pins.Count);
    }

    private UsageResponse ScanDuring(Action change)
    {
        using var pinned = new PinnedView(_machine.Store);
        change();
        KeySelection keys = KeySelection.Of(default, AuthView.Initial, Caller.Anonymous);
        return UsageScan.Run(pinned, keys, new UsageRequest(), CancellationToken.None);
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

    private UsageResponse Scan() => UsageScan.Run(
        _machine.Store, KeySelection.Of(default, AuthView.Initial, Caller.Anonymous),
        new UsageRequest(), CancellationToken.None);

    /// <summary>Memory that runs an action whenever its bytes are read.</summary>
    private sealed class ObservedBytes(byte[] bytes, Action onRead) : MemoryManager<byte>
    {
        public override Memory<byte> Memory => CreateMemory(bytes.Length);

        public override Span<byte> GetSpan()
        {
            onRead();
            return bytes;
        }

        public override MemoryHandle Pin(int elementIndex = 0) => throw new NotSupportedException();

        public override void Unpin() => throw new NotSupportedException();

        protected override void Dispose(bool disposing)
        {
        }
    }
}
