using EtcdNet.Raft;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Tests.Support;
using EtcdNet.Storage.WriteAhead;
using EtcdNet.Testing;

namespace EtcdNet.Storage.Tests.WriteAhead;

/// <summary>Tests zero-filling ahead of the WAL's tail.</summary>
public sealed class WalZeroingTests
{
    private const int Capacity = 1_000_000;

    [Theory]
    [InlineData(true, 300, 4)]
    [InlineData(true, 12_000, 4)]
    [InlineData(true, WalSegment.SmallBatchBytes + 1, 0)]
    [InlineData(false, 300, 0)]
    public void Few_syncs_take_zeros_along_and_none_where_that_saves_nothing(bool overwritesInPlace, int batchBytes, int expected)
    {
        var file = new CountingFile(Capacity) { OverwritesInPlace = overwritesInPlace };
        using var segment = new WalSegment(file, default, Capacity, 0, 0);
        byte[] batch = [.. Enumerable.Repeat((byte)1, batchBytes)];
        int withZeros = 0;
        while (segment.End + batchBytes <= Capacity)
        {
            segment.Write(batch);
            long written = file.WrittenBytes;
            segment.Sync();
            Assert.InRange(file.WrittenBytes - written, 0, WalSegment.ZeroedBytes);
            withZeros += file.WrittenBytes > written ? 1 : 0;
        }

        Assert.Equal(expected, withZeros);
        Assert.Equal(segment.End, file.Bytes.AsSpan().IndexOf((byte)0));
    }

    [Fact]
    public void What_was_saved_survives_power_cuts_and_kills_at_any_write()
    {
        int seed = TestSeed.Next();
        var random = new Random(seed);
        var options = new WalOptions { SegmentBytes = 600_000, PrepareAhead = false };
        var disk = new SimDisk();
        disk.CreateDirectory("/wal");
        Wal.Create(disk, "/wal", new WalMetadata(1, 2), options).Dispose();
        var saved = new List<Entry>();
        for (int life = 0; life < 60; life++)
        {
            disk.BeforeChange = null;
            (Wal wal, WalContents found) = Wal.Open(disk, "/wal", 1, options);
            Assert.True(found.Entries.Count >= saved.Count && saved.Zip(found.Entries).All(static pair => pair.First.Data.Span.SequenceEqual(pair.Second.Data.Span)), $"seed {seed}, life {life}");
            saved = [.. found.Entries];
            int left = random.Next(60);
            disk.BeforeChange = (operation, path) => left = left > 0 ? left - 1 : throw new DiskFailedException(operation, path, "I/O error (planted)");
            Assert.Throws<DiskFailedException>(() => SaveForEver(wal, saved, random));
            wal.Dispose();
            if (random.Next(2) == 0)
                disk.Kill();
            else
                disk.Crash(random);
        }
    }

    private static void SaveForEver(Wal wal, List<Entry> saved, Random random)
    {
        while (true)
        {
            byte[] data = new byte[random.Next(random.Next(4) == 0 ? 90_000 : 9_000)];
            random.NextBytes(data);
            var entry = new Entry(EntryType.Normal, 1, (ulong)saved.Count + 1, data);
            wal.Save(null, [entry]);
            saved.Add(entry);
        }
    }
}
