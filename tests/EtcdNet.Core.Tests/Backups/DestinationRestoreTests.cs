using EtcdNet.Core.Consensus;
using EtcdNet.Operations.Backups;
using EtcdNet.Operations.Migration;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Processes;
using Serilog.Core;

namespace EtcdNet.Core.Tests.Backups;

/// <summary>Tests restores from a destination with real backups and log files.</summary>
public sealed class DestinationRestoreTests
{
    [Fact]
    public async Task Only_the_needed_files_are_read_and_a_damaged_backup_is_replaced_by_an_older_one()
    {
        await using BackupWorld world = await CreateAsync();
        world.Target.Reads.Clear();
        RestoredState latest = Restore(world, new RestoreTarget());
        Assert.Equal((world.Revision, false), (latest.Member.Revision, latest.HasSkippedFiles));
        Assert.Equal([$"{world.Target.Backups[1]}"], world.Target.Reads.Where(static name => !name.EndsWith(".log")));
        Assert.DoesNotContain($"{world.Target.ArchiveFiles[0]}", world.Target.Reads);

        world.Target.Damage(world.Target.Backups[1]);
        RestoredState fallback = Restore(world, new RestoreTarget());
        Assert.Equal((latest.Index, world.Target.Backups[0]), (fallback.Index, fallback.Source.Backup));
    }

    [Fact]
    public async Task A_readable_backup_with_a_wrong_checksum_is_replaced_by_an_older_one()
    {
        await using BackupWorld world = await CreateAsync();
        world.Target.Files[$"{world.Target.Backups[1]}"][^1]++;
        RestoredState fallback = Restore(world, new RestoreTarget());
        Assert.Equal((world.Revision, world.Target.Backups[0]), (fallback.Member.Revision, fallback.Source.Backup));
    }

    [Fact]
    public async Task The_index_selects_among_states_with_the_same_revision()
    {
        await using BackupWorld world = await CreateAsync();
        RestoredState latest = Restore(world, new RestoreTarget());
        Assert.Equal(latest.Index - 1, Restore(world, new RestoreTarget { Revision = latest.Revision }).Index);
        var exact = new RestoreTarget { Revision = latest.Revision, Index = latest.Index };
        Assert.Equal(world.Machine.ConsistentIndex, Restore(world, exact).Index);
        Assert.Throws<InvalidDataException>(() => Restore(world, exact with { Revision = latest.Revision + 1 }));
    }

    [Fact]
    public async Task A_damaged_log_file_limits_the_latest_state_and_fails_a_later_revision()
    {
        await using BackupWorld world = await CreateAsync();
        world.Target.Damage(world.Target.ArchiveFiles[^1]);
        Assert.Throws<InvalidDataException>(() => Restore(world, new RestoreTarget()));
        RestoredState latest = Restore(world, new RestoreTarget { AllowsIncomplete = true });
        Assert.Equal((world.Revision - 1, true), (latest.Revision, latest.HasSkippedFiles));
        var error = Assert.Throws<InvalidDataException>(
            () => Restore(world, new RestoreTarget { Revision = world.Revision }));
        Assert.Contains($"{world.Target.ArchiveFiles[^1]} is corrupt", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_read_failure_does_not_select_an_older_state()
    {
        await using BackupWorld world = await CreateAsync();
        world.Target.Always(Fault.ReadFails);
        Assert.Throws<IOException>(() => Restore(world, new RestoreTarget()));
    }

    [Fact]
    public async Task A_log_whose_backup_is_gone_shows_that_a_state_is_not_the_latest()
    {
        await using BackupWorld world = await CreateAsync();
        world.Put();
        world.InstallSnapshot();
        await world.RunHoursAsync(1);
        Assert.True(world.Target.Files.TryRemove($"{world.Target.Backups[^1]}", out _));
        var error = Assert.Throws<InvalidDataException>(() => Restore(world, new RestoreTarget()));
        Assert.Contains($"{world.Target.ArchiveFiles[^1]} has later writes", error.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_time_while_the_member_was_down_is_restored_only_if_it_missed_no_write(bool hasMissedWrite)
    {
        await using BackupWorld world = await CreateAsync();
        await world.MarkAsync();
        long revision = world.Revision;
        var target = new RestoreTarget { Time = world.Time.GetUtcNow().AddSeconds(2) };
        await world.PassAsync(TimeSpan.FromSeconds(3));
        await world.StartAsync();
        world.ApplyEmpty();
        world.Apply(hasMissedWrite
            ? new() { AuthRoleAdd = new() { Name = "role" } }
            : new() { Compaction = new() { Revision = 1 } });
        await world.MarkAsync();
        world.Put();
        await world.CopyAsync();

        RestoredState state = Restore(world, target with { AllowsIncomplete = true });
        Assert.Equal((revision, !hasMissedWrite), (state.Revision, state.IsComplete));
        Assert.Equal(hasMissedWrite, Record.Exception(() => Restore(world, target)) is InvalidDataException);
    }

    [Fact]
    public async Task An_idle_period_stays_restorable_with_a_bounded_number_of_files()
    {
        await using var world = new BackupWorld { WithLog = true, Retention = new BackupRetention(2, default) };
        await world.StartAsync();
        world.ApplyEmpty();
        for (int half = 0; half < 13; half++)
        {
            await world.PassAsync(BackupWorld.Hour / 2);
            await world.MarkAsync();
            await world.CopyAsync();
        }
        Assert.Equal(2, world.Target.ArchiveFiles.Length);
        Assert.Equal(world.Wal.LastIndex, world.Target.ArchiveFiles[^1].Last);
        Assert.True(Restore(world, new RestoreTarget { Time = world.Time.GetUtcNow().AddHours(-1) }).IsComplete);
        await world.Archive.CopyAsync(isFinal: true, CancellationToken.None);
        Assert.True(Restore(world, new RestoreTarget { Time = world.Time.GetUtcNow() }).IsComplete);

        await world.StartAsync();
        world.Put();
        await world.CopyAsync();
        Assert.Equal(0, world.Gaps);
        world.AssertRestorableFrom(world.Target.Backups[0]);
    }

    [Theory]
    [InlineData("a", true)]
    [InlineData("a,changed", false)]
    [InlineData("a,early", false)]
    [InlineData("a,absent", false)]
    public void Without_marks_every_member_must_have_saved_the_same_revision_later(string members, bool isCovered)
    {
        DateTimeOffset time = DateTimeOffset.UnixEpoch.AddHours(1);
        string Backup(string member, int minutes, long revision) =>
            $"{new BackupName(member, time.AddMinutes(minutes), 0xc7, 1, revision)}";
        var histories = BackupHistory.In([Backup("early", -5, 7), Backup("a", 5, 7), Backup("changed", 5, 8)]);
        Assert.Equal(isCovered, new TimeCoverage(Assert.Single(histories), time).Covers(20, 7, members.Split(',')));
    }

    [Fact]
    public async Task A_slow_clock_does_not_restore_a_later_write()
    {
        await using BackupWorld right = Member("right"), slow = Member("slow");
        var target = new RestoreTarget { Time = right.Time.GetUtcNow().AddSeconds(15) };
        foreach (BackupWorld world in new[] { right, slow })
        {
            await world.StartAsync();
            await world.PassAsync(TimeSpan.FromSeconds(world == slow ? 10 : 20));
            await world.MarkAsync();
            world.Put();
            await world.MarkAsync();
            await world.PassAsync(TimeSpan.FromSeconds(10));
            await world.MarkAsync();
            await world.CopyAsync();
        }
        CopyFiles(slow, right);
        var error = Assert.Throws<InvalidDataException>(() => Restore(right, target));
        Assert.Contains("clocks disagree", error.Message, StringComparison.Ordinal);
        Assert.Equal(2, Restore(right, target with { Member = "right" }).Revision);
    }

    [Fact]
    public async Task A_clock_jump_does_not_extend_an_idle_mark()
    {
        var time = new JumpingTime();
        var clock = new LogClock(new ConsensusState(1, 1), time);
        for (int i = 0; i < 2; i++, time.Hours++)
        {
            await clock.MarkAsync(new FakeConsensus(), CancellationToken.None);
            Assert.Equal(DateTimeOffset.UnixEpoch, Assert.Single(clock.Take()).CompleteAt);
        }
    }

    [Fact]
    public async Task A_time_after_the_last_file_needs_the_flag()
    {
        await using BackupWorld world = await CreateAsync();
        var target = new RestoreTarget { Time = world.Time.GetUtcNow().AddHours(1) };
        Assert.Throws<InvalidDataException>(() => Restore(world, target));
        RestoredState state = Restore(world, target with { AllowsIncomplete = true });
        Assert.Equal((world.Revision, false), (state.Revision, state.IsComplete));
    }

    [Fact]
    public async Task A_newer_backup_of_a_cut_off_member_does_not_hide_the_complete_one()
    {
        await using BackupWorld complete = Member("a"), cutOff = Member("b");
        await Task.WhenAll(complete.StartAsync(), cutOff.StartAsync());
        complete.Apply(new() { AuthRoleAdd = new() { Name = "role" } });
        await complete.CopyAsync();
        await complete.PassAsync(BackupWorld.Hour);
        await cutOff.PassAsync(2 * BackupWorld.Hour, steps: 2);
        CopyFiles(cutOff, complete);
        Assert.Equal(complete.Wal.LastIndex, Restore(complete, new RestoreTarget()).Index);
    }

    [Fact]
    public async Task A_log_that_began_later_does_not_disable_the_proof_by_backups()
    {
        await using BackupWorld before = new(), after = Member("m");
        DateTimeOffset time = before.Time.GetUtcNow().AddMinutes(30);
        await before.StartAsync();
        await before.PassAsync(BackupWorld.Hour);
        CopyFiles(before, after);
        after.Time.Advance(3 * BackupWorld.Hour);
        after.Put();
        await after.StartAsync();
        after.Put();
        await after.MarkAsync();
        await after.CopyAsync();
        var coverage = new TimeCoverage(Assert.Single(BackupHistory.In([.. after.Target.Files.Keys])), time);
        await coverage.ReadAsync(after.Target, CancellationToken.None);
        Assert.NotEmpty(after.Target.ArchiveFiles);
        Assert.True(coverage.Covers(1, 2, ["m"]));
    }

    private static BackupWorld Member(string name) => new() { WithLog = true, Writer = new BackupOwner(name, 0xc7) };

    private static void CopyFiles(BackupWorld from, BackupWorld to)
    {
        foreach ((string name, byte[] bytes) in from.Target.Files)
            to.Target.Files[name] = bytes;
    }

    private static RestoredState Restore(BackupWorld world, RestoreTarget target)
    {
        using var directory = new TempDirectory();
        var plan = new RestorePlan
        {
            File = world.Target.Location,
            DataDirectory = directory.At("restored"),
            Name = "m",
            Cluster = new Dictionary<string, IReadOnlyList<string>> { ["m"] = ["http://127.0.0.1:2380"] },
            ClusterToken = "t",
        };
        IReadOnlyList<BackupHistory> histories = BackupHistory.In([.. world.Target.Files.Keys]);
        return Task.Run(() => DestinationRestore.Run(plan, world.Target, histories, target, Logger.None))
            .GetAwaiter().GetResult();
    }

    /// <summary>Creates two compressed backups, and then a log file with a put and a lease grant.</summary>
    private static async Task<BackupWorld> CreateAsync()
    {
        var world = new BackupWorld { WithLog = true, Compress = true };
        await world.StartAsync();
        await world.RunHoursAsync(1);
        await world.CopyAsync();
        world.Put();
        world.Apply(new InternalRaftRequest { LeaseGrant = new LeaseGrantRequest { ID = 7, TTL = 30 } });
        await world.CopyAsync();
        return world;
    }

    private sealed class JumpingTime : TimeProvider
    {
        public int Hours { get; set; }

        public override DateTimeOffset GetUtcNow() => DateTimeOffset.UnixEpoch.AddHours(Hours);

        public override long GetTimestamp() => 0;
    }
}
