using EtcdNet.Core.Calls;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Storage.WriteAhead;
using EtcdNet.Testing;

namespace EtcdNet.Core.Tests.Consensus;

/// <summary>Tests when the commit index is synced.</summary>
public sealed class StoredCommitTests
{
    [Fact]
    public async Task Only_a_change_of_access_costs_a_second_sync()
    {
        await using var world = new ClusterWorld(1);
        await world.StartAllAsync();
        int syncs = 0;
        string wal = WalOf(world.DiskOf(1));
        world.DiskOf(1).BeforeChange = (operation, path) =>
            syncs += operation == "fdatasync" && path.StartsWith(wal, StringComparison.Ordinal) ? 1 : 0;
        for (int i = 0; i < 20; i++)
            await ClusterWorld.PutOnceAsync(world[1], "k", "v");
        Assert.Equal(20, syncs);
        await world[1].Services.Auth.RoleAddAsync(new AuthRoleAddRequest { Name = "r" }, new CallContext());
        Assert.Equal(22, syncs);
    }

    [Fact]
    public async Task Idle_members_store_their_commit_index()
    {
        await using var world = new ClusterWorld(3) { HasShortTimeouts = true };
        await world.StartAllAsync();
        RunningMember leader = await world.LeaderAsync();
        await ClusterWorld.PutAsync(leader, "k", "v");
        ulong applied = leader.Machine.AppliedIndex;
        await Deadline.UntilAsync(
            () => Enumerable.Range(1, 3).All(number => StoredCommit(world.DiskOf(number)) >= applied),
            "the commit index");
    }

    private static string WalOf(SimDisk disk) => new Storage.Etcd.MemberLocation("/data", null).FindWal(disk);

    private static ulong StoredCommit(SimDisk disk)
    {
        try
        {
            return Wal.Read(disk, WalOf(disk)).HardState.Commit;
        }
        catch (WalCorruptedException)
        {
            return 0; // the member has written during the read
        }
    }
}
