using EtcdNet.Raft;
using EtcdNet.Storage.Tests.Support;
using EtcdNet.Storage.WriteAhead;
using EtcdNet.Testing;

namespace EtcdNet.Storage.Tests.WriteAhead;

/// <summary>Tests reading committed entries from WAL segments, and the pins that retain those segments.</summary>
public sealed class WalEntryReaderTests(ITestOutputHelper output)
{
    private const string Directory = "/wal";
    private static readonly WalOptions s_options = new() { SegmentBytes = 4096, PrepareAhead = false };

    private readonly SimDisk _disk = new();

    [Theory]
    [InlineData(4096, 300)]
    [InlineData(1 << 20, 90_000)]
    public void Reads_match_a_model_through_overwrites_snapshots_releases_and_restarts(int segmentBytes, int entryBytes)
    {
        int seed = TestSeed.Next();
        output.WriteLine($"seed {seed}");
        var random = new Random(seed);
        WalOptions options = s_options with { SegmentBytes = segmentBytes };
        Wal wal = Create(options);
        var model = new Dictionary<ulong, Entry>();
        ulong term = 1, commit = 0, needed = 1;
        for (int step = 0; step < 400; step++)
        {
            switch (random.Next(40))
            {
                case 0:
                    commit += (ulong)random.Next(1, 30);
                    wal.SaveSnapshot(new WalSnapshotMark(commit, ++term), new HardState(term, 0, commit));
                    Assert.Equal(needed = commit + 1, wal.Reader.FirstIndex);
                    break;
                case < 4:
                    wal.Dispose();
                    wal = Wal.Open(_disk, Directory, commit + 1, options).Wal;
                    break;
                case < 7:
                    wal.ReleaseBefore(needed = Between(random, needed, commit + 1));
                    break;
                default:
                    bool overwrites = random.Next(4) == 0;
                    ulong first = overwrites ? Between(random, commit + 1, wal.LastIndex + 1) : wal.LastIndex + 1;
                    term += overwrites ? 1UL : 0;
                    Entry[] batch = [.. Enumerable.Range(0, random.Next(1, 8))
                        .Select(i => first + (ulong)i)
                        .Select(index => model[index] = NewEntry(term, index, random.Next(entryBytes)))];
                    commit = random.Next(6) == 0 ? Between(random, commit, batch[^1].Index) : commit;
                    wal.Save(new HardState(term, 0, commit), batch);
                    break;
            }

            Assert.Equal(wal.LastIndex, wal.Reader.LastIndex);
            Assert.InRange(wal.Reader.FirstIndex, 1UL, needed);
            int maxBytes = random.Next(entryBytes * 20);
            if (wal.Reader.FirstIndex <= commit)
                AssertRead(wal, model, Between(random, wal.Reader.FirstIndex, commit), commit, maxBytes);
            Assert.Throws<LogCompactedException>(() => wal.Reader.Read(wal.Reader.FirstIndex - 1, commit + 1, 0));
            Assert.Throws<LogUnavailableException>(() => wal.Reader.Read(commit, wal.LastIndex + 2, 0));
        }

        wal.Dispose();
    }

    [Fact]
    public void A_hold_keeps_its_entries_until_it_moves_or_is_disposed()
    {
        using Wal wal = CreateWith(200);
        WalHold hold = wal.Holds.Add("test", 50);
        wal.ReleaseBefore(180);
        Assert.InRange(wal.Reader.FirstIndex, 2UL, 50UL);
        Assert.Equal(151, wal.Reader.Read(50, 201, ulong.MaxValue).Count);
        Assert.True(wal.Holds is { RetainedBytes: >= 4 * 4096, ReleasableBytes: 0 });

        hold.Move(120);
        Assert.True(wal.Holds.ReleasableBytes > 0);
        wal.ReleaseBefore(0);
        Assert.InRange(wal.Reader.FirstIndex, 51UL, 120UL);

        hold.Dispose();
        wal.ReleaseBefore(0);
        Assert.InRange(wal.Reader.FirstIndex, 121UL, 180UL);
        Assert.Equal(0, wal.Holds.RetainedBytes);
    }

    [Fact]
    public void Only_holds_that_keep_a_segment_are_dropped_and_the_oldest_goes_first()
    {
        using Wal wal = CreateWith(200);
        using WalHold recent = wal.Holds.Add("recent", 190);
        using WalHold middle = wal.Holds.Add("middle", 100);
        using WalHold old = wal.Holds.Add("old", 0);
        wal.ReleaseBefore(180);

        Assert.Same(old, wal.Holds.DropOldest());
        Assert.Equal((true, false), (old.IsDropped, middle.IsDropped));
        Assert.Same(middle, wal.Holds.DropOldest());
        Assert.Null(wal.Holds.DropOldest());
        old.Move(1);
        wal.ReleaseBefore(0);
        Assert.Equal(0, wal.Holds.RetainedBytes);
    }

    [Fact]
    public void Damage_is_reported_with_its_file_after_the_entries_before_it()
    {
        using Wal wal = CreateWith(100);
        string segment = _disk.Files()
            .Where(static path => path.EndsWith(".log", StringComparison.Ordinal)).ElementAt(1);
        _disk.Corrupt(segment, static bytes => bytes[2000] ^= 1);

        ulong next = wal.Reader.Read(1, 101, ulong.MaxValue)[^1].Index + 1;
        Assert.InRange(next, 2UL, 100UL);
        IOException error = Assert.Throws<IOException>(() => wal.Reader.Read(next, 101, ulong.MaxValue));
        Assert.Contains($"{segment} is damaged at offset", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_segment_that_is_released_during_a_read_is_not_reported_as_damage()
    {
        using Wal wal = CreateWith(100);
        _disk.BeforeRead = (_, _) =>
        {
            _disk.BeforeRead = null;
            wal.ReleaseBefore(90);
            throw new IOException("the file was truncated");
        };
        Assert.Throws<LogCompactedException>(() => wal.Reader.Read(1, 101, ulong.MaxValue));
    }

    private static void AssertRead(Wal wal, Dictionary<ulong, Entry> model, ulong low, ulong last, int maxBytes)
    {
        IReadOnlyList<Entry> read = wal.Reader.Read(low, last + 1, (ulong)maxBytes);
        List<Entry> expected = [model[low]];
        while (expected[^1].Index < last && Cost(expected) + Cost([model[expected[^1].Index + 1]]) <= maxBytes)
            expected.Add(model[expected[^1].Index + 1]);
        Assert.Equal(expected.Select(static entry => entry.Id), read.Select(static entry => entry.Id));
        Assert.All(read, entry => Assert.True(entry.Data.Span.SequenceEqual(model[entry.Index].Data.Span)));

        static int Cost(List<Entry> entries) =>
            entries.Sum(static entry => entry.Data.Length + WalEntryReader.EntryOverheadBytes);
    }

    private static ulong Between(Random random, ulong low, ulong high) =>
        (ulong)random.NextInt64((long)low, (long)high + 1);

    private static Entry NewEntry(ulong term, ulong index, int bytes)
    {
        byte[] data = new byte[bytes];
        data.AsSpan().Fill((byte)((term * 31) + index));
        return new Entry(EntryType.Normal, term, index, data);
    }

    private Wal Create(WalOptions options)
    {
        _disk.CreateDirectory(Directory);
        return Wal.Create(_disk, Directory, new WalMetadata(1, 2), options);
    }

    private Wal CreateWith(ulong entries)
    {
        Wal wal = Create(s_options);
        for (ulong index = 1; index <= entries; index++)
            wal.Save(new HardState(1, 1, index - 1), [NewEntry(1, index, 100)]);
        return wal;
    }
}
