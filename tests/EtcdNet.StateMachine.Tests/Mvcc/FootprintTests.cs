using EtcdNet.StateMachine.Mvcc;
using EtcdNet.StateMachine.Tests.Leases;
using EtcdNet.StateMachine.Tests.Support;

namespace EtcdNet.StateMachine.Tests.Mvcc;

/// <summary>Tests the counts on which the memory quota is based.</summary>
public sealed class FootprintTests
{
    private readonly Machine _machine = new();

    [Fact]
    public void Deleted_keys_count_until_they_are_compacted()
    {
        _machine.Grant(7);
        _machine.Put("a", lease: 7);
        _machine.Put("bbb");
        _machine.Put("bbb");
        _machine.Delete("bbb");
        Assert.True(_machine.Store.Footprint is { Keys: 2, LiveKeys: 1, Revisions: 4, Leases: 1 });
        long bytes = _machine.Store.Footprint.TemporaryBytes;

        _machine.Compact(_machine.Put("cc").Header.Revision);
        Assert.True(_machine.Store.Footprint is { Keys: 2, LiveKeys: 2, Revisions: 2, Leases: 1 });
        Assert.InRange(_machine.Store.Footprint.TemporaryBytes, 1, bytes - 1);
    }

    [Fact]
    public void A_restart_and_a_snapshot_give_the_same_counts()
    {
        _machine.Grant(7);
        for (int i = 0; i < 100; i++)
            _machine.Put($"k{i % 30}", lease: i % 2 * 7);
        _machine.Delete("k1", "k2");

        var restarted = new Machine(_machine.Backend, _machine.Restartable());
        Assert.Equal(_machine.Store.Footprint, restarted.Store.Footprint);
        var follower = new Machine();
        follower.Put("old");
        follower.State.Adopt(restarted.State);
        Assert.Equal(_machine.Store.Footprint, follower.Store.Footprint);
    }

    [Theory]
    [InlineData(1024, "l")]
    [InlineData(2500, "l")]
    [InlineData(2500, "\0")]
    public void A_deletion_in_several_batches_is_one_revision_with_every_key_once(int keys, string end)
    {
        _machine.Put("a");
        for (int i = 0; i < keys; i++)
            _machine.Put($"k{i:D5}");
        var sink = new CollectingSink();
        _machine.Store.WatchSink = sink;

        Assert.Equal(keys, _machine.Delete("k", end).Deleted);

        Assert.Equal(
            Enumerable.Range(0, keys).Select(i => (new Revision(keys + 3, i), $"k{i:D5}")),
            sink.Events.Select(static deleted => (deleted.Revision, deleted.KeyValue.Key.ToStringUtf8())));
        Assert.Equal(1, _machine.Store.LiveKeys);
    }
}
