using EtcdNet.Raft;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Tests.Support;
using EtcdNet.Storage.WriteAhead;
using EtcdNet.Testing;

namespace EtcdNet.Storage.Tests.WriteAhead;

/// <summary>Tests when segments are recycled, and what becomes of their old contents.</summary>
public sealed partial class WalRecyclingTests
{
    private const string Directory = "/wal";
    private const int SegmentBytes = 16 << 10;
    private static readonly WalOptions s_options = new() { SegmentBytes = SegmentBytes, PrepareAhead = false };
    private readonly SimDisk _disk = new();

    [Fact]
    public void A_recycled_file_gets_no_zeros_beyond_the_page_in_which_the_log_ends()
    {
        var file = new CountingFile(1 << 20) { OverwritesInPlace = true };
        Array.Fill(file.Bytes, (byte)7);
        using var segment = new WalSegment(file, default, file.Length, 0, 0) { StaleEnd = file.Length };
        int page = Environment.SystemPageSize;
        foreach (int bytes in (int[])[200, page - 200, 8, 3 * page, 100_000])
        {
            segment.Write(Enumerable.Repeat((byte)1, bytes).ToArray());
            segment.Sync();
            Assert.Equal(segment.End, file.Bytes.AsSpan().IndexOf((byte)0));
            Assert.Equal(((segment.End / page) + 1) * page, file.Bytes.AsSpan().IndexOf((byte)7));
        }
    }

    [Theory]
    [InlineData(false, 1)]
    [InlineData(true, 1)]
    [InlineData(true, 2)]
    public void A_steady_load_needs_no_new_file(bool isInBackground, int segmentsPerRelease)
    {
        using Wal wal = Create(_disk, s_options with { PrepareAhead = isInBackground });
        for (int round = 0; round < 10; round++)
        {
            Fill(wal, segmentsPerRelease);
            Assert.True(round < 2 || Segments(_disk).All(path => HeaderOf(_disk, path).IsRecycled));
            wal.ReleaseBefore(wal.LastIndex + 1);
            Assert.True(SpinWait.SpinUntil(() => !wal.IsReleasing, TimeSpan.FromSeconds(30)));
        }
    }

    [Theory]
    [InlineData("space")]
    [InlineData("inodes")]
    [InlineData("hurry")]
    [InlineData("stop")]
    [InlineData("restart")]
    public void Spares_are_bounded_and_given_up(string cause)
    {
        Wal wal = Create(_disk);
        Release(wal, 5);
        wal.TrimSpares();
        Assert.Equal(WalSegmentRecycler.SparesMax, Temporaries(_disk).Length);
        Arrange(cause);
        Action act = cause switch
        {
            "hurry" => wal.HurryRelease,
            "stop" => wal.Dispose,
            "restart" => () => Wal.Open(_disk, Directory, 1, s_options),
            _ => wal.TrimSpares,
        };
        act();
        Assert.Empty(Temporaries(_disk));
    }

    [Theory]
    [InlineData("space")]
    [InlineData("inodes")]
    [InlineData("copy-on-write")]
    [InlineData("unreadable")]
    [InlineData("same seed")]
    [InlineData("disabled")]
    [InlineData("no syncs")]
    [InlineData("oversized")]
    public void An_unsuitable_segment_is_deleted(string cause)
    {
        using Wal wal = Create(_disk, s_options with
        {
            Recycles = cause != "disabled",
            UnsafeNoSync = cause == "no syncs",
            NewSeed = cause == "same seed" ? static () => 7 : s_options.NewSeed,
        });
        Arrange(cause);
        Release(wal, 3, cause == "oversized" ? new byte[2 * SegmentBytes] : null);
        // The first segment always has the configured size.
        Assert.Equal(cause == "oversized" ? 1 : 0, Temporaries(_disk).Length);
    }

    [Fact]
    public void A_spare_that_is_too_small_or_missing_is_not_used()
    {
        using Wal wal = Create(_disk);
        Release(wal, 1);
        Save(wal, new byte[2 * SegmentBytes]);
        _disk.Lose(Assert.Single(Temporaries(_disk)));
        Fill(wal, 1);
        Assert.DoesNotContain(Segments(_disk), path => HeaderOf(_disk, path).IsRecycled);
        Assert.Equal(wal.LastIndex, Wal.Read(_disk, Directory).LastIndex);
    }

    [Theory]
    [InlineData(77, 0)]
    [InlineData(78, 1)]
    public void A_value_that_is_a_frame_for_the_next_seed_prevents_recycling(uint nextSeed, int spares)
    {
        uint seed = 1;
        using Wal wal = Create(_disk, s_options with { NewSeed = () => seed });
        // An entry's data starts three bytes before an aligned offset.
        byte[] value = new byte[3 + WalFrame.BytesMin];
        WalFrame.Finish(value.AsSpan(3), 0, WalRecordType.Close, 8000, 0, 77);
        seed = nextSeed;
        Release(wal, 1, value);
        Assert.Equal(spares, wal.SpareCount);
    }

    [Fact]
    public void The_search_finds_a_frame_of_any_size_at_any_offset()
    {
        int seed = TestSeed.Next();
        var random = new Random(seed);
        using var file = new CountingFile(400_000);
        for (int round = 0; round < 200; round++)
        {
            random.NextBytes(file.Bytes);
            int payload = round % 2 == 0 ? random.Next(8) : random.Next(300_000), size = WalFrame.SizeOf(payload);
            int at = round < 20 ? file.Bytes.Length - size : (64 << 10) + (8 * random.Next(-5, 5));
            WalFrame.Finish(file.Bytes.AsSpan(at, size), payload, WalRecordType.Entry, 200, 0, 7);
            Assert.True(new WalFrameSearch(file, 7).FindLastEnd(0, file.Length) == at + size, $"seed {seed}");
            Assert.True(new WalFrameSearch(file, 8).FindLastEnd(0, file.Length) == 0, $"seed {seed}");
        }
    }

    [Fact]
    public void The_search_gives_up_on_values_that_consist_of_headers()
    {
        using var file = new CountingFile(4 << 20);
        for (int at = 0; at < file.Length; at += 8)
            (file.Bytes[at + 2], file.Bytes[at + 4]) = (16, (byte)WalRecordType.Entry);
        Assert.Equal(file.Length, new WalFrameSearch(file, 7).FindLastEnd(0, file.Length));
        Assert.InRange(file.Reads, 1, 500);
    }

    [Theory]
    [InlineData("stop")]
    [InlineData("restart")]
    [InlineData("seal")]
    public void Released_values_are_erased(string cause)
    {
        Wal wal = Create(_disk, s_options with { SegmentBytes = 256 << 10 });
        Save(wal, [.. new byte[200_000], .. "secret"u8]);
        Release(wal, 1);
        Fill(wal, 1);
        bool HasSecret() => _disk.Files().Any(path => _disk.Bytes(path).AsSpan().IndexOf("secret"u8) >= 0);
        Assert.True(HasSecret());
        Arrange(cause);
        Action act = cause switch
        {
            "stop" => wal.Dispose,
            "restart" => () => Wal.Open(_disk, Directory, 1, s_options),
            _ => () => Save(wal, new byte[256 << 10]),
        };
        act();
        _disk.Crash(new Random(1), TornWrites.LoseAll);
        Assert.False(HasSecret());
    }

    [Theory]
    [InlineData(1)] // before the header
    [InlineData(2)] // before the frames
    public void A_reader_whose_open_segment_is_recycled_reports_a_compaction(int reads)
    {
        using Wal wal = Create(_disk);
        WalHold hold = wal.Holds.Add("backup", 1);
        Release(wal, 1);
        Assert.Equal(0, wal.SpareCount);
        _disk.BeforeRead = (_, _) =>
        {
            if (--reads == 0)
            {
                hold.Dispose();
                wal.ReleaseBefore(0);
                Fill(wal, 1);
            }
        };
        Assert.Throws<LogCompactedException>(() => wal.Reader.Read(1, 5, ulong.MaxValue));
        Assert.True(IsRecycled(_disk));
    }

    private static Wal Create(IDisk disk, WalOptions? options = null, string directory = Directory)
    {
        disk.CreateDirectory(directory);
        return Wal.Create(disk, directory, new WalMetadata(1, 2), options ?? s_options);
    }

    private static byte[] DataOf(ulong index, int bytes)
    {
        byte[] data = new byte[bytes];
        new Random((int)index).NextBytes(data);
        return data;
    }

    private static void Save(Wal wal, byte[] data) =>
        wal.Save(null, [new Entry(EntryType.Normal, 1, wal.LastIndex + 1, data)]);

    // Entries have one size by default, so the log ends exactly where a stale frame begins.
    private static void Fill(Wal wal, int segments, byte[]? data = null)
    {
        for (int count = wal.SegmentCount + segments; wal.SegmentCount < count;)
            Save(wal, data ?? DataOf(wal.LastIndex + 1, 900));
    }

    private static void Release(Wal wal, int segments, byte[]? data = null)
    {
        Fill(wal, segments, data);
        wal.ReleaseBefore(wal.LastIndex + 1);
    }

    private static string[] Segments(SimDisk disk) =>
        [.. disk.Files().Where(static path => Path.GetExtension(path) == ".log")];

    private static string[] Temporaries(SimDisk disk) =>
        [.. disk.Files().Where(static path => Path.GetExtension(path) == ".tmp")];

    private static bool IsRecycled(SimDisk disk) => HeaderOf(disk, Segments(disk)[^1]).IsRecycled;

    private static WalSegmentHeader HeaderOf(SimDisk disk, string path)
    {
        Assert.Null(WalSegmentHeader.TryRead(disk.Bytes(path), out WalSegmentHeader header));
        return header;
    }

    private void Arrange(string cause)
    {
        _disk.Free = (WalSegmentRecycler.FreeSegmentsMin * SegmentBytes) + (cause == "space" ? -1 : 1 << 30);
        _disk.FilesLeft = cause == "inodes" ? DiskSpaceGuard.ReserveFiles : long.MaxValue;
        _disk.CopiesOnWrite = cause == "copy-on-write";
        _disk.BeforeRead = cause == "unreadable" ? static (_, _) => throw new IOException("planted") : null;
        if (cause == "restart")
            _disk.Kill();
    }
}
