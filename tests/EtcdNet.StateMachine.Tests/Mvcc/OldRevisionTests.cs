using System.Buffers;
using EtcdNet.Memory;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.StateMachine.Mvcc.Index;
using EtcdNet.StateMachine.Slabs;
using EtcdNet.StateMachine.Tests.Support;
using EtcdNet.Testing;
using Google.Protobuf;

namespace EtcdNet.StateMachine.Tests.Mvcc;

/// <summary>Tests how a range finds older versions, and keeps them for its second pass.</summary>
public sealed class OldRevisionTests : IDisposable
{
    private const int Keys = 8000;

    private readonly Machine _machine = new(new InMemoryBackend(dropReleased: true));
    private readonly MemoryReservation _memory =
        new(new MemoryBudget(64 << 20, () => false, TimeProvider.System).Internal);
    private readonly Random _random = new(TestSeed.Next());

    public void Dispose() => _memory.Dispose();

    [Fact]
    public void A_batch_has_the_versions_that_single_searches_find()
    {
        Change(3 * Keys);
        // Pruning removes the first entries of history leaves, which leaves gaps after their lower bounds.
        long compacted = _machine.Store.CurrentRevision / 2;
        _machine.Compact(compacted);
        Change(Keys);
        IndexReader index = _machine.Store.View.Index;
        var batch = new KeyBatch();
        for (int i = 0; i < 20; i++)
        {
            long revision = _random.NextInt64(compacted, _machine.Store.CurrentRevision);
            batch.Fill(index, KeyRange.Of("k"u8.ToArray(), "l"u8.ToArray()), revision, Keys);
            int found = 0;
            for (int key = 0; key < Keys; key++)
            {
                if (index.TryGetLive(Machine.Bytes(Key(key)).Span, revision, out KeyVersion version))
                    Assert.Equal(version, batch.Version(found++));
            }
            Assert.Equal(found, batch.Count);
        }
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(100)]
    public void The_second_pass_is_the_same_with_any_spare_memory_and_despite_changes(int spareChunks)
    {
        Change(2 * Keys);
        long compacted = _machine.Store.CurrentRevision;
        Change(Keys);
        (RangeRequest request, byte[] expected) = CurrentRange();
        Change(2 * Keys);
        while (_memory.TryReserveSpare(KeptVersions.ChunkBytes))
        {
        }
        _memory.Release(spareChunks * KeptVersions.ChunkBytes);
        long before = _memory.Bytes;
        using (PinnedRange range = Measure(request, expected))
        {
            Assert.InRange((_memory.Bytes - before) / KeptVersions.ChunkBytes, Math.Min(spareChunks, 2), spareChunks);
            Change(Keys);
            _machine.Compact(compacted);
            Assert.Equal(expected, Read(range));
            range.Rewind();
            Assert.Equal(expected, Read(range));
        }
        Assert.Equal(before, _memory.Bytes);
    }

    [Fact]
    public void The_second_pass_does_not_search_the_history_again()
    {
        PutAll();
        (RangeRequest request, byte[] expected) = CurrentRange();
        PutAll();
        long start = PageAccesses.OnThisThread;
        using PinnedRange range = Measure(request, expected);
        long measured = PageAccesses.OnThisThread;
        Assert.Equal(expected, Read(range));
        Assert.InRange(PageAccesses.OnThisThread - measured, 1, (measured - start) / 10);
    }

    [Fact]
    public void Kept_versions_are_discarded_when_their_records_have_moved()
    {
        PutAll();
        (RangeRequest request, byte[] expected) = CurrentRange();
        PutAll();
        using PinnedRange range = Measure(request, expected);
        Assert.NotEqual(0, _memory.Bytes);
        _machine.Backend.MoveAll(_machine.Store);
        Assert.Equal(expected, Read(range));
        Assert.Equal(0, _memory.Bytes);
    }

    [Fact]
    public void A_range_of_unchanged_keys_takes_no_memory()
    {
        PutAll();
        (RangeRequest request, byte[] expected) = CurrentRange();
        _machine.Put("other");
        using PinnedRange range = Measure(request, expected);
        Assert.Equal(0, _memory.Bytes);
    }

    [Fact]
    public void Kept_versions_stop_at_their_limit()
    {
        using var kept = new KeptVersions(_memory, bytesMax: 2 * KeptVersions.ChunkBytes);
        for (int id = 1; id < KeptVersions.ChunkBytes; id++)
        {
            kept.MakeRoom();
            kept.Add(id, new KeyVersion { Main = id, Create = id, Version = 1 });
        }
        Assert.Equal(2 * KeptVersions.ChunkBytes, _memory.Bytes);
    }

    private static string Key(int number) => $"k{number:d5}";

    private static byte[] Read(PinnedRange range)
    {
        var buffer = new ArrayBufferWriter<byte>();
        range.ReadNext(buffer, int.MaxValue, int.MaxValue);
        return buffer.WrittenSpan.ToArray();
    }

    private PinnedRange Measure(RangeRequest request, byte[] expected)
    {
        PinnedRange range = _machine.Store.OpenRange(request);
        range.KeepVersions(_memory);
        Assert.Equal(expected.Length, range.MeasureNext(int.MaxValue));
        range.Rewind();
        return range;
    }

    private (RangeRequest Request, byte[] Pairs) CurrentRange()
    {
        RangeRequest request = Op.Get("k", "l", _machine.Store.CurrentRevision).RequestRange;
        return (request, new RangeResponse { Kvs = { _machine.Store.Range(request).Kvs } }.ToByteArray());
    }

    private void PutAll()
    {
        int[] order = [.. Enumerable.Range(0, Keys)];
        _random.Shuffle(order);
        foreach (int key in order)
            _machine.Put(Key(key), "v");
    }

    private void Change(int times)
    {
        long lease = _machine.Grant(_random.NextInt64(1, long.MaxValue)).ID;
        for (int i = 0; i < times; i++)
        {
            string key = Key(_random.Next(Keys));
            if (_random.Next(5) == 0)
                _machine.Delete(key);
            else
                _machine.Put(key, new string('v', _random.Next(20)), _random.Next(3) == 0 ? lease : 0);
        }
    }
}
