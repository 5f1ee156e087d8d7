using EtcdNet.Operations.Backups;
using EtcdNet.Raft;
using EtcdNet.Storage.Records;

namespace EtcdNet.Core.Tests.Backups;

/// <summary>Tests archiving the WAL: restarts, gaps, pruning and replay.</summary>
public sealed class LogArchiveTests : IAsyncLifetime
{
    private static readonly TimeSpan s_soon = TimeSpan.FromSeconds(10);
    private readonly BackupWorld _world = new() { WithLog = true, Retention = new BackupRetention(2, default) };

    private FaultyTarget Target => _world.Target;

    public async ValueTask InitializeAsync() => await _world.StartAsync();

    public ValueTask DisposeAsync() => _world.DisposeAsync();

    [Fact]
    public async Task Any_revision_can_be_reached_again()
    {
        for (int round = 0; round < 5; round++)
            await PutAndCopyAsync(count: 20);
        AssertNoGap();
        Entry[] copied = [.. Target.ArchiveFiles.SelectMany(file => LogArchiveSegment.Read(Target.Files[$"{file}"]))];
        Assert.Equal(101, copied.Length);
        Assert.False(NewReplay().TryReach(103, copied));
        Assert.Equal(
            "entry 1 of the log is missing: the next one is 6",
            Assert.Throws<InvalidDataException>(() => NewReplay().TryReach(9, copied[5..])).Message);

        static LogReplay NewReplay() => new(new StateMachine.StateMachine(new MemoryBackend(), minLeaseTtl: 1));
    }

    [Fact]
    public async Task Large_entries_make_more_than_one_file()
    {
        await PutAndCopyAsync(count: 12, bytes: 1_500_000);
        Assert.Equal([1ul, 6, 11, 13], Target.ArchiveFiles.Select(static file => file.Last));
    }

    [Fact]
    public async Task The_wal_keeps_entries_until_they_are_archived()
    {
        _world.WriteAndCheckpoint();
        Assert.Equal(1ul, _world.Wal.Reader.FirstIndex);
        await _world.CopyAsync();
        _world.WriteAndCheckpoint();
        Assert.InRange(_world.Wal.Reader.FirstIndex, 2ul, Target.ArchiveFiles[^1].Last);
        await _world.CopyAsync();
        AssertNoGap();
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task A_restart_resumes_even_if_a_backup_is_due(int copies)
    {
        for (int i = 0; i < copies; i++)
            await PutAndCopyAsync();
        _world.ApplyEmpty();
        await _world.CopyAsync();
        _world.Put();
        await _world.StopAsync();
        _world.Time.Advance(BackupWorld.Hour);
        await _world.StartAsync();
        await PutAndCopyAsync();
        Assert.Equal(2, Target.Backups.Length);
        AssertNoGap();
    }

    [Theory]
    [InlineData(Fault.ListFails)]
    [InlineData(Fault.ReadFails)]
    public async Task Checkpoints_release_nothing_before_the_archive_has_resumed(Fault fault)
    {
        Target.Always(fault);
        await _world.StartAsync();
        _world.WriteAndCheckpoint();
        await Assert.ThrowsAsync<IOException>(_world.CopyAsync);
        Target.Always();
        await _world.CopyAsync();
        AssertNoGap();
    }

    [Theory]
    [InlineData(Fault.CommitStoresNothing, false)]
    [InlineData(Fault.CommitCorrupts, false)]
    [InlineData(Fault.CommitCorrupts, true)]
    [InlineData(Fault.CommitFailsButStores, true)]
    public async Task A_log_file_counts_only_once_it_is_verified(Fault fault, bool restarts)
    {
        Target.Always(fault);
        for (int i = 0; i < 3; i++)
            await Assert.ThrowsAnyAsync<IOException>(() => PutAndCopyAsync());
        Assert.InRange(Target.ArchiveFiles.Length, 1, 2);
        Target.Always();
        if (restarts)
            await _world.StartAsync();
        await PutAndCopyAsync();
        AssertNoGap();
    }

    [Theory]
    [InlineData("snapshot")]
    [InlineData("disk space")]
    public async Task An_unavoidable_gap_is_reported_and_followed_by_a_backup(string cause)
    {
        await _world.PassAsync(s_soon);
        _world.WriteAndCheckpoint();
        if (cause == "snapshot")
            _world.InstallSnapshot();
        else
            Assert.NotNull(_world.Wal.Holds.DropOldest());
        _world.Wal.ReleaseBefore(_world.Wal.LastIndex + 1);
        await _world.CopyAsync();
        await Deadline.UntilAsync(() => _world.Successes == 2, "a backup without waiting for the interval");
        await _world.IdleAsync();

        // The new chain pins the WAL again and survives a crash.
        _world.WriteAndCheckpoint();
        await _world.StartAsync();
        await _world.CopyAsync();
        _world.AssertRestorableFrom(Target.Backups[^1]);
        Assert.Equal(1, _world.Gaps);
        Assert.Single(_world.Log.Containing("gap in the archived log"));
    }

    [Fact]
    public async Task Repeated_gaps_do_not_cause_backups_in_a_tight_loop()
    {
        for (int i = 0; i < 360; i++)
        {
            _world.Put();
            _world.InstallSnapshot();
            await _world.CopyAsync();
            await _world.PassAsync(s_soon);
        }
        await Deadline.UntilAsync(() => _world.Successes > 1, "a backup");
        Assert.InRange(_world.Successes, 2, 13);
    }

    [Fact]
    public async Task A_cluster_with_the_same_ids_does_not_continue_the_chain()
    {
        await PutAndCopyAsync();
        await _world.StopAsync();
        await using var other = new BackupWorld { WithLog = true, Target = Target, Time = _world.Time };
        other.Put();
        other.Put();
        await other.StartAsync();
        Assert.Single(other.Log.Containing("the WAL does not continue the archived log, which ends at entry 2"));
        await other.PassAsync(s_soon);
        other.Put();
        await other.CopyAsync();
        Assert.Equal(2, Target.ArchiveFiles.DistinctBy(static file => file.Chain).Count());
        _world.AssertRestorableFrom(Target.Backups[0]);
        other.AssertRestorableFrom(Target.Backups[1]);
    }

    [Fact]
    public async Task Nothing_is_reported_as_restorable_until_the_chain_has_a_verified_backup()
    {
        Target.Damage(Target.Backups[0]);
        Target.Always(Fault.CreateFails);
        await _world.StartAsync();
        Target.Always();
        await PutAndCopyAsync();
        Assert.Equal((true, 0), (_world.Archive.NeedsBackup, _world.CopiedRevision));
        await _world.PassAsync(s_soon);
        await PutAndCopyAsync();
        Assert.Equal(_world.Revision, _world.CopiedRevision);
        _world.AssertRestorableFrom(Target.Backups[^1]);
    }

    [Fact]
    public async Task Log_files_are_deleted_when_no_backup_needs_them()
    {
        for (int hour = 0; hour < 4; hour++)
        {
            await PutAndCopyAsync();
            await _world.PassAsync(BackupWorld.Hour);
        }
        Assert.Equal([4L], Target.ArchiveFiles.Select(static file => file.After));
        AssertNoGap();

        // No backup needs the last file now, but a restart does.
        await _world.PassAsync(3 * BackupWorld.Hour, steps: 3);
        _world.Put();
        await _world.StartAsync();
        await _world.CopyAsync();
        AssertNoGap();
    }

    [Fact]
    public async Task Another_cluster_keeps_its_log()
    {
        BackupName foreign = Target.Backups[0] with { Cluster = 0xd8 };
        string file = $"{new ArchiveFileName(foreign, 1, 900, foreign.Time, After: 1)}";
        Target.Files[file] = [1];
        await _world.RunHoursAsync(3);
        await _world.StartAsync();
        await _world.CopyAsync();
        Assert.Contains(file, Target.Files.Keys);
        AssertNoGap();
    }

    [Fact]
    public async Task Times_in_names_do_not_decrease_when_the_clock_was_set_back()
    {
        BackupName first = Target.Backups[0];
        BackupName ahead = first with { Sequence = 2, Time = first.Time.AddHours(50) };
        Target.Files[$"{ahead}"] = Target.Files[$"{first}"];
        Target.Always(Fault.DeleteFails);
        await _world.StartAsync();
        await PutAndCopyAsync();
        Assert.Equal(3, Target.Backups.Length);
        Assert.All(Target.Backups, _world.AssertRestorableFrom);
    }

    [Fact]
    public void Entries_of_another_term_than_the_state_are_refused()
    {
        Entry[] entries = [_world.Wal.Reader.Read(1, 2, ulong.MaxValue)[0] with { Term = 2 }];
        var error = Assert.Throws<InvalidDataException>(() => new LogReplay(_world.Machine).TryReach(9, entries));
        Assert.Contains("another cluster", error.Message, StringComparison.Ordinal);
    }

    private async Task PutAndCopyAsync(int count = 1, int bytes = 10)
    {
        for (int i = 0; i < count; i++)
            _world.Put(bytes);
        await _world.CopyAsync();
    }

    private void AssertNoGap()
    {
        Assert.Equal(0, _world.Gaps);
        _world.AssertRestorableFrom(Target.Backups[0]);
    }
}
