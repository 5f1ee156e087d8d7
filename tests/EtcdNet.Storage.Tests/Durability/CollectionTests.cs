using System.Buffers;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Faster;
using EtcdNet.Storage.Tests.Support;
using EtcdNet.Testing;

namespace EtcdNet.Storage.Tests.Durability;

/// <summary>
/// Tests orderings of collection, compaction and checkpoints that could resurrect dead records or invalidate a good
/// checkpoint.
/// </summary>
public sealed class CollectionTests
{
    private const int FillerBytes = 400_000;

    [Fact]
    public void A_dead_put_does_not_outlive_the_tombstone_that_ended_it()
    {
        var disk = new SimDisk();
        using (var life = new Life(disk))
        {
            life.Put("victim", 1000);
            FillPages(life, 1);
            life.Delete("victim");
            FillPages(life, 5);
            // Collection moves the put to after its tombstone while the put is still in the history.
            Assert.True(life.Collect(1 << 20).MovedBytes > 0);
            // The put then becomes dead, while its tombstone is first in line for collection.
            life.Compact(life.Machine.Store.CurrentRevision);
            Assert.True(life.Collect(4 << 20).ScannedBytes > 0);
            Assert.True(life.Collect(4 << 20).ScannedBytes > 0);
            life.Checkpoint();
        }

        AssertRecovers(disk, life => Assert.DoesNotContain(life.Dump(0), line => line.StartsWith("victim", StringComparison.Ordinal)));
    }

    [Fact]
    public void A_page_that_was_ended_gives_back_what_is_dead_in_it()
    {
        int seed = TestSeed.Next();
        var random = new Random(seed);
        var disk = new SimDisk();
        for (int round = 0; round < 12; round++)
        {
            using var life = new Life(disk);
            for (int i = random.Next(1, 12); i > 0; i--)
                life.Put($"key{random.Next(3)}", random.Next(200_000));
            life.Compact(life.Machine.Store.CurrentRevision);
            List<string> before = [.. life.Dump(0)];
            life.Store.Backend.EndPage();
            life.Checkpoint();
            while (life.Collect(1 << 20).ScannedBytes > 0)
            {
            }

            // The padding at the end of a page can be slightly longer than a record header.
            long over = life.Store.Backend.SizeInBytes - life.Store.Backend.SizeInUseInBytes;
            Assert.True(over is >= 0 and < 100, $"seed {seed}, round {round}: {over} bytes too many");
            life.Checkpoint();
            Assert.Equal(before, life.Dump(0));
            Assert.Equal(life.CountBytesInUse(), life.Store.Backend.SizeInUseInBytes);
        }

        AssertRecovers(disk, life => Assert.InRange(life.Store.Backend.SizeInBytes, 1, 700_000));
    }

    [Fact]
    public void A_dead_tombstone_goes_at_last()
    {
        using var life = new Life(new SimDisk());
        for (int i = 0; i < 200; i++)
        {
            life.Put($"{i}", 10_000);
            life.Delete($"{i}");
        }

        life.Compact(life.Machine.Store.CurrentRevision);
        // A tombstone at exactly the compact revision must be kept, so compact past it.
        life.Put("last", 1);
        life.Compact(life.Machine.Store.CurrentRevision);
        for (int round = 0; round < 3; round++)
        {
            FillPages(life, 5);
            life.Compact(life.Machine.Store.CurrentRevision);
            while (life.Collect(4 << 20).ScannedBytes > 0)
            {
            }
        }

        var tombstones = new HashSet<Revision>();
        life.Store.Backend.Scan((revision, info, _) => tombstones.UnionWith(info.Tombstone ? [revision] : []));
        Assert.Empty(tombstones);
    }

    [Fact]
    public void A_large_record_that_dies_between_two_steps_stays_dead_and_is_no_damage()
    {
        var disk = new SimDisk();
        disk.CreateDirectory("/store");
        using FasterBackend backend = FasterBackend.Create(disk, "/store", new FasterOptions { PageBits = 21, MemoryBits = 23, SegmentBits = 21 });
        var large = new Revision(2, 0);
        var records = new RecordMap(backend);
        records.Put(large, false, new byte[3 << 20]);
        for (int main = 3; main < 30; main++)
            backend.Put(new Revision(main, 0), false, new byte[FillerBytes]);

        // Each step handles one part. The first parts are moved, and the record dies before the last part.
        Assert.True(backend.CollectStep(records, 1).MovedBytes > 0);
        StateMachine.RecordLocation location = records[large];
        records.Release(large);
        long moved = backend.CollectStep(records, 2 << 20).MovedBytes
            + backend.CollectStep(records, 2 << 20).MovedBytes;
        Assert.False(backend.TryRead(location, new ArrayBufferWriter<byte>(), out _));
        for (int main = 30; main < 90; main++)
        {
            backend.Put(new Revision(main, 0), false, new byte[FillerBytes]);
            moved += backend.CollectStep(records, 1 << 20).MovedBytes;
            backend.Scan((_, _, _) => { });
        }

        Assert.Equal(0, moved);
        backend.Scan((revision, _, _) => Assert.NotEqual(large, revision));
        Assert.False(backend.TryRead(location, new ArrayBufferWriter<byte>(), out _));
    }

    [Fact]
    public void A_checkpoint_within_a_pass_of_the_compactor_is_good_and_counts_its_bytes_once()
    {
        var disk = new SimDisk();
        using (var life = new Life(disk))
        {
            for (int i = 0; i < 40; i++)
                life.Put($"{i % 10}", 100_000);
            life.Write(new Protocol.Etcdserverpb.InternalRaftRequest { Compaction = new Protocol.Etcdserverpb.CompactionRequest { Revision = 41 } });
            Assert.True(life.Machine.Compactor.Step(4));
            Assert.True(life.Machine.Compactor.IsRunning);
            Assert.ThrowsAny<Exception>(() => life.Collect(1 << 20));
            life.Checkpoint();
        }

        AssertRecovers(disk, life =>
        {
            while (life.Machine.Compactor.Step(100))
            {
            }

            Assert.Equal(10, life.Dump(0).Count());
            Assert.Equal(life.CountBytesInUse(), life.Store.Backend.SizeInUseInBytes);
        });
    }

    [Fact]
    public void A_second_checkpoint_in_the_same_sector_has_its_records()
    {
        var disk = new SimDisk();
        using (var life = new Life(disk))
        {
            for (int i = 0; i < 10; i++)
            {
                life.Put($"{i}", 10);
                life.Checkpoint();
            }
        }

        AssertRecovers(disk, life => Assert.Equal(10, life.Dump(0).Count()));
    }

    [Fact]
    public void Collected_pages_go_back_to_the_disk_before_their_file_does_and_no_kept_checkpoint_misses_them()
    {
        const int PageBytes = 1 << 21;
        var disk = new SimDisk();
        using (var life = new Life(disk, segmentBits: 26))
        {
            life.Put("kept", 1000);
            FillPages(life, 6);
            life.Compact(life.Machine.Store.CurrentRevision);
            int pages = 0;
            for (int round = 0; round < 3; round++)
            {
                life.Checkpoint();
                Assert.Equal(pages, CountHoles(disk));
                life.Checkpoint();
                while (life.Collect(PageBytes).ScannedBytes == 0)
                    FillPages(life, 1);
                // A step never crosses a page boundary, and a page counts as collected once the step has passed it.
                pages++;
                life.Checkpoint();
                Assert.Equal(pages - 1, CountHoles(disk));
                life.Checkpoint();
                Assert.Equal(pages, CountHoles(disk));
            }
        }

        SimDisk older = disk.Clone();
        older.Lose(older.Files().Last(static path => path.EndsWith(".manifest", StringComparison.Ordinal)));
        Assert.All([disk, older], static copy => AssertRecovers(copy, life => Assert.Equal(2, life.Dump(0).Count())));
    }

    // Counts the zeroed pages at the start of the store's only file.
    private static int CountHoles(SimDisk disk)
    {
        byte[] bytes = disk.Bytes(Assert.Single(disk.Files(), static path => path.Contains("/store/", StringComparison.Ordinal)));
        int used = bytes.AsSpan().IndexOfAnyExcept((byte)0);
        return used >> 21;
    }

    private static void FillPages(Life life, int pages)
    {
        for (int i = 0; i < pages * 5; i++)
            life.Put("filler", FillerBytes);
    }

    private static void AssertRecovers(SimDisk disk, Action<Life> check)
    {
        using var life = new Life(disk);
        Assert.Empty(life.Store.Problems);
        Assert.NotNull(life.Store.Recovered);
        check(life);
    }
}
