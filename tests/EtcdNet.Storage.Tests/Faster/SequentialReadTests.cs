using System.Buffers;
using System.Buffers.Binary;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Faster;
using EtcdNet.Storage.Records;
using EtcdNet.Storage.Tests.Support;
using EtcdNet.Testing;

namespace EtcdNet.Storage.Tests.Faster;

/// <summary>Tests scans and batched reads of adjacent records from the files.</summary>
public sealed class SequentialReadTests : IDisposable
{
    private static readonly FasterOptions s_small = new() { PageBits = 21, MemoryBits = 23, SegmentBits = 22 };

    private readonly TempDirectory _temp = new();
    private readonly FasterBackend _backend;
    private readonly RecordMap _records;

    public SequentialReadTests()
    {
        _backend = FasterBackend.Create(FileDisk.Create(), _temp.Sub("store"), s_small);
        _records = new RecordMap(_backend);
    }

    public void Dispose()
    {
        _backend.Dispose();
        _temp.Dispose();
    }

    [Fact]
    public void Records_are_read_in_any_order_and_across_pages()
    {
        int seed = Testing.TestSeed.Next();
        var random = new Random(seed);
        byte[][] values = new byte[4000][];
        for (int i = 0; i < values.Length; i++)
        {
            random.NextBytes(values[i] = new byte[random.Next(random.Next(50) == 0 ? 70_000 : 600)]);
            _records.Put(new Revision(i + 2, 0), tombstone: false, values[i]);
        }
        EvictFromMemory();

        int[] order = [.. Enumerable.Range(0, values.Length).Where(_ => random.Next(20) != 0)];
        random.Shuffle(order.AsSpan(1000, 100));
        var read = new Collected();
        Assert.Equal(order.Length, _records.ReadMany([.. order.Select(static i => new Revision(i + 2, 0))], read));
        Assert.True(order.Zip(read.Values).All(pair => values[pair.First].SequenceEqual(pair.Second)), $"seed {seed}");
    }

    [Fact]
    public void A_batch_stops_before_a_corrupted_record()
    {
        Revision[] revisions = [.. Enumerable.Range(2, 20).Select(static main => new Revision(main, 0))];
        foreach (Revision revision in revisions)
            _records.Put(revision, tombstone: false, new byte[100]);
        EvictFromMemory();
        using (IDiskFile file = FileDisk.Create().Open(
            Path.Combine(_backend.Directory, StoreDevice.SegmentName(0)), DiskOpenMode.ReadWrite))
        {
            file.Write(_backend.BeginAddress + (10 * RecordSize.Of(100)) + RecordSize.OverheadBytes, [1]);
        }

        var read = new Collected();
        Assert.Equal(10, _records.ReadMany(revisions, read));
        Assert.Equal(10, read.Values.Count);
        Assert.Throws<BackendCorruptedException>(
            () => _records.TryRead(revisions[10], new ArrayBufferWriter<byte>(), out _));
    }

    [Fact]
    public void A_value_that_looks_like_a_record_is_not_read_as_one()
    {
        // The first read of a record has a size limit, so it ends inside this value.
        byte[] value = new byte[20_000];
        Span<byte> forged = value.AsSpan(RecordPlace.BytesMax - RecordSize.OverheadBytes);
        BinaryPrimitives.WriteInt64LittleEndian(forged[8..], 4);
        BinaryPrimitives.WriteInt32LittleEndian(forged[RawRecords.LengthOffset..], RecordCodec.HeaderBytes + 6);
        RecordCodec.Encode(forged[RawRecords.HeaderBytes..], new Revision(4, 0), 0, 1, tombstone: false, "forged"u8);
        _records.Put(new Revision(2, 0), tombstone: false, "first"u8);
        _records.Put(new Revision(3, 0), tombstone: false, value);
        _records.Put(new Revision(4, 0), tombstone: false, "real"u8);
        EvictFromMemory();

        var read = new Collected();
        Assert.Equal(3, _records.ReadMany([new(2, 0), new(3, 0), new(4, 0)], read));
        Assert.Equal("real"u8.ToArray(), read.Values[2]);
    }

    [Fact]
    public async Task A_scan_does_not_leave_its_file_reads_to_a_thread_in_the_epoch()
    {
        EvictFromMemory();
        var newest = new Revision(2, 0);
        _records.Put(newest, tombstone: false, "in memory"u8);
        using var visited = new ManualResetEventSlim();
        Task scan = Task.CompletedTask;
        // A record in memory is passed to the visitor inside FASTER's epoch.
        var inEpoch = new Callback(() =>
        {
            scan = Task.Run(() => _backend.Scan((_, _, _) => visited.Set()));
            return visited.Wait(TimeSpan.FromSeconds(60));
        });

        int accepted = _records.ReadMany([newest], inEpoch);

        await scan;
        Assert.Equal(1, accepted);
    }

    [Theory]
    [InlineData(22)]
    [InlineData(23)]
    public void A_scan_visits_every_page_before_a_corrupted_one(int memoryBits)
    {
        var disk = new Testing.SimDisk();
        using FasterBackend backend = FivePages(disk, memoryBits);
        var visited = new List<int>();
        backend.Scan((_, _, bytes) => visited.Add(bytes[^1]));
        Assert.Equal(Enumerable.Range(0, 20), visited);

        disk.Corrupt("/store/" + StoreDevice.SegmentName(3), static bytes => bytes[5000] ^= 1);
        visited.Clear();
        Assert.Throws<StoreCorruptedException>(() => backend.Scan((_, _, bytes) => visited.Add(bytes[^1])));
        Assert.Equal(Enumerable.Range(0, 12), visited);
    }

    [Fact]
    public void A_failed_scan_waits_for_its_read_of_the_next_page()
    {
        var disk = new Testing.SimDisk();
        using FasterBackend backend = FivePages(disk, memoryBits: 23);
        using ManualResetEventSlim failed = new(), read = new();
        Thread scanner = Thread.CurrentThread;
        bool Waits() => failed.IsSet && scanner.ThreadState.HasFlag(ThreadState.WaitSleepJoin);
        disk.DelayRead = () =>
        {
            if (Thread.CurrentThread != scanner && SpinWait.SpinUntil(Waits, TimeSpan.FromSeconds(60)))
                read.Set();
        };

        Assert.Throws<IOException>(() => backend.Scan((_, _, _) =>
        {
            failed.Set();
            throw new IOException("the receiver is gone");
        }));
        Assert.True(read.IsSet);
    }

    // Each page is a file with four records, which end with their number.
    private static FasterBackend FivePages(SimDisk disk, int memoryBits)
    {
        disk.CreateDirectory("/store");
        var backend = FasterBackend.Create(disk, "/store", s_small with { MemoryBits = memoryBits, SegmentBits = 21 });
        for (byte i = 0; i < 20; i++)
            backend.Put(new Revision(i + 2, 0), tombstone: false, [.. new byte[500_000], i]);
        backend.FlushUntil(backend.TailAddress);
        return backend;
    }

    private void EvictFromMemory()
    {
        byte[] filler = new byte[500_000];
        for (int i = 0; i < 30; i++)
            _records.Put(new Revision(1_000_000 + i, 0), tombstone: false, filler);
    }

    private sealed class Callback(Func<bool> take) : IRecordVisitor
    {
        public bool Take(bool isTombstone, ReadOnlySpan<byte> keyValue) => take();
    }

    private sealed class Collected : IRecordVisitor
    {
        public List<byte[]> Values { get; } = [];

        public bool Take(bool isTombstone, ReadOnlySpan<byte> keyValue)
        {
            Values.Add(keyValue.ToArray());
            return true;
        }
    }
}
