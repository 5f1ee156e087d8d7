using System.Security.Cryptography;
using EtcdNet.Operations.Backups;
using EtcdNet.Testing;

namespace EtcdNet.Core.Tests.Backups;

/// <summary>
/// Tests the schedule against a destination whose operations can fail, return wrong results or be denied.
/// </summary>
public sealed class UnreliableDestinationTests(ITestOutputHelper output)
{
    private static readonly TimeSpan s_hour = BackupWorld.Hour;

    public static TheoryData<Fault> Faults => [.. Enum.GetValues<Fault>()];

    [Theory]
    [MemberData(nameof(Faults))]
    public async Task No_permanent_fault_causes_a_tight_loop_or_loses_the_last_backup(Fault fault)
    {
        await using var world = new BackupWorld { Retention = new BackupRetention(0, s_hour / 2), WithLog = true };
        await world.StartAsync();
        world.Target.Always(fault);
        await world.PassAsync(4 * s_hour, steps: 4 * 60);
        Assert.InRange(world.Results.Count, 4, 30);
        Assert.Contains(world.Target.Backups, backup => IsIntact(world.Target, backup));
    }

    [Theory]
    [InlineData(Fault.ListIsEmpty)]
    [InlineData(Fault.ListLacksNewest)]
    public async Task A_listing_that_lacks_backups_changes_neither_interval_nor_retention(Fault fault)
    {
        await using var world = new BackupWorld { Retention = new BackupRetention(2, default) };
        world.Target.Always(fault);
        await world.StartAsync();
        await world.RunHoursAsync(4);
        Assert.Equal([4L, 5], world.Target.Backups.Select(static backup => backup.Sequence));
        Assert.Single(world.Log.Containing("listing lacks an existing backup"));
    }

    [Theory]
    [InlineData(3, 0)]
    [InlineData(0, 150)]
    public async Task A_destination_with_space_for_exactly_the_retention_keeps_working(int count, int minutes)
    {
        await using var world = new BackupWorld { Retention = new(count, TimeSpan.FromMinutes(minutes)) };
        await world.StartAsync();
        await world.RunHoursAsync(2);
        world.Target.Capacity = world.Target.UsedBytes;
        await world.RunHoursAsync(4);
        Assert.Equal((7, 7, 3), (world.Results.Count, world.Successes, world.Target.Backups.Length));
    }

    [Fact]
    public async Task A_damaged_backup_does_not_keep_a_destination_full()
    {
        await using var world = new BackupWorld { Retention = new BackupRetention(3, default) };
        await world.StartAsync();
        await world.RunHoursAsync(2);
        world.Target.Capacity = world.Target.UsedBytes;
        BackupName damaged = world.Target.Backups[^1];
        world.Target.Damage(damaged);
        await world.StartAsync();
        await world.RunHoursAsync(4);
        Assert.All(world.Results, static result => Assert.Null(result.Error));
        Assert.Equal(3, world.Target.Backups.Length);
        Assert.DoesNotContain(damaged, world.Target.Backups);
    }

    [Fact]
    public async Task A_destination_that_does_not_say_that_it_is_full_recovers_too()
    {
        await using var world = new BackupWorld { Retention = new BackupRetention(0, 2.5 * s_hour) };
        world.Target.Has = fault => fault == Fault.WriteFails && world.Target.Files.Count == 3;
        await world.StartAsync();
        await world.RunHoursAsync(3);
        await world.PassAsync(TimeSpan.FromSeconds(10));
        Assert.Equal(4, world.Successes);
    }

    [Theory]
    [InlineData(1, 1)]
    [InlineData(3, 2)]
    public async Task A_destination_that_stays_full_loses_at_most_one_backup_and_never_the_newest(int count, int left)
    {
        await using var world = new BackupWorld { Retention = new BackupRetention(count, default) };
        await world.StartAsync();
        await world.RunHoursAsync(2);
        BackupName[] before = world.Target.Backups;
        world.Target.Capacity = 0;
        await world.RunHoursAsync(5);
        Assert.Equal(before[^left..], world.Target.Backups);
    }

    [Fact]
    public async Task Pruning_for_space_first_checks_that_the_newest_backup_is_still_intact()
    {
        await using var world = new BackupWorld { Retention = new BackupRetention(2, default) };
        await world.StartAsync();
        await world.RunHoursAsync(1);
        world.Target.Damage(world.Target.Backups[1]);
        world.Target.Capacity = 0;
        await world.RunHoursAsync(2);
        Assert.Equal(2, world.Target.Backups.Length);
    }

    [Fact]
    public async Task An_unverified_backup_does_not_count_after_a_restart()
    {
        await using var world = new BackupWorld { Retention = new BackupRetention(3, default) };
        await world.StartAsync();
        world.Target.Always(Fault.CommitCorrupts, Fault.DeleteFails);
        await world.RunHoursAsync(1);
        world.Target.Always();
        await world.StartAsync();
        Assert.Equal(2, world.Successes); // a backup is taken immediately, although the damaged file is recent
        await world.StartAsync();
        await world.RunHoursAsync(1);
        Assert.Equal(3, world.Target.Backups.Count(backup => IsIntact(world.Target, backup)));
        await world.RunHoursAsync(1);
        Assert.Equal([true, true, true], world.Target.Backups.Select(backup => IsIntact(world.Target, backup)));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_deleted_backup_that_is_listed_and_read_as_another_file_does_not_count(bool restarts)
    {
        await using var world = new BackupWorld { Retention = new BackupRetention(1, default), WithLog = true };
        await world.StartAsync();
        BackupName first = Assert.Single(world.Target.Backups);
        world.Target.Always(Fault.ReadReturnsOtherFile);
        await world.RunHoursAsync(1);
        world.Target.Always(Fault.ReadReturnsOtherFile, Fault.ListHasDeletedFiles, Fault.CreateFails);
        if (restarts)
            await world.StartAsync();
        await world.RunHoursAsync(2);
        Assert.Equal([first], world.Target.Backups);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_backup_that_was_unlisted_at_startup_does_not_replace_the_base_of_the_log(bool restarts)
    {
        await using var world = new BackupWorld { Retention = new BackupRetention(2, default), WithLog = true };
        await world.StartAsync();
        // A failed attempt skips sequence numbers, so the unlisted backup's number is not reused after the restart.
        world.Target.Always(Fault.CreateFails);
        await world.RunHoursAsync(1);
        world.Target.Always();
        await world.PassAsync(TimeSpan.FromSeconds(10));
        BackupName[] backups = world.Target.Backups;
        Assert.True(world.Target.Files.TryRemove($"{backups[1]}", out byte[]? unlisted));
        world.Target.Always(Fault.CreateFails);
        await world.StartAsync();
        world.Target.Always();
        await world.PassAsync(TimeSpan.FromSeconds(5));
        world.Put();
        await world.CopyAsync();
        (world.Target.Files[$"{backups[1]}"], world.Target.Capacity) = (unlisted, 0);
        if (restarts)
            await world.StartAsync();
        await world.PassAsync(2 * s_hour, steps: 2);
        Assert.Equal(backups, world.Target.Backups);
        world.AssertRestorableFrom(backups[0]);
    }

    [Fact]
    public async Task A_restart_reads_only_the_newest_backup()
    {
        await using var world = new BackupWorld { Retention = new BackupRetention(5, default) };
        await world.StartAsync();
        await world.RunHoursAsync(5);
        world.Target.Reads.Clear();
        await world.StartAsync();
        await world.RunHoursAsync(1);
        Assert.Equal(world.Target.Backups[^2..].Select(static backup => $"{backup}"), world.Target.Reads);
    }

    [Fact]
    public async Task Failed_backups_that_cannot_be_deleted_slow_retries_down_to_the_interval()
    {
        await using var world = new BackupWorld();
        world.Target.Always(Fault.ReadFails, Fault.DeleteFails);
        await world.StartAsync();
        await world.PassAsync(10 * s_hour, steps: 600);
        Assert.InRange(world.Target.Files.Count, 10, 20);
        world.Target.Always();
        await world.PassAsync(s_hour);
        Assert.Single(world.Target.Files);
    }

    /// <summary>Set ETCDNET_BACKUP_ROUNDS for more rounds.</summary>
    [Fact]
    public async Task Random_faults_and_restarts_lose_nothing_that_was_reported_as_saved()
    {
        int seed = TestSeed.Next();
        for (int round = 0; round < Soak.Size("ETCDNET_BACKUP_ROUNDS", 20, soak: 100); round++)
        {
            output.WriteLine($"seed {seed + round}");
            var random = new Random(seed + round);
            BackupRetention retention = random.Next(2) == 0
                ? new(random.Next(1, 4), default)
                : new(0, random.Next(1, 6) * s_hour / 2);
            await using var world = new BackupWorld { Retention = retention, WithLog = true };
            await world.StartAsync();
            for (int phase = 0; phase < 12; phase++)
                await RunPhaseAsync(world, random);

            (world.Target.Capacity, world.Target.Has) = (long.MaxValue, static _ => false);
            await world.RunHoursAsync(6);
            world.Put();
            await world.CopyAsync();
            world.AssertRestorableFrom(world.Target.Backups[^1]);
            Assert.InRange(world.Target.Backups.Length, 1, 3);
        }
    }

    private static async Task RunPhaseAsync(BackupWorld world, Random random)
    {
        FaultyTarget target = world.Target;
        Fault[] faults = random.GetItems(Enum.GetValues<Fault>(), random.Next(4));
        int percent = random.Next(2) == 0 ? 100 : 30;
        target.Has = fault => faults.Contains(fault) && random.Next(100) < percent;
        target.Capacity = random.Next(4) == 0 ? target.UsedBytes + random.Next(2000) : long.MaxValue;
        world.Put();
        if (random.Next(2) == 0)
        {
            await world.StopAsync();
            world.Time.Advance(TimeSpan.FromMinutes(random.Next(1, 90)));
            await world.StartAsync();
        }
        int commits = target.BackupCommits;
        for (int step = 0; step < 12; step++)
        {
            world.Put();
            if (world.Archive.IsResumed)
                await world.CopyAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await world.PassAsync(TimeSpan.FromMinutes(random.Next(1, 20)));
            long saved = world.Results.Max(static result => result.Revision);
            BackupName[] intact = [.. target.Backups.Where(backup => IsIntact(target, backup))];
            string state = $"with {string.Join(", ", faults)} in\n{string.Join('\n', target.Files.Keys.Order())}";
            Assert.True(intact.Any(backup => backup.Revision >= saved), $"backup {saved} is lost {state}");
            Assert.True(
                intact.Any(backup => Reaches(target, backup, world.CopiedRevision)),
                $"revision {world.CopiedRevision} is lost {state}");
        }
        Assert.InRange(target.BackupCommits - commits, 0, 14);
    }

    /// <summary>Each entry in these tests is a put, so entry N creates revision N + 1.</summary>
    private static bool Reaches(FaultyTarget target, BackupName backup, long revision)
    {
        ulong first = (ulong)backup.Revision - 1, last = first;
        IReadOnlyList<ArchiveFileName> files = ArchiveFileName.Behind(backup, target.Files.Keys);
        foreach (ArchiveFileName file in files.Where(file => IsIntact(target, file)).OrderBy(static file => file.First))
            last = file.First <= last + 1 ? Math.Max(last, file.Last) : last;
        return backup.Revision >= revision
            || ((long)last + 1 >= revision && files.All(file => file.IsOf(backup, first)));
    }

    private static bool IsIntact(FaultyTarget target, object name) =>
        target.Files[$"{name}"] is var bytes && SHA256.HashData(bytes[..^32]).AsSpan().SequenceEqual(bytes.AsSpan(^32));
}
