using EtcdNet.Operations.Backups;

namespace EtcdNet.Core.Tests.Backups;

/// <summary>Tests what a member deletes after a restore, a change of members or a jump of its clock.</summary>
public sealed class HistoryRetentionTests
{
    private static readonly TimeSpan s_day = TimeSpan.FromDays(1);

    [Theory]
    [InlineData(0ul, false)]
    [InlineData(7ul, true)]
    public async Task A_new_history_gets_a_backup_at_once_and_leaves_the_old_one_alone(ulong old, bool withLog)
    {
        await using var world = new BackupWorld { Retention = new(2, default), WithLog = withLog, History = old };
        await world.StartAsync();
        await world.RunHoursAsync(1);
        string[] before = [.. world.Target.Files.Keys];
        world.History = 9;
        await world.StartAsync();
        Assert.Single(Backups(world, "m.h0000000000000009"));
        await world.RunHoursAsync(4);
        Assert.Equal(2, Backups(world, "m.h0000000000000009").Length);
        Assert.Empty(before.Except(world.Target.Files.Keys));
        Assert.Equal(0, world.Gaps);
    }

    [Fact]
    public async Task An_old_history_keeps_its_last_backup_and_its_log_after_the_grace_period()
    {
        await using var world = new BackupWorld { Retention = new(3, default), WithLog = true };
        await world.StartAsync();
        for (int i = 0; i < 3; i++)
        {
            await world.RunHoursAsync(1);
            await world.CopyAsync();
        }
        BackupName[] old = world.Target.Backups;
        // The period begins with the new history, however old its source is.
        await world.StopAsync();
        world.Time.Advance(30 * s_day);
        world.History = 9;
        await world.StartAsync();
        await world.PassAsync(7 * s_day, steps: 7 * 24);
        Assert.Equal(old, world.Target.Backups);
        await world.PassAsync(4 * BackupWorld.Hour, steps: 4);
        Assert.Equal([old[^1]], world.Target.Backups);
        Assert.Equal([old[^1].Sequence], world.Target.ArchiveFiles.Select(static file => file.After));
        world.AssertRestorableFrom(old[^1]);
    }

    [Theory]
    [InlineData("gone", 9ul, 9ul, "m", "")]
    [InlineData("gone", 0ul, 0ul, "m other", "")]
    [InlineData("gone", 0ul, 0ul, "m", "3")] // It may be an unrelated cluster with the default ID.
    [InlineData("other", 9ul, 9ul, "m other", "1 2 3")]
    [InlineData("other", 7ul, 9ul, "m other", "3")]
    public void Backups_of_an_idle_writer_expire_unless_it_is_still_a_member(
        string member, ulong history, ulong current, string members, string kept)
    {
        BackupName[] backups = [.. Enumerable.Range(1, 3).Select(day => Name(member, history, day, revision: day))];
        BackupName newest = Name("m", current, day: 40, revision: 50);
        Assert.Equal(kept, Kept(backups, newest, Name("m", current, day: 11, revision: 9), members.Split(' ')));
        // The clock has jumped, but the member's own backups from before the jump have not expired yet.
        Assert.Equal("1 2 3", Kept(backups, newest, Name("m", current, day: 10, revision: 9), members.Split(' ')));
    }

    [Fact]
    public void Another_cluster_and_a_revision_that_no_other_backup_has_are_kept()
    {
        (BackupName newest, BackupName expired) = (Name("m", 9, day: 40, revision: 50), Name("m", 9, 30, 40));
        BackupName[] backups = [Name("gone", 9, day: 1, revision: 5), Name("gone", 9, day: 2, revision: 60)];
        Assert.Equal("2", Kept(backups, newest, expired, ["m"]));
        Assert.Equal("1 2", Kept([.. backups.Select(backup => backup with { Cluster = 1 })], newest, expired, ["m"]));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_clock_that_jumps_ahead_expires_backups_only_as_new_ones_replace_them(bool isFull)
    {
        await using var world = new BackupWorld { Retention = new(0, 5.5 * BackupWorld.Hour) };
        await world.StartAsync();
        await world.RunHoursAsync(4);
        BackupName[] before = world.Target.Backups;
        if (isFull)
            world.Target.Capacity = world.Target.UsedBytes;
        await world.PassAsync(30 * s_day);
        Assert.Equal(before[1..], world.Target.Backups[..^1]);
        await world.RunHoursAsync(4);
        Assert.Empty(before.Intersect(world.Target.Backups));
    }

    [Fact]
    public async Task A_full_destination_gives_up_one_old_backup_for_each_new_one()
    {
        await using var world = new BackupWorld { Retention = new(0, 10 * s_day) };
        await world.StartAsync();
        await world.RunHoursAsync(2);
        BackupName[] before = world.Target.Backups;
        world.Target.Capacity = world.Target.UsedBytes;
        await world.PassAsync(30 * s_day);
        Assert.Equal(before[1..], world.Target.Backups[..^1]);
    }

    [Fact]
    public async Task Retries_at_a_destination_that_stays_full_give_up_one_backup_in_an_interval()
    {
        await using var world = new BackupWorld { Retention = new(0, 10 * s_day) };
        await world.StartAsync();
        await world.RunHoursAsync(4);
        BackupName[] before = world.Target.Backups;
        world.Target.Capacity = 0;
        await world.PassAsync(30 * s_day);
        await world.PassAsync(BackupWorld.Hour / 2, steps: 10);
        Assert.Equal(before[1..], world.Target.Backups);
    }

    [Fact]
    public async Task An_old_history_whose_last_backup_is_damaged_keeps_the_others()
    {
        await using var world = new BackupWorld { Retention = new(3, default) };
        await world.StartAsync();
        await world.RunHoursAsync(2);
        BackupName[] old = world.Target.Backups;
        world.Target.Damage(old[^1]);
        world.History = 9;
        await world.StartAsync();
        await world.PassAsync(8 * s_day, steps: 8 * 24);
        Assert.Equal(old, world.Target.Backups);
    }

    private static BackupName Name(string member, ulong history, int day, long revision) =>
        new(member, DateTimeOffset.UnixEpoch.AddDays(day), 0xc7, day, revision) { History = history };

    private static string Kept(BackupName[] backups, BackupName newest, BackupName expired, string[] members)
    {
        var plan = new BackupPlan("m", s_day, default, []) { ClusterMembers = () => members };
        string[] files = [.. backups.Select(static backup => $"{backup}"), $"{newest}", "notes.txt"];
        object[] deleted = [.. RetiredBackups.Expired(files, newest, expired, plan)];
        Assert.Empty(deleted.Except(backups));
        return string.Join(' ', backups.Where(backup => !deleted.Contains(backup)).Select(backup => backup.Sequence));
    }

    private static BackupName[] Backups(BackupWorld world, string writer) =>
        [.. world.Target.Files.Keys.Select(BackupName.Parse).OfType<BackupName>().Where(name => name.Writer == writer)];
}
