using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Faster;
using EtcdNet.Testing;
using Google.Protobuf;

namespace EtcdNet.Storage.Tests.Durability;

/// <summary>Tests that startup uses the saved key index exactly when it describes the store.</summary>
public sealed class SavedIndexTests(ITestOutputHelper output)
{
    private const int Keys = 1200;
    private const int PageBytes = 1 << 21;
    private const long ReserveBytes = 14 << 20;
    private static readonly Lazy<(SimDisk Disk, List<string> State)> s_written = new(Write);
    private readonly SimDisk _disk = s_written.Value.Disk.Clone();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void After_a_clean_stop_no_record_is_indexed(bool usesSummaries)
    {
        using Life rebuilt = StartWithoutImage();
        using var member = new Life(_disk, usesSummaries: usesSummaries);
        Assert.Equal((true, 0), (member.UsedSavedIndex, member.ScannedRecords));
        Assert.True(rebuilt.ScannedRecords > Keys);
        Assert.Empty(member.Store.Problems);
        Assert.Equal(s_written.Value.State, StateOf(member));
        Assert.Equal(rebuilt.Store.Backend.StoredRecords, member.Store.Backend.StoredRecords);
        Assert.Equal(rebuilt.Store.Backend.ReclaimableBytes, member.Store.Backend.ReclaimableBytes);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void After_a_crash_later_writes_compactions_and_moves_are_added(bool usesSummaries)
    {
        Random random = NewRandom();
        byte[] image = _disk.Bytes(Life.IndexFile);
        using var member = new Life(_disk, usesSummaries: usesSummaries);
        long tail = member.Store.Backend.SavedIndexTail;
        member.Store.Backend.EndPage();
        for (bool isUsable = true; isUsable;)
        {
            Change(member, random, 60);
            member.Compact(member.Machine.Store.CurrentRevision - random.Next(20));
            member.Collect(random.Next(PageBytes / 4, PageBytes));
            member.Checkpoint();
            Change(member, random, 5);

            // A copy of a running member's disk is what a kill leaves.
            using var recovered = new Life(_disk.Clone(), usesSummaries: usesSummaries);
            isUsable = member.Store.Backend.BeginAddress < tail;
            Assert.Equal(isUsable ? tail : 0, recovered.Store.Backend.SavedIndexTail);
            Assert.Equal(isUsable, recovered.UsedSavedIndex);
            Assert.Empty(recovered.Store.Problems);
            Assert.Equal(StateOf(member), StateOf(recovered));
        }

        // Collection has passed the image. An older release would not have deleted it.
        Assert.False(_disk.FileExists(Life.IndexFile));
        _disk.Put(Life.IndexFile, image);
        Assert.Empty(AssertRebuilds(_disk.Clone(), StateOf(member)));
    }

    [Fact]
    public void A_loaded_index_can_be_changed_and_saved_again()
    {
        using Life rebuilt = StartWithoutImage();
        int seed = NewRandom().Next();
        for (int lease = 1; lease <= 3; lease++)
        {
            using var member = new Life(_disk);
            Assert.Equal((true, 0), (member.UsedSavedIndex, member.ScannedRecords));
            foreach (Life life in new[] { member, rebuilt })
            {
                life.Write(new InternalRaftRequest { LeaseRevoke = new LeaseRevokeRequest { ID = lease } });
                life.Write(new InternalRaftRequest { LeaseGrant = new LeaseGrantRequest { ID = lease, TTL = 100 } });
                Change(life, new Random(seed ^ lease), 200);
                life.Compact(life.Machine.Store.CurrentRevision - 50);
            }
            Assert.Equal(StateOf(rebuilt), StateOf(member));
            member.Checkpoint(savesIndex: true);
        }
    }

    [Fact]
    public async Task Changes_while_the_image_is_pending_do_not_reach_it()
    {
        using var member = new Life(_disk);
        using var changed = new ManualResetEventSlim();
        _disk.Lose(Life.IndexFile);
        _disk.FreeIn = _ => changed.Wait(TimeSpan.FromSeconds(60)) ? long.MaxValue : 0;
        Task saved = member.Store.Checkpointer.Begin(member.Machine.Capture(), member.Machine.Store.CaptureIndex());
        // Bypass the WAL, so that recovery ends at the checkpoint.
        ulong index = member.LastIndex;
        for (int i = 0; i < Keys; i++)
            member.Machine.Apply(++index, 1, new() { DeleteRange = new DeleteRangeRequest { Key = KeyOf(i) } });
        long revision = member.Machine.Store.CurrentRevision;
        member.Machine.Apply(++index, 1, new() { Compaction = new CompactionRequest { Revision = revision } });
        Assert.False(member.Machine.Compactor.Step(int.MaxValue));
        Assert.False(_disk.FileExists(Life.IndexFile));
        changed.Set();
        await saved;

        using var recovered = new Life(_disk.Clone());
        Assert.True(recovered.UsedSavedIndex);
        Assert.Equal(s_written.Value.State, StateOf(recovered));
    }

    [Fact]
    public void A_checkpoint_during_a_compaction_keeps_the_previous_image()
    {
        using var member = new Life(_disk);
        member.Put("later", 1);
        long revision = member.Machine.Store.CurrentRevision;
        member.Write(new InternalRaftRequest { Compaction = new CompactionRequest { Revision = revision } });
        Assert.True(member.Machine.Compactor.Step(20));
        member.Checkpoint(savesIndex: true);

        using var recovered = new Life(_disk.Clone());
        Assert.Equal((true, 1), (recovered.UsedSavedIndex, recovered.ScannedRecords));
        Assert.Equal(StateOf(member), StateOf(recovered));
    }

    [Fact]
    public void A_damaged_or_truncated_image_is_ignored()
    {
        Random random = NewRandom();
        for (int round = 0; round < 12; round++)
        {
            byte[] bytes = _disk.Bytes(Life.IndexFile);
            int at = round < 4 ? random.Next(100) : round < 6 ? bytes.Length - 1 : random.Next(bytes.Length);
            bytes[at] ^= (byte)(1 << random.Next(8));
            if (round % 4 == 2)
                bytes.AsSpan(at + 1).Clear();
            SimDisk disk = _disk.Clone();
            disk.Put(Life.IndexFile, round % 2 == 0 ? bytes : bytes[..at]);
            Assert.All(
                AssertRebuilds(disk, s_written.Value.State),
                static problem => Assert.StartsWith(Life.IndexProblem, problem, StringComparison.Ordinal));
        }
    }

    [Theory]
    [InlineData(0)]
    [InlineData(100_000)]
    public void An_unreadable_image_is_ignored_and_deleted(long from)
    {
        _disk.BeforeRead = (path, offset) =>
        {
            if (path == Life.IndexFile && offset >= from)
                throw new IOException("Input/output error");
        };
        using var member = new Life(_disk, usesSummaries: true);
        Assert.False(member.UsedSavedIndex);
        Assert.Equal(s_written.Value.State, StateOf(member));
        member.Checkpoint();
        Assert.False(_disk.FileExists(Life.IndexFile));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void An_image_is_rejected_after_a_fallback_to_an_older_checkpoint(bool hasNewRecords)
    {
        using var member = new Life(_disk);
        if (hasNewRecords)
            member.Put("later", 1);
        // Without new records, both checkpoints have the same pages, but the image lacks the compacted versions.
        member.Compact(member.Machine.Store.CurrentRevision);
        member.Checkpoint(savesIndex: true);
        _disk.Lose(_disk.Files().Last(static path => path.EndsWith(".manifest", StringComparison.Ordinal)));
        Assert.Equal(hasNewRecords ? 0 : 1, AssertRebuilds(_disk.Clone(), StateOf(member)).Count);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(PageBytes)]
    public void An_image_of_the_same_records_at_other_addresses_is_rejected(int laterBytes)
    {
        // After a rewind, the WAL recreates the same records, but collection runs at other times.
        SimDisk before = _disk.Clone();
        using (var lost = new Life(before))
        {
            Assert.True(lost.Collect(20_000).MovedBytes > 0);
            lost.Put("first", 1);
            lost.Put("second", laterBytes);
            lost.Checkpoint(savesIndex: true);
        }
        using var member = new Life(_disk);
        member.Put("first", 1);
        member.Collect(20_000);
        member.Put("second", laterBytes);
        member.Checkpoint();
        _disk.Put(Life.IndexFile, before.Bytes(Life.IndexFile));
        Assert.Empty(AssertRebuilds(_disk.Clone(), StateOf(member)));
    }

    [Fact]
    public void An_image_does_not_hide_a_damaged_store()
    {
        string file = _disk.Files().First(static path => path.Contains("/log.", StringComparison.Ordinal));
        _disk.Corrupt(file, static bytes => bytes[5000] ^= 1);
        Assert.Throws<DataDirectoryException>(() => new Life(_disk));
    }

    [Fact]
    public void A_full_verification_ignores_the_image()
    {
        using var member = new Life(_disk);
        FasterOptions options = member.Store.Backend.Options.WithFullVerification();
        using FasterBackend verified = FasterBackend.Recover(_disk.Clone(), member.Store.Recovered!, options);
        Assert.Null(verified.RecoveredRecords.SavedIndex);
    }

    [Theory]
    [InlineData("bytes")]
    [InlineData("inodes")]
    [InlineData("allocation")]
    [InlineData("reserve")]
    public void Low_disk_space_leaves_no_image_until_a_stop_with_enough_space(string shortage)
    {
        using var member = new Life(_disk);
        _disk.FilesLeft = shortage == "inodes" ? DiskSpaceGuard.ReserveFiles : long.MaxValue;
        _disk.FreeIn = path => shortage switch
        {
            "bytes" => 4 * ReserveBytes,
            "reserve" => (2 * ReserveBytes) - 1,
            "allocation" when path == Life.IndexFile => 0,
            _ => long.MaxValue,
        };
        member.Checkpoint(savesIndex: shortage != "reserve");
        Assert.False(_disk.FileExists(Life.IndexFile));
        Assert.Equal(0, member.Store.Backend.SavedIndexTail);
        Assert.False(member.Store.Checkpointer.WantsIndex(Keys, isFinal: false));

        (_disk.FilesLeft, _disk.FreeIn) = (long.MaxValue, null);
        member.Checkpoint(member.Store.Checkpointer.WantsIndex(Keys, isFinal: true));
        using var recovered = new Life(_disk.Clone());
        Assert.True(recovered.UsedSavedIndex);
    }

    [Fact]
    public void An_image_is_due_after_enough_new_records_even_across_a_restart()
    {
        using (var first = new Life(_disk))
        {
            for (int i = 0; i < 15; i++)
            {
                Assert.Equal(i >= 2, first.Store.Checkpointer.WantsIndex(0, isFinal: true));
                first.Put("later", 1);
            }
            first.Checkpoint();
        }
        using var member = new Life(_disk);
        Assert.False(member.Store.Checkpointer.WantsIndex(0, isFinal: false));
        member.Put("later", 1);
        Assert.True(member.Store.Checkpointer.WantsIndex(4 * 16, isFinal: false));
        Assert.False(member.Store.Checkpointer.WantsIndex(4 * 17, isFinal: false));
    }

    // Writes about 9 MiB, with history, tombstones, leases, long keys, a split value and a split tombstone.
    private static (SimDisk, List<string>) Write()
    {
        var disk = new SimDisk();
        var random = new Random(1);
        using var member = new Life(disk, usesSummaries: true);
        for (int lease = 1; lease <= 3; lease++)
            member.Write(new InternalRaftRequest { LeaseGrant = new LeaseGrantRequest { ID = lease, TTL = 100 } });
        Change(member, random, Keys);
        member.Put("split", 2_200_000);
        member.Compact(Keys / 2);
        member.Put("long".PadRight(1_100_000), 1);
        member.Delete("long".PadRight(1_100_000));
        Change(member, random, Keys);
        member.Checkpoint();
        member.Checkpoint(savesIndex: true);
        return (disk, StateOf(member));
    }

    private static void Change(Life member, Random random, int count) => member.Write(
        [.. Enumerable.Range(0, count).Select(_ => RequestFor(KeyOf(random.Next(Keys)), random))]);

    private static InternalRaftRequest RequestFor(ByteString key, Random random)
    {
        byte[] value = new byte[random.Next(2000)];
        random.NextBytes(value);
        return random.Next(5) == 0
            ? new() { DeleteRange = new DeleteRangeRequest { Key = key } }
            : new() { Put = new PutRequest { Key = key, Value = ByteString.CopyFrom(value), Lease = random.Next(4) } };
    }

    private static ByteString KeyOf(int number) =>
        ByteString.CopyFromUtf8($"key{number}".PadLeft(number % 20 == 0 ? 5 * number : 0, '/'));

    // Finishes a pending compaction first, so that the sizes are comparable.
    private static List<string> StateOf(Life member)
    {
        StateMachine.StateMachine machine = member.Machine;
        Assert.False(machine.Compactor.Step(int.MaxValue));
        return
        [
            $"{machine.Hash()} {machine.HashKv(0)} {machine.Backend.SizeInUseInBytes}",
            $"{machine.Store.Footprint with { IndexBytes = 0, TemporaryBytes = 0 }}",
            .. member.Dump(0), .. member.Dump(machine.Store.CompactRevision), .. member.History(),
        ];
    }

    private static IReadOnlyList<string> AssertRebuilds(SimDisk disk, List<string> state)
    {
        Assert.True(disk.FileExists(Life.IndexFile));
        using var member = new Life(disk);
        Assert.NotNull(member.Store.Recovered);
        Assert.False(member.UsedSavedIndex);
        Assert.Equal(state, StateOf(member));
        return member.Store.Problems;
    }

    private Life StartWithoutImage()
    {
        SimDisk disk = _disk.Clone();
        disk.Lose(Life.IndexFile);
        return new Life(disk);
    }

    private Random NewRandom([System.Runtime.CompilerServices.CallerMemberName] string test = "")
    {
        int seed = TestSeed.Next(test);
        output.WriteLine($"seed {seed}");
        return new Random(seed);
    }
}
