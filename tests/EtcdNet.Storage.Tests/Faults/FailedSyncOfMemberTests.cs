using EtcdNet.Raft;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Tests.Faster;
using EtcdNet.Storage.Tests.Support;
using EtcdNet.Storage.WriteAhead;
using EtcdNet.Testing;

namespace EtcdNet.Storage.Tests.Faults;

/// <summary>
/// Extends <see cref="FailedSyncTests"/> to all of a member's files: WAL, store, manifests, marker and tokens.
/// </summary>
public sealed class FailedSyncOfMemberTests(ITestOutputHelper output)
{
    private const string Data = "/data";
    private const int BytesMax = 3000;
    private const string BesideTheWriter = "store, in the background";
    private static readonly string[] s_kinds = ["checkpoint", "store", BesideTheWriter, "wal"];

    [Fact]
    public async Task Lives_that_end_with_a_failed_sync_lose_nothing_that_a_later_one_builds_on()
    {
        int seed = TestSeed.Next();
        output.WriteLine($"seed {seed}");
        var random = new Random(seed);
        var disk = new SimDisk();
        var failed = new SortedSet<string>(StringComparer.Ordinal);
        ulong known = 0;
        for (int life = 0; life < 60; life++)
        {
            // Cycle through the kinds of file, because a random choice would sometimes miss one.
            string kind = s_kinds[life % s_kinds.Length];
            // The WAL is synced on every write, and the other files only at checkpoints.
            int countdown = random.Next(kind == "wal" && random.Next(2) == 0 ? 40 : 4);
            disk.BeforeChange = (operation, path) =>
            {
                if (operation != "fdatasync" || KindOf(path) != kind || --countdown >= 0)
                    return;
                failed.Add(kind);
                throw new DiskFailedException(operation, path, "Input/output error (planted)");
            };
            disk.FailsWriteOut = _ =>
            {
                if (kind != BesideTheWriter || --countdown >= 0)
                    return null;
                failed.Add(kind);
                return Task.CompletedTask;
            };
            known = await LiveUntilItFailsAsync(disk, random, known);
            disk.Kill();
            if (random.Next(2) == 0)
                disk.DropCleanPages(random);
            if (random.Next(3) == 0)
                disk.Crash(random, random.Next(2) == 0 ? TornWrites.LoseAll : TornWrites.LoseSectors);
        }

        disk.Crash(random, TornWrites.LoseAll);
        using (var member = new ToyMember(disk, Data, ToyMember.SimOptions))
            member.AssertComplete(known, BytesMax);
        Assert.True(known > 100, $"only {known} entries");
        Assert.Equal(s_kinds, failed);
    }

    [Theory]
    [InlineData(null)]
    [InlineData("/log")]
    public void A_first_start_may_fail_at_each_sync(string? logDirectory)
    {
        MemberFilesOptions options = ToyMember.SimOptions with { LogDirectory = logDirectory };
        int syncs = 0;
        var rehearsal = new SimDisk { BeforeChange = (operation, _) => syncs += operation is "fdatasync" or "fsync" ? 1 : 0 };
        new ToyMember(rehearsal, Data, options).Dispose();
        Assert.True(syncs > 10, $"only {syncs} syncs");
        for (int place = 0; place < syncs; place++)
        {
            var disk = new SimDisk();
            FailSync(disk, place);
            // The first startup or its shutdown fails.
            Assert.ThrowsAny<Exception>(() => new ToyMember(disk, Data, options).Dispose());
            disk.Kill();
            var member = new ToyMember(disk, Data, options);
            member.Write(new Random(1), 5, BytesMax);
            disk.Crash(new Random(place), TornWrites.LoseAll);
            Assert.Throws<DiskFailedException>(member.Dispose);
            using var again = new ToyMember(disk, Data, options);
            again.AssertComplete(5, BytesMax);
        }
    }

    /// <summary>
    /// A snapshot is installed completely or not at all, and later startups find the same outcome as the first.
    /// </summary>
    [Fact]
    public async Task An_install_may_fail_at_each_sync()
    {
        var before = new SimDisk();
        using (var member = new ToyMember(before, Data, ToyMember.SimOptions))
        {
            member.Write(new Random(1), 20, BytesMax);
            await member.Checkpoint();
        }

        int installed = 0;
        bool failed = true;
        for (int place = 0; failed; place++)
        {
            SimDisk disk = before.Clone();
            failed = await InstallAsync(disk, place);
            disk.Kill();
            var member = new ToyMember(disk, Data, ToyMember.SimOptions);
            ulong found = member.LastIndex;
            Assert.True(found is 20 or 5000, $"sync {place}: the log ends at {found}");
            member.Store.Wal.Save(new HardState(1, 1, found), [new Entry(EntryType.Normal, 1, found + 1, ToyMember.BytesOf(found + 1, BytesMax))]);
            disk.Crash(new Random(place), TornWrites.LoseAll);
            Assert.Throws<DiskFailedException>(member.Dispose);
            using var again = new ToyMember(disk, Data, ToyMember.SimOptions);
            Assert.Equal((found + 1, found == 5000 ? 2 : 21), (again.LastIndex, again.RecordCount));
            installed += found == 5000 ? 1 : 0;
        }

        Assert.True(installed >= 2, "no failure left an installed snapshot");
    }

    // Each store has its own directory, whose name has 16 characters.
    private static string KindOf(string path) => Path.GetFileName(Path.GetDirectoryName(path)!) is { Length: not 16 } directory ? directory : "store";

    // Returns true if a sync failed.
    private static async Task<bool> InstallAsync(SimDisk disk, int place)
    {
        var member = new ToyMember(disk, Data, ToyMember.SimOptions);
        FailSync(disk, place);
        try
        {
            using (member)
            {
                IncomingStore incoming = member.Store.BeginInstall();
                uint crc = incoming.Backend.Put(new Revision(5000, 0), false, ToyMember.BytesOf(5000, BytesMax)).Crc;
                await incoming.Checkpointer.Begin(FasterBackendTests.Image(5000, 1, crc));
                member.Store.Wal.SaveSnapshot(new WalSnapshotMark(5000, 1), new HardState(1, 0, 5000));
                member.Store.CompleteInstall(incoming).Dispose();
            }

            return false;
        }
        catch (DiskFailedException)
        {
            return true;
        }
    }

    private static void FailSync(SimDisk disk, int countdown) => disk.BeforeChange = (operation, path) =>
    {
        if (operation is "fdatasync" or "fsync" && --countdown < 0)
            throw new DiskFailedException(operation, path, "Input/output error (planted)");
    };

    // Everything that startup has read must be durable, because the member may have reported it to peers.
    private static async Task<ulong> LiveUntilItFailsAsync(SimDisk disk, Random random, ulong known)
    {
        try
        {
            using var member = new ToyMember(disk, Data, ToyMember.SimOptions);
            member.AssertComplete(known, BytesMax);
            known = member.LastIndex;
            while (true)
            {
                Task checkpoint = random.Next(5) == 0 ? member.Checkpoint() : Task.CompletedTask;
                for (int i = 0; i < 5; i++)
                {
                    member.Write(random, random.Next(1, 6), BytesMax);
                    known = member.LastIndex;
                }

                await checkpoint;
            }
        }
        catch (Exception e) when (e is DiskFailedException or DataDirectoryException { InnerException: DiskFailedException })
        {
            return known;
        }
    }
}
