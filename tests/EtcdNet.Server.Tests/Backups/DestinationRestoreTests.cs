using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Server.Backups;
using EtcdNet.Server.Migration;
using EtcdNet.Testing.Processes;
using Serilog.Core;

namespace EtcdNet.Server.Tests.Backups;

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
        RestoredState latest = Restore(world, new RestoreTarget());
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
}
