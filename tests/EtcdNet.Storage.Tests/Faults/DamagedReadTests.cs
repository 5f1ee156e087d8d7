using System.Buffers;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Faster;
using EtcdNet.Storage.Tests.Support;
using EtcdNet.Testing;

namespace EtcdNet.Storage.Tests.Faults;

/// <summary>
/// Tests store files that are corrupted or fail while a member runs. Reading an affected record reports the file and
/// offset, other reads succeed, and collection drops no live record.
/// </summary>
public sealed class DamagedReadTests(ITestOutputHelper output)
{
    private const string Directory = "/store";
    private const int Records = 2600;
    private const int MeanBytes = 6540;
    private static readonly FasterOptions s_options = new() { PageBits = 21, MemoryBits = 23, SegmentBits = 22 };
    private RecordMap _records = null!;

    [Fact]
    public void Every_damage_hits_only_the_records_under_it()
    {
        int seed = TestSeed.Next();
        output.WriteLine($"seed {seed}");
        var random = new Random(seed);
        SimDisk disk = NewDisk();
        using FasterBackend backend = Filled(disk);
        string file = Directory + "/log.00000000";
        byte[] whole = disk.Bytes(file);
        int refused = 0;
        for (int round = 0; round < 100; round++)
        {
            int at = random.Next(whole.Length);
            disk.Corrupt(file, bytes => Strike(bytes, at, round % 3));
            // Records are contiguous. Read the ones near the damage and a sample of the rest.
            int near = at / MeanBytes;
            int damaged = CountDamaged($"seed {seed}, round {round}",
                main => Math.Abs(main - near) < 30 || main % 100 == 0);
            Assert.InRange(damaged, 0, 4);
            refused += damaged;
            disk.Put(file, whole);
        }

        Assert.True(refused > 30, $"only {refused} reads were refused");
        Assert.Equal(0, CountDamaged("in the end"));
    }

    [Fact]
    public void A_read_that_the_disk_refuses_fails_alone()
    {
        SimDisk disk = NewDisk();
        using FasterBackend backend = Filled(disk);
        disk.BeforeRead = static (path, offset) =>
        {
            if (offset is >= 100 << 12 and < 110 << 12)
                throw new IOException($"{path} cannot be read at offset {offset}: Input/output error (planted)");
        };
        BackendCorruptedException first = Assert.Throws<BackendCorruptedException>(ReadAll);
        Assert.Contains("Input/output error", first.Message, StringComparison.Ordinal);
        Assert.Contains(Directory + "/log.0000000", first.Message, StringComparison.Ordinal);
        Assert.InRange(CountDamaged("while the disk fails"), 1, 30);
        disk.BeforeRead = null;
        ReadAll();
    }

    [Theory]
    [InlineData("zeroed")]
    [InlineData("unreadable")]
    public void Collection_stops_before_what_it_cannot_read(string how)
    {
        SimDisk disk = NewDisk();
        using FasterBackend backend = Filled(disk);
        string file = Directory + "/log.00000000";
        if (how == "zeroed")
            disk.Corrupt(file, static bytes => bytes.AsSpan(200 << 12, 4096).Clear());
        else
            disk.BeforeRead = (path, offset) => throw new IOException($"{path} cannot be read at offset {offset}: Input/output error (planted)");
        Exception stopped = Assert.ThrowsAny<Exception>(() =>
        {
            while (backend.CollectStep(_records, 1 << 20).ScannedBytes > 0)
            {
            }
        });
        Assert.True(stopped is StoreCorruptedException or BackendCorruptedException, stopped.ToString());
        disk.BeforeRead = null;
        Assert.InRange(CountDamaged(how), 0, 4);
    }

    // One damaged sector can affect the record that ends in it, the record that starts in it, and any in between.
    private int CountDamaged(string when, Predicate<int>? asked = null)
    {
        int damaged = 0;
        for (int main = 1; main <= Records; main++)
        {
            if (asked?.Invoke(main) == false)
                continue;
            try
            {
                Read(main, when);
            }
            catch (BackendCorruptedException)
            {
                damaged++;
            }
        }

        return damaged;
    }

    private void ReadAll()
    {
        for (int main = 1; main <= Records; main++)
            Read(main, "all");
    }

    private void Read(int main, string when)
    {
        var read = new ArrayBufferWriter<byte>();
        bool found = _records.TryRead(new Revision(main, 0), read, out _);
        Assert.True(found, $"{when}: revision {main} is gone without an error");
        Assert.True(read.WrittenSpan.SequenceEqual(BytesOf(main)), $"{when}: revision {main} has other bytes");
    }

    private static void Strike(byte[] bytes, int at, int how)
    {
        if (how == 0)
            bytes[at] ^= 0x40;
        else
            bytes.AsSpan(at & -512, Math.Min(how == 1 ? 512 : 4096, bytes.Length - (at & -512))).Clear();
    }

    // Writes twice as much as fits in memory, so that the first file is read from disk.
    private FasterBackend Filled(SimDisk disk)
    {
        FasterBackend backend = FasterBackend.Create(disk, Directory, s_options);
        _records = new RecordMap(backend);
        for (int main = 1; main <= Records; main++)
            _records.Put(new Revision(main, 0), false, BytesOf(main));
        return backend;
    }

    private static byte[] BytesOf(int main)
    {
        byte[] bytes = new byte[6000 + main % 1000];
        new Random(main).NextBytes(bytes);
        return bytes;
    }

    private static SimDisk NewDisk()
    {
        var disk = new SimDisk();
        disk.CreateDirectory(Directory);
        return disk;
    }
}
