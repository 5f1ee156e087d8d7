using EtcdNet.Raft;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.WriteAhead;
using EtcdNet.Testing;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Storage.Tests.WriteAhead;

/// <summary><content>Power losses, kills, failed syncs and damage.</content></summary>
public sealed partial class WalRecyclingTests
{
    [Fact]
    public void No_torn_write_is_reported_after_a_kill_or_a_stop_wherever_the_log_ends()
    {
        for (int bytes = 0; bytes < 9000; bytes += 8)
        {
            var disk = new SimDisk();
            using (Wal wal = Create(disk))
            {
                Release(wal, 1);
                Fill(wal, 1);
                Save(wal, DataOf(1, bytes));
                WalContents killed = Wal.Read(disk, Directory);
                Assert.Equal((true, wal.LastIndex, 0), (IsRecycled(disk), killed.LastIndex, killed.TornBytes));
            }

            Assert.Equal(0, Wal.Read(WithoutHint(disk), Directory).TornBytes);
        }
    }

    [Fact]
    public void The_frames_after_a_lost_block_are_reported_and_erased()
    {
        Wal wal = Create(_disk);
        Release(wal, 1);
        Fill(wal, 1);
        SimDisk torn = _disk.Clone();
        WalContents before = Wal.Read(torn, Directory);
        wal.Save(null, BatchOf(wal, [5000, 100, 100]));
        torn.Corrupt(before.EndFile, bytes => _disk.Bytes(before.EndFile).AsSpan(4096).CopyTo(bytes.AsSpan(4096)));

        (wal, WalContents found) = Wal.Open(torn, Directory, 1, s_options);
        Assert.InRange(found.TornBytes, 5200, 5400);
        // The discarded frames would chain to this one.
        wal.Save(null, BatchOf(wal, [5000]));
        Assert.Equal(before.LastIndex + 1, Wal.Read(torn, Directory).LastIndex);
    }

    /// <summary>Each round fails first at another step. Later failures are random, and can hit recovery.</summary>
    [Theory]
    [InlineData(SegmentBytes, 3000, 900)]
    [InlineData(300_000, 90_000, 150)]
    public void What_was_saved_survives_a_failure_at_every_step(int segmentBytes, int entryBytesMax, int rounds)
    {
        int seed = TestSeed.Next(), recycled = 0;
        WalOptions options = s_options with { SegmentBytes = segmentBytes };
        for (int round = 0; round < rounds; round++)
        {
            var random = new Random(seed + round);
            var disk = new SimDisk();
            Create(disk, options).Dispose();
            (ulong First, ulong Last) needed = (1, 0);
            for (int life = 0; life < 4; life++)
            {
                int left = life == 0 ? round % 150 : random.Next(random.Next(3) == 0 ? 10 : 300);
                disk.BeforeChange = (operation, path) =>
                    left = left > 0 ? left - 1 : throw new DiskFailedException(operation, path, "planted");
                Random load = life == 0 ? new Random(seed) : random;
                Assert.Throws<DiskFailedException>(() => Live(disk, options, load, entryBytesMax, ref needed));
                if (random.Next(3) == 0)
                    disk.Kill();
                else
                    disk.Crash(random, random.Next(3) == 0 ? TornWrites.LoseAll : TornWrites.LoseSectors);
                if (random.Next(3) == 0)
                    disk.DropCleanPages(random);

                string what = $"seed {seed}, round {round}, life {life}";
                Assert.True(LastIndexOf(disk) is { } last && last == LastIndexOf(WithoutHint(disk)), what);
                WalContents found = Wal.Read(disk, Directory);
                Assert.True(found.FirstIndex <= needed.First && found.LastIndex >= needed.Last, what);
                Assert.True(found.HardState.Term >= needed.Last, what);
                Assert.True(found.Entries.All(e => e.Data.Span.SequenceEqual(DataOf(e.Index, e.Data.Length))), what);
                recycled += IsRecycled(disk) ? 1 : 0;
            }
        }

        Assert.True(recycled > rounds / 2, $"seed {seed}: only {recycled} failures hit a recycled segment");
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Damage_is_detected_as_in_a_new_segment(bool hasMark)
    {
        Wal wal = Create(_disk);
        Release(wal, 1);
        byte[] stale = _disk.Bytes(Assert.Single(Temporaries(_disk)));
        Release(wal, 1);
        for (int i = 0; i < 5; i++)
            Save(wal, DataOf(1, 900));
        WalContents full = Wal.Read(_disk, Directory);
        int end = (int)full.EndOffset, lastBatch = end - WalFrame.SizeOf(WalRecord.EntryHeaderBytes + 900);
        if (!hasMark)
            _disk.Lose(Path.Combine(Directory, WalSyncedMark.FileName));

        ulong? After(Action<byte[]> damage)
        {
            SimDisk copy = _disk.Clone();
            copy.Corrupt(full.EndFile, damage);
            return LastIndexOf(copy);
        }

        for (int at = 0; at < end; at++)
            Assert.Equal(hasMark || at < lastBatch ? null : full.LastIndex - 1, After(bytes => bytes[at] ^= 0x41));
        // A write that the disk has dropped leaves the old frames. Without the mark, one later frame must be intact.
        for (int from = 0; from < end; from += 512)
        {
            for (int length = 512; from + length <= (hasMark ? SegmentBytes : lastBatch); length += 512)
            {
                Assert.Null(After(bytes => Array.Copy(stale, from, bytes, from, length)));
                Assert.Null(After(bytes => Array.Clear(bytes, from, length)));
            }
        }
    }

    [Fact]
    public async Task A_real_file_system_keeps_the_log_and_erases_the_rest()
    {
        await using LoopDisk device = await LoopDisk.CreateAsync(mebibytes: 48);
        ulong last;
        using (Wal wal = Create(FileDisk.Create(), s_options with { SegmentBytes = 1 << 20 }, device.DataDirectory))
        {
            Release(wal, 1, DataOf(1, 30_000));
            Assert.Equal(1, wal.SpareCount);
            Fill(wal, 1, DataOf(2, 30_000));
            last = wal.LastIndex;
        }

        await device.RemountAsync();
        WalContents found = Wal.Read(FileDisk.Create(), device.DataDirectory);
        Assert.Equal(last, found.LastIndex);
        byte[] bytes = await File.ReadAllBytesAsync(found.EndFile);
        Assert.False(bytes.AsSpan((int)found.EndOffset).ContainsAnyExcept((byte)0));
    }

    // Every entry has its own term, so that every batch changes the hard state.
    private static Entry[] BatchOf(Wal wal, IEnumerable<int> sizes) =>
    [
        .. sizes.Select((bytes, i) => (Bytes: bytes, Index: wal.LastIndex + 1 + (ulong)i))
            .Select(static next => new Entry(EntryType.Normal, next.Index, next.Index, DataOf(next.Index, next.Bytes))),
    ];

    // Saves, releases and restarts cleanly until the disk fails. What a startup has read must survive too.
    private static void Live(
        SimDisk disk, WalOptions options, Random random, int entryBytesMax, ref (ulong First, ulong Last) needed)
    {
        while (true)
        {
            using Wal wal = Wal.Open(disk, Directory, 1, options).Wal;
            Assert.Empty(Temporaries(disk));
            needed.Last = wal.LastIndex;
            for (int batches = 0; batches < 18; batches++)
            {
                Entry[] batch = BatchOf(wal, new int[random.Next(1, 5)].Select(_ => random.Next(entryBytesMax)));
                wal.Save(new HardState(batch[^1].Term, 1, wal.LastIndex), batch);
                needed = (batch[0].Index, wal.LastIndex);
                wal.ReleaseBefore(needed.First);
            }
        }
    }

    // Returns the WAL as older releases see it.
    private static SimDisk WithoutHint(SimDisk disk)
    {
        SimDisk copy = disk.Clone();
        string last = Segments(disk)[^1];
        copy.Corrupt(last, bytes => (HeaderOf(disk, last) with { IsRecycled = false }).Write(bytes));
        return copy;
    }

    private static ulong? LastIndexOf(SimDisk disk)
    {
        try
        {
            return Wal.Read(disk, Directory).LastIndex;
        }
        catch (WalCorruptedException)
        {
            return null;
        }
    }
}
