using EtcdNet.Protocol.Authpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Raftpb;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.Storage.Bolt;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Records;
using EtcdNet.Testing;
using Google.Protobuf;
using Member = EtcdNet.StateMachine.Cluster.Member;

namespace EtcdNet.Storage.Tests.Bolt;

/// <summary>Tests that a state survives a round trip through etcd's database format.</summary>
public sealed class EtcdDatabaseReaderTests(ITestOutputHelper output)
{
    private static readonly ulong[] s_members = [0xabc, 2];
    private readonly StateMachine.StateMachine _machine = new(new MemoryBackend(), minLeaseTtl: 2);
    private ulong _index;

    [Fact]
    public void A_state_comes_back_whole()
    {
        int seed = TestSeed.Next();
        output.WriteLine($"seed {seed}");
        var random = new Random(seed);
        AddSmallState();
        for (int i = 0; i < 5000; i++)
            ApplyRandomWrite(random);
        Apply(new InternalRaftRequest { AuthEnable = new AuthEnableRequest() });
        Apply(new InternalRaftRequest { Alarm = new AlarmRequest { Action = AlarmRequest.Types.AlarmAction.Activate, MemberID = 9, Alarm = AlarmType.Nospace } });
        StateMachine.StateMachine copy = Copy();
        while (_machine.Compactor.Step(10_000))
        {
        }
        AssertSame(_machine.Capture(), copy.Capture());
        Assert.Equal(_machine.Store.Hash(0), copy.Store.Hash(0));
    }

    [Fact]
    public void The_revision_stays_when_the_newest_changes_were_compacted_away()
    {
        Apply(new InternalRaftRequest { Put = new PutRequest { Key = ByteString.CopyFromUtf8("a") } });
        Apply(new InternalRaftRequest { DeleteRange = new DeleteRangeRequest { Key = ByteString.CopyFromUtf8("a") } });
        Apply(new InternalRaftRequest { Put = new PutRequest { Key = ByteString.CopyFromUtf8("b") } });
        Apply(new InternalRaftRequest { DeleteRange = new DeleteRangeRequest { Key = ByteString.CopyFromUtf8("b") } });
        Apply(new InternalRaftRequest { Compaction = new CompactionRequest { Revision = 5 } });
        Assert.Equal((5, 5, 0), (Copy().Store.CurrentRevision, Copy().Store.CompactRevision, Copy().Store.LiveKeys));
    }

    /// <summary>bbolt's data pages have no checksums, so much of the corruption is read as different data.</summary>
    [Fact]
    public void Damage_is_named_or_read_and_nothing_else()
    {
        int seed = TestSeed.Next();
        output.WriteLine($"seed {seed}");
        var random = new Random(seed);
        AddSmallState();
        byte[] right = Write();
        int refused = 0;
        for (int round = 0; round < 2000; round++)
        {
            byte[] wrong = [.. right];
            // Corrupt non-zero bytes after the meta pages, which have checksums.
            for (int changes = random.Next(1, 4); changes > 0;)
            {
                int at = random.Next(8192, wrong.Length);
                if (wrong[at] == 0)
                    continue;
                wrong[at] = (byte)random.Next(256);
                changes--;
            }
            try
            {
                var disk = new SimDisk();
                disk.Put("/db", wrong);
                using IDiskFile file = disk.Open("/db", DiskOpenMode.Read);
                var reader = new EtcdDatabaseReader(new BoltDatabase(file));
                reader.ReadState();
                reader.MeasureKeys();
            }
            catch (InvalidDataException)
            {
                refused++;
            }
        }
        output.WriteLine($"{refused} refused");
        Assert.InRange(refused, 500, 1990);
    }

    [Fact]
    public void Another_program_s_database_is_named()
    {
        var disk = new SimDisk();
        using IDiskFile file = disk.Open("/db", DiskOpenMode.Create);
        file.Write(0, RandomBolt.Write([new BoltBucket("jobs", []), new BoltBucket("users", [])]));
        var error = Assert.Throws<InvalidDataException>(() => new EtcdDatabaseReader(new BoltDatabase(file)).ReadState());
        Assert.Equal("it is a bbolt database, but not an etcd database: it has the buckets jobs, users", error.Message);
    }

    private StateMachine.StateMachine Copy()
    {
        var disk = new SimDisk();
        disk.Put("/db", Write());
        using IDiskFile file = disk.Open("/db", DiskOpenMode.Read);
        var reader = new EtcdDatabaseReader(new BoltDatabase(file));
        EtcdState read = reader.ReadState();
        Assert.Equal((_index, 5ul, EtcdDatabase.StorageVersion), (read.Index, read.Term, read.StorageVersion));
        var backend = new MemoryBackend();
        long newest = reader.CopyKeys(backend);
        var copy = new StateMachine.StateMachine(backend, minLeaseTtl: 2);
        copy.Import(read.ToImage(newest, read.Index, read.Term), backend);
        return copy;
    }

    private byte[] Write()
    {
        using PinnedState state = _machine.Pin();
        using BoltFile file = EtcdDatabase.Of(state);
        return RandomBolt.Write(file);
    }

    private static void AssertSame(StateImage expected, StateImage actual)
    {
        // etcd's database has no v2 store.
        var small = Protocol.Etcdnetpb.SmallState.Parser.ParseFrom(expected.SmallState.Span);
        small.V2 = new() { Unknown = true };
        Assert.Equal(small.ToByteArray(), actual.SmallState.ToArray());
        Assert.Equal(expected with { SmallState = default }, actual with { SmallState = default });
    }

    private void AddSmallState()
    {
        foreach (ulong id in s_members)
        {
            var member = new Member { Id = id, PeerUrls = [$"http://{id}:2380"], Name = $"m{id}", ClientUrls = ["http://a:2379", "http://b:2379"], IsLearner = id == 2 };
            var change = new ConfChange
            {
                Type = id == 2 ? ConfChangeType.ConfChangeAddLearnerNode : ConfChangeType.ConfChangeAddNode,
                NodeId = id,
                Context = ByteString.CopyFrom(MemberJson.WriteContext(member)),
            };
            Assert.Null(_machine.ApplyConfChange(++_index, 5, change, new ConfState { Voters = { 0xabc }, Learners = { 2 }, AutoLeave = false }.ToByteArray()).Error);
        }
        Apply(new InternalRaftRequest { ClusterVersionSet = new Protocol.Membershippb.ClusterVersionSetRequest { Ver = "3.6.0" } });
        Apply(new InternalRaftRequest { DowngradeInfoSet = new Protocol.Membershippb.DowngradeInfoSetRequest { Enabled = true, Ver = "3.5.0" } });
        Apply(new InternalRaftRequest { AuthUserAdd = new AuthUserAddRequest { Name = "root", HashedPassword = Convert.ToBase64String("hash"u8) } });
        Apply(new InternalRaftRequest { AuthUserAdd = new AuthUserAddRequest { Name = "bob", Options = new UserAddOptions { NoPassword = true } } });
        Apply(new InternalRaftRequest { AuthRoleAdd = new AuthRoleAddRequest { Name = "r" } });
        var permission = new Permission { PermType = Permission.Types.Type.Write, Key = ByteString.CopyFromUtf8("a"), RangeEnd = ByteString.CopyFromUtf8("b") };
        Apply(new InternalRaftRequest { AuthRoleGrantPermission = new AuthRoleGrantPermissionRequest { Name = "r", Perm = permission } });
        Apply(new InternalRaftRequest { AuthUserGrantRole = new AuthUserGrantRoleRequest { User = "root", Role = "root" } });
        foreach (long id in new[] { 7, 1, long.MaxValue })
            Apply(new InternalRaftRequest { LeaseGrant = new LeaseGrantRequest { ID = id, TTL = 60 } });
    }

    private void ApplyRandomWrite(Random random)
    {
        ByteString key = ByteString.CopyFromUtf8($"k{random.Next(300)}");
        int kind = random.Next(200);
        if (kind == 0 && _machine.Store.CurrentRevision > 10)
        {
            // Choose a revision after the last compaction, because an earlier one is rejected.
            long revision = random.NextInt64(_machine.Store.CompactRevision + 1, _machine.Store.CurrentRevision + 1);
            Apply(new InternalRaftRequest { Compaction = new CompactionRequest { Revision = revision } });
            _machine.Compactor.Step(random.Next(1, 100));
        }
        else if (kind < 60)
        {
            Apply(new InternalRaftRequest { DeleteRange = new DeleteRangeRequest { Key = key } });
        }
        else
        {
            byte[] value = new byte[random.Next(100)];
            random.NextBytes(value);
            Apply(new InternalRaftRequest { Put = new PutRequest { Key = key, Value = ByteString.CopyFrom(value), Lease = random.Next(3) == 0 ? 7 : 0 } });
        }
    }

    private void Apply(InternalRaftRequest request) => Assert.Null(_machine.Apply(++_index, 5, request).Error);
}
