using EtcdNet.Operations.Backups;
using EtcdNet.Operations.Migration;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Storage.Disk;

namespace EtcdNet.Core.Tests.Backups;

/// <summary>Tests restoring a member from a backup and its log archive in a real directory.</summary>
public sealed class RestoreTests
{
    [Fact]
    public async Task Leases_come_back_as_long_as_they_were_granted()
    {
        await using BackupWorld world = await MakeAsync();
        using var restorer = new Restorer(world.Target.Files);
        Assert.Equal(world.Revision, restorer.Restore(world.Target.Backups[0], world.Revision).Revision);
        using StoppedMember member = StoppedMember.Open(restorer.DataDirectory, null, FileDisk.Create());
        Assert.Equal(
            [(7L, 2L), (8, 2), (9, 30)],
            member.Machine.Leases.Snapshot().Select(static lease => (lease.Id, lease.Ttl)).Order());
    }

    [Fact]
    public async Task The_log_of_another_cluster_is_refused_and_both_are_named()
    {
        await using BackupWorld world = await MakeAsync();
        using var restorer = new Restorer(world.Target.Files.ToDictionary(
            static file => ArchiveFileName.Parse(file.Key) is { } log
                ? $"{log with { Chain = log.Chain with { Cluster = 0xd8 } }}"
                : file.Key,
            static file => file.Value));
        string message = Failure(restorer, world, world.Revision);
        Assert.StartsWith(
            "no archived log continues the backup: the backup belongs to cluster c7, but m_",
            message,
            StringComparison.Ordinal);
        Assert.EndsWith(".log belongs to cluster d8", message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_damaged_log_file_is_named_and_affects_only_later_revisions()
    {
        await using BackupWorld world = await MakeAsync();
        world.Put();
        await world.CopyAsync();
        world.Target.Damage(world.Target.ArchiveFiles[^1]);
        using var restorer = new Restorer(world.Target.Files);
        Assert.EndsWith(
            $"{world.Target.ArchiveFiles[^1]}: the file is corrupt: its checksum does not match",
            Failure(restorer, world, world.Revision),
            StringComparison.Ordinal);
        restorer.AssertRestores(world.Target.Backups[0], world.Revision - 1, world.Machine);
    }

    private static string Failure(Restorer restorer, BackupWorld world, long revision) =>
        Assert.Throws<InvalidDataException>(() => restorer.Restore(world.Target.Backups[0], revision)).Message;

    /// <summary>Creates a backup that contains one lease, followed by archived entries that grant more.</summary>
    private static async Task<BackupWorld> MakeAsync()
    {
        var world = new BackupWorld { WithLog = true };
        Grant(7, 1);
        await world.StartAsync();
        Grant(8, 1);
        Grant(9, 30);
        world.Put();
        await world.CopyAsync();
        return world;

        void Grant(long id, long ttl) =>
            world.Apply(new InternalRaftRequest { LeaseGrant = new LeaseGrantRequest { ID = id, TTL = ttl } });
    }
}
