using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine;
using EtcdNet.Storage.Faster;
using EtcdNet.Testing;
using Google.Protobuf;

namespace EtcdNet.Storage.Tests.Durability;

/// <summary>Tests startup from page summaries, and what happens if they or the skipped pages are corrupt.</summary>
public sealed class SummaryRecoveryTests(ITestOutputHelper output)
{
    private const int Keys = 900;
    private const int PageBytes = 1 << 21;
    private const long ReserveBytes = 20 << 20;
    private const string Store = "/data/member/store/0000000000000001/";
    private const string FirstFile = Store + "log.00000000";
    private static readonly Lazy<(SimDisk Disk, List<string> Lines)> s_written = new(Write);
    private readonly SimDisk _disk = s_written.Value.Disk.Clone();

    private List<string> Summaries =>
        [.. _disk.Files().Where(static path => path.Contains("/summary.", StringComparison.Ordinal))];

    [Fact]
    public async Task Startup_skips_summarized_pages_and_recovers_the_same_state()
    {
        using var full = new Life(_disk.Clone(), segmentBits: 22);
        int reads = 0;
        _disk.BeforeRead = (path, _) => reads += path == FirstFile ? 1 : 0;
        using Life fast = Start();
        Assert.Equal(0, reads);
        (FasterBackend expected, FasterBackend found) = (full.Store.Backend, fast.Store.Backend);
        Assert.Equal(0, expected.SkippedBytes);
        Assert.Equal(expected.TailAddress / PageBytes * PageBytes, found.SkippedBytes);
        Assert.Equal(Describe(expected), Describe(found));
        Assert.Equal(
            (expected.StoredRecords, expected.ReclaimableBytes), (found.StoredRecords, found.ReclaimableBytes));
        Assert.Equal(s_written.Value.Lines, fast.Dump(0));

        Assert.True(found.UnverifiedBytes > 0);
        await found.ScrubAsync(CancellationToken.None);
        Assert.Equal((0, null), (found.UnverifiedBytes, found.Corruption));
    }

    [Fact]
    public async Task A_flipped_bit_in_a_skipped_page_is_never_served_and_stops_the_next_startup()
    {
        Random random = NewRandom();
        for (int round = 0; round < 8; round++)
        {
            SimDisk disk = _disk.Clone();
            // The first record's header holds a link that only the page checksum covers.
            int offset = round < 3 ? 64 + random.Next(36) : random.Next(64, 2 * PageBytes);
            disk.Corrupt(FirstFile, bytes => bytes[offset] ^= 4);
            using (var member = new Life(disk, segmentBits: 22, usesSummaries: true))
            {
                Assert.InRange(CountUnreadable(member), 0, 1);
                await member.Store.Backend.ScrubAsync(CancellationToken.None);
                Assert.Equal(FirstFile, member.Store.Backend.Corruption?.File);
                member.Put("later", PageBytes);
                member.Checkpoint();
            }

            Assert.Throws<DataDirectoryException>(() => new Life(disk, segmentBits: 22, usesSummaries: true));
        }
    }

    [Theory]
    [InlineData("read")]
    [InlineData("collect")]
    [InlineData("scan")]
    public void Corruption_that_an_operation_finds_is_found_by_the_next_startup(string operation)
    {
        // Zeros look like padding, so only the page checksum shows a scan that records are missing.
        _disk.Corrupt(FirstFile, static bytes => bytes.AsSpan(0, PageBytes).Clear());
        Life member = Start();
        Action act = operation switch
        {
            "read" => () => _ = member.Dump(0).Count(),
            "collect" => () => member.Collect(PageBytes),
            _ => () => member.Store.Backend.Scan(static (_, _, _) => { }),
        };
        Assert.True(Record.Exception(act) is BackendCorruptedException or StoreCorruptedException);
        Assert.Empty(Summaries);
        member.Dispose();
        Assert.Throws<DataDirectoryException>(Start);
    }

    [Fact]
    public void Compaction_reads_no_record()
    {
        using Life member = Start();
        _disk.BeforeRead = static (path, _) => Assert.Fail($"{path} was read");
        member.Compact(member.Machine.Store.CurrentRevision);
        Assert.Equal(2, member.Machine.Compactor.ReleasedTotal);
    }

    [Fact]
    public void Damaged_summaries_are_ignored_and_written_again()
    {
        Random random = NewRandom();
        long skipped = SkippedAtStartup();
        for (int round = 0; round < 6; round++)
        {
            string path = Summaries[random.Next(Summaries.Count)];
            if (round % 3 == 0)
                _disk.Corrupt(path, bytes => bytes[random.Next(round == 0 ? 24 : bytes.Length)] ^= 1);
            else if (round % 3 == 1)
                _disk.Put(path, _disk.Bytes(path)[..random.Next(_disk.Bytes(path).Length)]);
            else
                _disk.Lose(path);
            Assert.InRange(SkippedAtStartup(), 0, skipped);
            Assert.Equal(skipped, SkippedAtStartup());
        }
    }

    [Fact]
    public void A_summary_that_fails_during_startup_causes_a_full_verification()
    {
        (string first, int reads) = (Summaries[0], 0);
        _disk.BeforeRead = (path, offset) =>
        {
            if (path == first && offset == 0 && ++reads > 2)
                throw new IOException("Input/output error");
        };
        using var member = new Life(_disk, segmentBits: 22, usesSummaries: true);
        Assert.Contains("verifying all of it", Assert.Single(member.Store.Problems), StringComparison.Ordinal);
        Assert.Equal(0, member.Store.Backend.SkippedBytes);
        Assert.Equal(s_written.Value.Lines, member.Dump(0));
        Assert.Contains(first, Summaries);
    }

    [Fact]
    public async Task A_single_read_error_is_not_reported_as_corruption()
    {
        using Life member = Start();
        int errors = 1;
        _disk.BeforeRead = (path, _) =>
        {
            if (path == FirstFile && errors > 0)
                throw new IOException($"Input/output error {errors--}");
        };
        await member.Store.Backend.ScrubAsync(CancellationToken.None);
        Assert.Equal((0, 0L), (errors, member.Store.Backend.UnverifiedBytes));

        errors = 1;
        Assert.Equal(s_written.Value.Lines, member.Dump(0));
        Assert.Equal(0, errors);

        errors = 1;
        member.Collect(100_000);
        Assert.Equal(0, errors);
        Assert.Null(member.Store.Backend.Corruption);
        Assert.NotEmpty(Summaries);
    }

    [Fact]
    public void A_failed_allocation_starts_a_new_summary_file()
    {
        const string First = Store + "summary.0000000000000000";
        long skipped = SkippedAtStartup();
        Summaries.ForEach(_disk.Lose);
        _disk.FreeIn = static path => path == First ? 0 : long.MaxValue;
        Assert.Equal(0, SkippedAtStartup());
        Assert.Contains(Store + "summary.0000000000200000", Summaries);

        _disk.FreeIn = null;
        Assert.Equal(skipped - PageBytes, SkippedAtStartup());
        Assert.Equal(skipped, SkippedAtStartup());
    }

    [Fact]
    public void Summaries_of_other_contents_are_not_used()
    {
        var other = new SimDisk();
        using (var member = new Life(other, segmentBits: 22, usesSummaries: true))
        {
            for (int i = 0; i < 50; i++)
                member.Put($"other{i}", 100_000);
            member.Checkpoint();
        }

        string first = Summaries[0];
        _disk.Put(first, other.Bytes(first));
        using Life restarted = Start();
        Assert.Equal(s_written.Value.Lines, restarted.Dump(0));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_missing_or_truncated_store_file_stops_startup(bool isMissing)
    {
        if (isMissing)
            _disk.Lose(FirstFile);
        else
            _disk.Put(FirstFile, _disk.Bytes(FirstFile)[..^1]);
        Assert.Contains(FirstFile, Assert.Throws<DataDirectoryException>(Start).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Corruption_after_the_older_checkpoint_is_repaired_from_the_log()
    {
        long address;
        using (Life member = Start())
        {
            address = member.Store.Backend.TailAddress + PageBytes;
            for (int i = 0; i < 150; i++)
                member.Put($"new{i}", 100_000);
            member.Checkpoint();
        }

        _disk.Corrupt(Store + StoreDevice.SegmentName((int)(address >> 22)), bytes => bytes[address % (1 << 22)] ^= 4);
        using var repaired = new Life(_disk, segmentBits: 22, usesSummaries: true);
        Assert.Contains("using an older one", Assert.Single(repaired.Store.Problems), StringComparison.Ordinal);
        Assert.Equal(Keys + 150, repaired.Dump(0).Count());
    }

    [Fact]
    public void No_summary_is_written_on_a_nearly_full_disk()
    {
        Summaries.ForEach(_disk.Lose);
        _disk.Free = 3 * ReserveBytes;
        Assert.Equal(0, SkippedAtStartup());
        Assert.Empty(Summaries);
    }

    [Fact]
    public void A_checkpoint_deletes_the_summaries_before_the_disk_reserve_is_reached()
    {
        using Life member = Start();
        _disk.Free = 3 * ReserveBytes;
        member.Checkpoint();
        Assert.NotEmpty(Summaries);

        _disk.Free = (2 * ReserveBytes) - 1;
        member.Checkpoint();
        Assert.Empty(Summaries);
    }

    [Fact]
    public async Task Collection_verifies_skipped_pages_and_removes_their_summaries()
    {
        List<string> before = Summaries;
        using (Life member = Start())
        {
            while (member.Store.Backend.BeginAddress < 2 * PageBytes + 50_000)
                member.Collect(100_000);
            member.Checkpoint();
            member.Checkpoint();
            await member.Store.Backend.ScrubAsync(CancellationToken.None);
            Assert.Null(member.Store.Backend.Corruption);
        }

        Assert.Equal([before[0]], before.Except(Summaries));
        Assert.True(SkippedAtStartup() > 0);
    }

    [Fact]
    public async Task Closing_the_store_ends_the_scrub_without_a_corruption_report()
    {
        Life member = Start();
        Task scrub = member.Store.Backend.ScrubAsync(CancellationToken.None);
        member.Dispose();
        await scrub;
        Assert.Null(member.Store.Backend.Corruption);
    }

    // Writes about 18 MiB, twice FASTER's memory, with leases, tombstones, overwritten keys and a split record.
    private static (SimDisk, List<string>) Write()
    {
        var disk = new SimDisk();
        var random = new Random(1);
        var member = new Life(disk, segmentBits: 22, usesSummaries: true);
        member.Write(new InternalRaftRequest { LeaseGrant = new LeaseGrantRequest { ID = 5, TTL = 100 } });
        member.Put("deleted", 1000);
        member.Delete("deleted");
        for (int i = 0; i < Keys; i++)
        {
            byte[] value = new byte[i == Keys / 2 ? 1_500_000 : i % 50 == 1 ? 0 : random.Next(38_000)];
            random.NextBytes(value);
            var put = new PutRequest { Key = KeyOf(i), Value = ByteString.CopyFrom(value), Lease = i % 3 == 0 ? 5 : 0 };
            member.Write(new InternalRaftRequest { Put = put });
            if (i % 400 == 0)
                member.Checkpoint();
        }

        member.Checkpoint();
        member.Checkpoint();
        List<string> lines = [.. member.Dump(0)];
        member.Dispose();
        return (disk, lines);
    }

    private static ByteString KeyOf(int number) => ByteString.CopyFromUtf8($"key{number:d4}");

    private static List<string> Describe(FasterBackend backend)
    {
        var lines = new List<string>();
        backend.RecoveredRecords.Scan((revision, info, bytes) =>
            lines.Add($"{revision} {info.Tombstone} {info.Crc} {info.Address} {bytes.Length + info.OmittedBytes}"));
        return lines;
    }

    // Asserts that each key either has its value or fails as corrupt.
    private static int CountUnreadable(Life member)
    {
        int unreadable = 0;
        for (int i = 0; i < Keys; i++)
        {
            try
            {
                RangeResponse response = member.Machine.Store.Range(new RangeRequest { Key = KeyOf(i) });
                Assert.Equal(s_written.Value.Lines[i], VersionList.Line(response.Kvs[0]));
            }
            catch (BackendCorruptedException)
            {
                unreadable++;
            }
        }
        return unreadable;
    }

    private Random NewRandom([System.Runtime.CompilerServices.CallerMemberName] string test = "")
    {
        int seed = TestSeed.Next(test);
        output.WriteLine($"seed {seed}");
        return new Random(seed);
    }

    private Life Start()
    {
        var member = new Life(_disk, segmentBits: 22, usesSummaries: true);
        Assert.Empty(member.Store.Problems);
        return member;
    }

    private long SkippedAtStartup()
    {
        using Life member = Start();
        Assert.Equal(s_written.Value.Lines, member.Dump(0));
        return member.Store.Backend.SkippedBytes;
    }
}
