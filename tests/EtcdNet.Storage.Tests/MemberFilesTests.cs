using EtcdNet.Raft;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Tests.Faster;
using EtcdNet.Storage.Tests.Support;
using EtcdNet.Storage.WriteAhead;
using EtcdNet.Testing;

namespace EtcdNet.Storage.Tests;

/// <summary>
/// Tests that recovery of the WAL, store and checkpoints either succeeds or fails with an error, and never loses data
/// silently.
/// </summary>
public sealed class MemberFilesTests(ITestOutputHelper output)
{
    private const string Data = "/data";
    private const int BytesMax = 3000;

    [Fact]
    public async Task Crashes_at_any_point_lose_nothing_acknowledged()
    {
        int seed = TestSeed.Next();
        output.WriteLine($"seed {seed}");
        var random = new Random(seed);
        var disk = new SimDisk();
        ulong acknowledged = 0;
        for (int life = 0; life < 25; life++)
        {
            long crashAt = disk.Changes + random.Next(1, 150);
            disk.BeforeChange = (operation, path) =>
            {
                if (disk.Changes >= crashAt)
                    throw new DiskFailedException(operation, path, "power cut (planted)");
            };
            acknowledged = await LiveUntilCrash(disk, random, acknowledged);
            disk.Crash(random);
            using var member = new ToyMember(disk, Data, ToyMember.SimOptions);
            member.AssertComplete(acknowledged, BytesMax);
            acknowledged = member.LastIndex;
        }

        Assert.True(acknowledged > 100);
    }

    [Fact]
    public async Task A_flipped_byte_in_the_newest_store_page_falls_back_to_the_older_checkpoint()
    {
        SimDisk disk = await DiskWithTwoCheckpoints();
        string log = Path.Combine(StoreDirectory(disk), "log.00000000");
        // Corrupt a byte after the older checkpoint's tail, so that only the newest checkpoint is affected.
        long tail;
        using (var whole = new ToyMember(disk.Clone(), Data, ToyMember.SimOptions))
            tail = whole.Store.Recovered!.TailAddress;
        int at = (int)tail - 6000;
        disk.Corrupt(log, bytes => bytes[at] ^= 1);
        using var member = new ToyMember(disk, Data, ToyMember.SimOptions);
        Assert.Single(member.Store.Problems);
        Assert.Equal(200UL, member.Store.Recovered!.Image.AppliedIndex);
        member.AssertComplete(600, BytesMax);
    }

    [Fact]
    public async Task Damage_under_both_checkpoints_refuses_when_the_log_does_not_reach_back()
    {
        SimDisk disk = await DiskWithTwoCheckpoints();
        string log = Path.Combine(StoreDirectory(disk), "log.00000000");
        disk.Corrupt(log, bytes => bytes.AsSpan(4096, 512).Clear());
        DataDirectoryException refused = Assert.Throws<DataDirectoryException>(() => new ToyMember(disk, Data, ToyMember.SimOptions));
        Assert.Contains("no checkpoint is usable", refused.Message, StringComparison.Ordinal);
        Assert.Contains(StoreDirectory(disk), refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_error_names_a_missing_first_segment_that_the_checkpoints_need()
    {
        SimDisk disk = await DiskWithTwoCheckpoints();
        string[] segments = [.. disk.Files().Where(static path => path.EndsWith(".log", StringComparison.Ordinal))];
        // A segment is named SEQUENCE-FIRSTINDEX.log, and the newest checkpoint ends at entry 400.
        string[] lost = [.. segments.TakeWhile(static path => Convert.ToInt64(path[^20..^4], 16) <= 401)];
        Array.ForEach(lost, disk.Lose);

        var error = Assert.Throws<DataDirectoryException>(() => new ToyMember(disk, Data, ToyMember.SimOptions));

        string expected = $"segment {Path.GetFileName(lost[^1])[..16]} is missing from {Data}/member/wal";
        Assert.Contains(expected, error.Message, StringComparison.Ordinal);
    }

    /// <summary>The WAL starts at or before entry 201 and ends at entry 600. All its entries have term 1.</summary>
    [Theory]
    [InlineData(550, 1, 600, 1)]
    [InlineData(600, 1, 600, 1)]
    [InlineData(700, 3, 700, 3)]
    [InlineData(595, 2, 595, 2)]
    public async Task Damage_under_both_checkpoints_is_healed_with_the_state_of_another_member(ulong index, ulong term, ulong last, ulong lastTerm)
    {
        SimDisk disk = await DiskWithTwoCheckpoints();
        disk.Corrupt(Path.Combine(StoreDirectory(disk), "log.00000000"), static bytes => bytes.AsSpan(4096, 512).Clear());
        Assert.Throws<DataDirectoryException>(() => new ToyMember(disk, Data, ToyMember.SimOptions with { SnapshotSources = static (_, _) => [] }));
        MemberFilesOptions options = ToyMember.SimOptions with
        {
            SnapshotSources = (self, damaged) =>
            {
                Assert.Equal((ToyMember.Identity, 2), (self, damaged.Count));
                // The first source returns nothing, the second is too old for the WAL, and the third fails partway.
                return
                [
                    static _ => null,
                    static backend => ToyMember.Fill(backend, 100, 1, BytesMax),
                    static backend =>
                    {
                        ToyMember.Fill(backend, 300, 1, BytesMax);
                        return null;
                    },
                    backend => ToyMember.Fill(backend, index, term, BytesMax),
                ];
            },
        };
        using (var member = new ToyMember(disk, Data, options))
        {
            member.AssertComplete(last, BytesMax);
            Assert.Equal((last, new HardState(lastTerm, lastTerm == 1 ? 1ul : 0, 0)), (member.LastIndex, member.Store.Wal.HardState with { Commit = 0 }));
        }
        disk.Crash(new Random(1));
        using var again = new ToyMember(disk, Data, ToyMember.SimOptions);
        Assert.Equal(last, again.LastIndex);
        again.AssertComplete(last, BytesMax);
    }

    [Fact]
    public async Task A_state_of_another_member_is_not_fetched_again_after_a_crash_before_the_log_knows_of_it()
    {
        SimDisk disk = await DiskWithTwoCheckpoints();
        disk.Corrupt(Path.Combine(StoreDirectory(disk), "log.00000000"), static bytes => bytes.AsSpan(4096, 512).Clear());
        disk.BeforeChange = static (operation, path) =>
        {
            if (operation == "write" && path.Contains("/wal/", StringComparison.Ordinal))
                throw new DiskFailedException(operation, path, "the power is cut (planted)");
        };
        MemberFilesOptions options = ToyMember.SimOptions with { SnapshotSources = static (_, _) => [static backend => ToyMember.Fill(backend, 700, 3, BytesMax)] };
        Assert.Throws<DiskFailedException>(() => new ToyMember(disk, Data, options));
        disk.BeforeChange = null;
        disk.Crash(new Random(1));
        using var again =
            new ToyMember(disk, Data, ToyMember.SimOptions with { SnapshotSources = static (_, _) => [] });
        again.AssertComplete(700, BytesMax);
        Assert.Equal((700UL, new HardState(3, 0, 700)), (again.LastIndex, again.Store.Wal.HardState));
    }

    [Theory]
    [InlineData(400)]
    [InlineData(590)]
    public async Task A_state_that_contradicts_committed_entries_is_refused_and_changes_nothing(ulong index)
    {
        SimDisk disk = await DiskWithTwoCheckpoints();
        disk.Corrupt(Path.Combine(StoreDirectory(disk), "log.00000000"), static bytes => bytes.AsSpan(4096, 512).Clear());
        string[] manifests = [.. disk.List(Data + "/member/checkpoint")];
        MemberFilesOptions options = ToyMember.SimOptions with { SnapshotSources = (_, _) => [backend => ToyMember.Fill(backend, index, 2, BytesMax)] };
        DataDirectoryException refused = Assert.Throws<DataDirectoryException>(() => new ToyMember(disk, Data, options));
        Assert.Contains($"entry {index} does not have term 2", refused.Message, StringComparison.Ordinal);
        Assert.Equal(manifests, disk.List(Data + "/member/checkpoint"));
        Assert.Equal(600UL, Wal.Read(disk, Data + "/member/wal").LastIndex);
    }

    [Fact]
    public async Task Every_kind_of_damage_to_the_files_of_checkpoints_is_repaired_or_refused()
    {
        SimDisk disk = await DiskWithTwoCheckpoints();
        string store = StoreDirectory(disk);
        string[] files = [.. disk.List(Data + "/member/checkpoint").Select(name => Data + "/member/checkpoint/" + name), store + "/log.00000000"];
        int repaired = 0;
        foreach (string path in files)
        {
            int length = disk.Bytes(path).Length;
            for (int at = 0; at < length; at += Math.Max(1, length / 9))
            {
                SimDisk copy = disk.Clone();
                copy.Corrupt(path, bytes => bytes[at] ^= 0x20);
                repaired += StartsCompleteOrRefuses(copy) ? 1 : 0;
            }

            SimDisk without = disk.Clone();
            without.Lose(path);
            repaired += StartsCompleteOrRefuses(without) ? 1 : 0;
        }

        Assert.True(repaired >= 10, $"{repaired} starts succeeded");
    }

    [Fact]
    public async Task A_missing_first_log_segment_refuses()
    {
        SimDisk disk = await DiskWithTwoCheckpoints();
        string wal = Data + "/member/wal";
        foreach (string manifest in disk.List(Data + "/member/checkpoint"))
            disk.Lose(Data + "/member/checkpoint/" + manifest);
        Assert.NotEqual(1UL, Wal.Read(disk, wal).FirstIndex);
        Assert.Throws<DataDirectoryException>(() => new ToyMember(disk, Data, ToyMember.SimOptions));
    }

    [Fact]
    public async Task A_full_disk_fails_the_checkpoint_and_keeps_the_last_one()
    {
        SimDisk disk = await DiskWithTwoCheckpoints();
        using (var member = new ToyMember(disk, Data, ToyMember.SimOptions))
        {
            member.Write(new Random(1), 10, BytesMax);
            disk.BeforeChange = (operation, path) =>
            {
                if (operation == "write" && path.Contains("log.", StringComparison.Ordinal))
                    throw new DiskFailedException(operation, path, "No space left on device (planted)");
            };
            await Assert.ThrowsAsync<DiskFailedException>(() => member.Checkpoint());
            Assert.Throws<DiskFailedException>(() => member.Write(new Random(1), 1, BytesMax));
        }

        disk.Crash(new Random(2));
        using var again = new ToyMember(disk, Data, ToyMember.SimOptions);
        again.AssertComplete(610, BytesMax);
    }

    [Fact]
    public async Task An_installed_snapshot_replaces_store_and_log()
    {
        SimDisk disk = await DiskWithTwoCheckpoints();
        using (var member = new ToyMember(disk, Data, ToyMember.SimOptions))
        {
            IncomingStore incoming = member.Store.BeginInstall();
            uint crc = incoming.Backend.Put(new StateMachine.Mvcc.Revision(5000, 0), false, "from the leader"u8).Crc;
            await incoming.Checkpointer.Begin(FasterBackendTests.Image(5000, 1, crc));
            member.Store.Wal.SaveSnapshot(new WalSnapshotMark(5000, 1), new HardState(1, 0, 5000));
            member.Store.CompleteInstall(incoming).Dispose();
        }

        using var again = new ToyMember(disk, Data, ToyMember.SimOptions);
        Assert.Equal((5000UL, 5000UL, 1), (again.Store.Recovered!.Image.AppliedIndex, again.LastIndex, again.RecordCount));
        RaftEntryLog log = again.Store.NewEntryLog(new ConfState());
        Assert.Equal((5001UL, 5000UL, 1UL), (log.FirstIndex, log.LastIndex, log.Term(5000)));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(20 * BytesMax)]
    public async Task Startup_loads_a_limited_amount_of_the_log_before_the_checkpoint(int bytesMax)
    {
        SimDisk disk = await DiskWithTwoCheckpoints();
        MemberFilesOptions options = ToyMember.SimOptions with { CatchUpEntries = 5000, CatchUpBytes = bytesMax };
        using var member = new ToyMember(disk, Data, options);

        member.AssertComplete(600, BytesMax);
        ulong applied = member.Store.Recovered!.Image.AppliedIndex;
        long cached = member.Store.Contents.Entries
            .Where(entry => entry.Index < applied).Sum(entry => entry.Data.Length);
        Assert.InRange(cached, bytesMax / 4, bytesMax);
        RaftEntryLog log = member.Store.NewEntryLog(new ConfState());
        Assert.Equal((1UL, member.LastIndex), (log.Term(applied), log.LastIndex));
    }

    private static bool StartsCompleteOrRefuses(SimDisk disk)
    {
        try
        {
            using var member = new ToyMember(disk, Data, ToyMember.SimOptions);
            member.AssertComplete(600, BytesMax);
            return true;
        }
        catch (Exception e) when (e is DataDirectoryException or WalCorruptedException)
        {
            return false;
        }
    }

    private static async Task<ulong> LiveUntilCrash(SimDisk disk, Random random, ulong acknowledged)
    {
        try
        {
            using var member = new ToyMember(disk, Data, ToyMember.SimOptions);
            acknowledged = member.LastIndex;
            while (true)
            {
                Task checkpoint = random.Next(5) == 0 ? member.Checkpoint() : Task.CompletedTask;
                for (int i = 0; i < 5; i++)
                {
                    member.Write(random, random.Next(1, 6), BytesMax);
                    acknowledged = member.LastIndex;
                }

                await checkpoint;
            }
        }
        catch (DiskFailedException)
        {
            return acknowledged;
        }
        catch (DataDirectoryException e) when (e.InnerException is DiskFailedException)
        {
            return acknowledged; // power was lost while the directory was being opened
        }
    }

    // Writes 600 entries with checkpoints at 200 and 400. The start of the WAL has been released.
    private static async Task<SimDisk> DiskWithTwoCheckpoints()
    {
        var disk = new SimDisk();
        using var member = new ToyMember(disk, Data, ToyMember.SimOptions);
        for (int i = 0; i < 3; i++)
        {
            for (int k = 0; k < 20; k++)
                member.Write(new Random(1), 10, BytesMax);
            if (i < 2)
                await member.Checkpoint();
        }

        member.Store.Wal.ReleaseBefore(member.Store.Checkpointer.LowestNeededIndex);
        return disk;
    }

    private static string StoreDirectory(SimDisk disk) => Data + "/member/store/" + disk.List(Data + "/member/store")[0];
}
