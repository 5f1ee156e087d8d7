using EtcdNet.StateMachine.Mvcc;
using EtcdNet.StateMachine.Tests.Support;

namespace EtcdNet.StateMachine.Tests.Mvcc.Index;

/// <summary>Tests that dead records affect neither the result of loading a state nor its memory.</summary>
public sealed class IndexBuilderTests
{
    private readonly Machine _machine = new();

    [Fact]
    public void Dead_records_in_any_order_leave_no_trace()
    {
        int[] lengths = [1, 32, 96, 97, 300];
        string[] keys = [.. from length in lengths from last in "012" select $"{last}".PadLeft(length, 'k')];
        for (int seed = 0; seed < 300; seed++)
        {
            (var machine, var random) = (new Machine(), new Random(seed));
            string Key() => keys[random.Next(keys.Length)];
            for (int i = 0; i < 60; i++)
            {
                // An open range lets a transaction change a key several times.
                machine.Txn(Op.Txn(then: random.Next(6) switch
                {
                    0 => [Op.Delete(Key(), "\0"), Op.Put(Key())],
                    1 => [Op.Delete(Key(), "\0"), Op.Put(Key()), Op.Delete(Key(), "\0")],
                    _ => [Op.Put(Key())],
                }));
            }
            Assert.Null(machine.Compact(random.NextInt64(2, machine.Store.CurrentRevision + 1)));
            long inUse = machine.Backend.SizeInUseInBytes;
            // Earlier releases counted the dead records of a snapshot.
            (machine.Backend.ScanOrder, machine.Backend.SizeInUseInBytes) = (random, machine.Backend.SizeInBytes);

            var loaded = new Machine(machine.Backend, machine.Restartable());

            Assert.Equal(inUse, loaded.Backend.SizeInUseInBytes);
            Assert.Equal(machine.State.Hash(), loaded.State.Hash());
            for (long revision = machine.Store.CompactRevision; revision <= machine.Store.CurrentRevision; revision++)
            {
                int listed = keys.Count(key => machine.Range(key, "", revision).Count == 1);
                Assert.Equal((listed, listed), (Count(machine, revision), Count(loaded, revision)));
            }
            Assert.Equal(machine.Store.Index.KeyCount, loaded.Store.Index.KeyCount);
            Assert.Equal(machine.Store.Index.Published.Keys.Prunable, loaded.Store.Index.Published.Keys.Prunable);
        }
    }

    [Theory]
    [InlineData(20)]
    [InlineData(140)]
    [InlineData(2000)]
    public void Deleted_keys_do_not_accumulate_in_the_index(int keyLength)
    {
        for (int round = 0; round < 200; round++)
        {
            for (int i = 0; i < 100; i++)
                _machine.Put($"k{i}/{round}".PadRight(keyLength));
            _machine.Delete("k", "l");
            _machine.Compact(_machine.Put("z").Header.Revision);
        }
        AssertLoadsInTheSameMemory();
    }

    [Fact]
    public void Dead_versions_after_a_live_one_do_not_accumulate_in_the_index()
    {
        for (int i = 0; i < 20_000; i++)
            _machine.Compact(_machine.Put("k").Header.Revision - 1);
        _machine.Backend.ScanOrder = new Random(1);
        AssertLoadsInTheSameMemory();
    }

    [Fact]
    public void Keys_that_arrive_in_order_fill_their_pages()
    {
        for (int i = 0; i < 20_000; i++)
            _machine.Put($"k{i:d5}");
        var loaded = new Machine(_machine.Backend, _machine.Restartable());
        Assert.Equal((_machine.State.Hash(), false), (loaded.State.Hash(), loaded.Store.Index.PacksKeys));
        Assert.InRange(loaded.Store.Index.UsedBytes, 1, _machine.Store.Index.UsedBytes * 19 / 20);
    }

    private static int Count(Machine machine, long revision) =>
        (int)machine.Store.Index.Reader.Count(KeyRange.All, revision);

    // Slabs of this size never return to the heap, so they show the peak.
    private void AssertLoadsInTheSameMemory()
    {
        MvccStore loaded = new Machine(_machine.Backend, _machine.Restartable()).Store;
        Assert.InRange(loaded.Index.SlabBytes, 1, _machine.Store.Index.SlabBytes);
    }
}
