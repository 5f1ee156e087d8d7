using EtcdNet.Raft;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Tests.Support;
using EtcdNet.Storage.WriteAhead;
using EtcdNet.Testing;

namespace EtcdNet.Storage.Tests.Faults;

/// <summary>
/// Tests recovery from a failed sync. The page cache then holds data that is not on disk and that no later sync writes.
/// Startup relies on the data that it reads, so it must write that data again.
/// </summary>
public sealed class FailedSyncTests(ITestOutputHelper output)
{
    private const string Directory = "/wal";
    private const int LargeBytes = 70_000; // large enough to be written without copying
    private static readonly WalMetadata s_metadata = new(1, 2);

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public void What_follows_a_batch_whose_sync_failed_survives_a_power_cut(int failures)
    {
        SimDisk disk = NewDisk();
        var options = new WalOptions { SegmentBytes = 1 << 16, PrepareAhead = false };
        Wal wal = Wal.Create(disk, Directory, s_metadata, options);
        wal.Save(new HardState(1, 1, 0), [EntryOf(1, 300)]);
        FailNextSync(disk);
        Assert.Throws<DiskFailedException>(() => wal.Save(new HardState(2, 3, 1), [EntryOf(2, 3000)]));
        for (int i = 1; i < failures; i++)
        {
            disk.Kill();
            FailNextSync(disk);
            Assert.Throws<DiskFailedException>(() => Wal.Open(disk, Directory, 1, options));
        }

        disk.Kill();
        (wal, WalContents contents) = Wal.Open(disk, Directory, 1, options);
        Assert.Equal((2UL, new HardState(2, 3, 1)), (contents.LastIndex, contents.HardState));
        wal.Save(null, [EntryOf(3, 300)]);
        disk.Crash(new Random(1), TornWrites.LoseAll);
        WalContents after = Wal.Read(disk, Directory);
        Assert.Equal((3UL, new HardState(2, 3, 1)), (after.LastIndex, after.HardState));
    }

    /// <summary>
    /// Restarts one WAL many times after failed syncs, kills and power losses, some of which occur during startup.
    /// </summary>
    [Fact]
    public void A_log_keeps_what_was_saved_and_what_a_start_has_read()
    {
        int seed = TestSeed.Next();
        output.WriteLine($"seed {seed}");
        var ends = new Dictionary<string, int>();
        for (int round = 0; round < 150; round++)
        {
            var random = new Random(seed + round);
            var options = new WalOptions { SegmentBytes = random.Next(3) == 0 ? 1 << 18 : 4096, PrepareAhead = false };
            SimDisk disk = NewDisk();
            Wal.Create(disk, Directory, s_metadata, options).Dispose();
            var known = new KnownLog();
            for (int life = 0; life < 8; life++)
            {
                string end = PlanEnd(disk, random);
                ends[end] = ends.GetValueOrDefault(end) + 1;
                LiveUntilItFails(disk, options, random, known, $"seed {seed} round {round} life {life} ({end})");
                if (end == "power cut")
                    disk.Crash(random, random.Next(2) == 0 ? TornWrites.LoseAll : TornWrites.LoseSectors);
                else
                    disk.Kill();
                if (random.Next(3) == 0)
                    disk.DropCleanPages(random);
            }
        }

        Assert.All(new[] { "power cut", "kill", "failed sync" }, end => Assert.True(ends.GetValueOrDefault(end) > 50, $"{end}: {ends.GetValueOrDefault(end)}"));
    }

    // Favor early failures, because startup is when the previous run's data is read.
    private static string PlanEnd(SimDisk disk, Random random)
    {
        string end = random.Next(4) switch { 0 => "power cut", 1 => "kill", _ => "failed sync" };
        int countdown = random.Next(3) == 0 ? random.Next(3) : random.Next(40);
        disk.BeforeChange = (operation, path) =>
        {
            if ((end != "failed sync" || operation == "fdatasync") && --countdown < 0)
                throw new DiskFailedException(operation, path, $"{end} (planted)");
        };
        return end;
    }

    private static void LiveUntilItFails(SimDisk disk, WalOptions options, Random random, KnownLog known, string what)
    {
        try
        {
            (Wal wal, WalContents contents) = Wal.Open(disk, Directory, 1, options);
            known.Compare(contents, what);
            while (true)
            {
                ulong first = wal.LastIndex + 1;
                int bytesMax = options.SegmentBytes > LargeBytes * 2 && random.Next(5) == 0 ? LargeBytes : 700;
                Entry[] batch = [.. Enumerable.Range(0, random.Next(1, 5)).Select(i => EntryOf(first + (ulong)i, bytesMax))];
                var state = new HardState(first, 1 + (first % 3), first - 1);
                wal.Save(state, batch);
                known.Saved(batch[^1].Index, state);
            }
        }
        catch (DiskFailedException)
        {
            // The injected failure.
        }
    }

    private static void FailNextSync(SimDisk disk) => disk.BeforeChange = static (operation, path) =>
    {
        if (operation == "fdatasync")
            throw new DiskFailedException(operation, path, "Input/output error (planted)");
    };

    private static Entry EntryOf(ulong index, int bytesMax)
    {
        var random = new Random((int)index);
        byte[] data = new byte[bytesMax < LargeBytes ? random.Next(bytesMax) : bytesMax];
        random.NextBytes(data);
        return new Entry(EntryType.Normal, 1, index, data);
    }

    private static SimDisk NewDisk()
    {
        var disk = new SimDisk();
        disk.CreateDirectory(Directory);
        return disk;
    }

    /// <summary>Tracks what the WAL must contain after any later failure.</summary>
    private sealed class KnownLog
    {
        private ulong _last;
        private HardState _state;

        internal void Saved(ulong last, HardState state) => (_last, _state) = (last, state);

        // What startup has read may have been reported to peers, so it must survive too.
        internal void Compare(WalContents contents, string what)
        {
            Assert.True(contents.LastIndex >= _last, $"{what}: the log ends at {contents.LastIndex}, but {_last} was saved or read");
            Assert.True(contents.HardState.Term >= _state.Term, $"{what}: {contents.HardState} after {_state}");
            if (contents.HardState.Term == _state.Term)
                Assert.True(contents.HardState.Vote == _state.Vote, $"{what}: {contents.HardState} after {_state}");
            Saved(contents.LastIndex, contents.HardState);
        }
    }
}
