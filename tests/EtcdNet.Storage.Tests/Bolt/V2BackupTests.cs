using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.V2;
using EtcdNet.Storage.Bolt;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Records;
using EtcdNet.Testing;

namespace EtcdNet.Storage.Tests.Bolt;

/// <summary>Tests how the v2 store is kept in saved snapshots and in snapshots for etcd.</summary>
public sealed class V2BackupTests
{
    private const string Bucket = "etcdnet_v2";
    private readonly StateMachine.StateMachine _machine = new(new MemoryBackend(), minLeaseTtl: 1);

    [Theory]
    [InlineData(1)]
    [InlineData(1_200_000)]
    public void Only_a_backup_reader_gets_the_store_back(int valueLength)
    {
        Apply("PUT", "/1/key", new string('v', valueLength));
        using PinnedState state = _machine.Pin();
        using IDiskFile file = Store(EtcdDatabase.BackupOf(state));
        var reader = new EtcdDatabaseReader(new BoltDatabase(file));
        V2Image image = reader.ReadBackupState().Small.V2;
        Assert.True(image.HasData);
        Assert.Equal(state.V2!.Store, image.Store);
        Assert.Null(reader.ReadState().Small.V2);
        using IDiskFile forEtcd = Store(EtcdDatabase.Of(state));
        Assert.DoesNotContain(Bucket, new BoltDatabase(forEtcd).Buckets);
    }

    [Fact]
    public void An_empty_store_keeps_its_index_without_a_bucket()
    {
        Apply("PUT", "/1/key");
        Apply("DELETE", "/1/key");
        using PinnedState state = _machine.Pin();
        using IDiskFile file = Store(EtcdDatabase.BackupOf(state));
        var database = new BoltDatabase(file);
        Assert.DoesNotContain(Bucket, database.Buckets);
        V2Image image = new EtcdDatabaseReader(database).ReadBackupState().Small.V2;
        Assert.Equal(_machine.V2.Store.Index, V2Store.Load(image.Store.Memory).Index);
        Assert.Equal((true, false), (image.Used, image.HasData));
    }

    [Theory]
    [InlineData("false", false)]
    [InlineData("true", true)]
    public void Empty_directories_and_disabled_auth_are_kept_but_do_not_count_as_data(string enabled, bool counts)
    {
        Apply("PUT", "/2/enabled", enabled);
        foreach (string path in new[] { "/1/a/b/key", "/2/users/ann", "/2/roles/guest" })
        {
            Apply("PUT", path, "false");
            Assert.True(_machine.V2.Store.HasUserData);
            Apply("DELETE", path);
        }
        using PinnedState state = _machine.Pin();
        using IDiskFile file = Store(EtcdDatabase.BackupOf(state));
        Assert.Equal(counts, state.V2!.HasData);
        Assert.Equal(state.V2, new EtcdDatabaseReader(new BoltDatabase(file)).ReadBackupState().Small.V2);
    }

    [Fact]
    public void A_bucket_that_etcd_carried_to_a_later_index_is_ignored()
    {
        Apply("PUT", "/1/key");
        using PinnedState state = _machine.Pin();
        using IDiskFile file = Store(EtcdDatabase.BackupOf(state));
        var database = new BoltDatabase(file);
        EtcdState read = new EtcdDatabaseReader(database).ReadState();
        Assert.NotNull(V2Backup.Read(database, read));
        Assert.Null(V2Backup.Read(database, read with { Index = read.Index + 1 }));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(600)]
    public void The_store_for_etcd_has_the_keys_the_index_and_the_membership(int depth)
    {
        string key = string.Concat(Enumerable.Repeat("/d", depth));
        Apply("PUT", "/1" + key);
        Apply("PUT", "/1" + key);
        using PinnedState state = _machine.Pin();
        byte[] json = EtcdV2Store.Of(state, "3.5.0");
        V2Store store = V2Store.Load(json);
        Assert.Equal(key, Assert.Single(store.UserKeys(DateTimeOffset.UnixEpoch)));
        Assert.Equal(_machine.V2.Store.Index, store.Index);
        Assert.Equal("3.5.0", EtcdV2Store.Read(json)!.ClusterVersion);
    }

    private void Apply(string method, string path, string value = "")
    {
        var request = new InternalRaftRequest { V2 = new Request { Method = method, Path = path, Val = value } };
        _machine.Apply(_machine.ConsistentIndex + 1, term: 2, request, isAwaited: false);
    }

    private static IDiskFile Store(BoltFile database)
    {
        using BoltFile owned = database;
        var disk = new SimDisk();
        disk.CreateDirectory("/backup");
        disk.Put("/backup/db", RandomBolt.Write(owned));
        return disk.Open("/backup/db", DiskOpenMode.Read);
    }
}
