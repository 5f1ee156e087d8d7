using EtcdNet.Core.Options;
using EtcdNet.Operations.Migration;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Raftpb;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.Storage.Bolt;
using EtcdNet.Storage.Faster;
using EtcdNet.Storage.Records;
using EtcdNet.Testing;
using EtcdNet.Testing.Etcd;
using Google.Protobuf;
using Member = EtcdNet.StateMachine.Cluster.Member;

namespace EtcdNet.Core.Tests.Migration;

/// <summary>
/// An etcd data directory on a simulated disk: the database, the WAL and a snapshot file with the members.
/// </summary>
internal sealed class EtcdOnDisk
{
    public const string Root = "/data";
    private const string Snap = "/data/member/snap";

    public EtcdOnDisk(ulong memberId)
    {
        Log = new EtcdLogScript(memberId, 9);
        foreach (string directory in new[] { Root, "/data/member", Snap, "/data/member/wal" })
            Disk.CreateDirectory(directory);
    }

    public static MemberOptions Options { get; } = new()
    {
        Name = "m", DataDirectory = Root, ClientUrls = [], PeerUrls = ["http://7:2380"],
        LogSegmentBytes = 1 << 20,
        Store = new FasterOptions { PageBits = 21, MemoryBits = 23, SegmentBits = 21 },
    };

    public SimDisk Disk { get; } = new();

    public EtcdLogScript Log { get; }

    /// <summary>Creates an etcd directory with five applied entries and a snapshot file at the last of them.</summary>
    public static EtcdOnDisk WithFiveEntries(params ulong[] voters)
    {
        var etcd = new EtcdOnDisk(voters[0]);
        StateMachine.StateMachine state = NewState(term: 2, keys: 5 - voters.Length, voters);
        etcd.StoreDatabase(state);
        for (ulong index = 1; index <= 5; index++)
            etcd.Log.Entry(index, 2);
        etcd.Log.State(2, voters[0], 5);
        etcd.StoreSnapshot(state);
        return etcd;
    }

    /// <summary>Creates a state from one entry per voter, followed by one entry per key.</summary>
    public static StateMachine.StateMachine NewState(ulong term, int keys, params ulong[] voters)
    {
        var machine = new StateMachine.StateMachine(new MemoryBackend(), minLeaseTtl: 1);
        ulong index = 0;
        foreach (ulong id in voters)
        {
            var configuration = new ConfState { Voters = { voters[..(int)(index + 1)] }, AutoLeave = false };
            Assert.Null(machine.ApplyConfChange(++index, term, Addition(id), configuration.ToByteArray()).Error);
        }
        for (int i = 1; i <= keys; i++)
            Assert.Null(machine.Apply(++index, term, Put($"k{i}")).Error);
        return machine;
    }

    public static ConfChange Addition(ulong id) => new()
    {
        Type = ConfChangeType.ConfChangeAddNode,
        NodeId = id,
        Context = ByteString.CopyFrom(MemberJson.WriteContext(new Member { Id = id, PeerUrls = [$"http://{id}:2380"] })),
    };

    public static InternalRaftRequest Put(string key) => new() { Put = new PutRequest { Key = ByteString.CopyFromUtf8(key) } };

    /// <summary>Returns a state as etcd's database.</summary>
    public static byte[] DatabaseOf(StateMachine.StateMachine machine)
    {
        using PinnedState state = machine.Pin();
        using BoltFile file = EtcdDatabase.Of(state);
        return BytesOf(file);
    }

    public static byte[] BytesOf(BoltFile file)
    {
        while (file.MeasureNext(1 << 20))
        {
        }
        var bytes = new MemoryStream();
        while (file.WriteNext(1 << 20) is { IsEmpty: false } piece)
            bytes.Write(piece.Span);
        return bytes.ToArray();
    }

    public void StoreDatabase(StateMachine.StateMachine machine) => StoreDatabase(DatabaseOf(machine));

    public void StoreDatabase(byte[] database) => Disk.Put($"{Snap}/db", database);

    /// <summary>Writes the WAL and imports the directory.</summary>
    public void Import(MemberOptions? options = null)
    {
        Log.Store(Disk, "/data/member/wal");
        EtcdImporter.RunIfDue(
            options ?? Options, () => Disk, TimeProvider.System, Serilog.Core.Logger.None, CancellationToken.None);
    }

    /// <summary>Writes a snapshot file with the members of a state, and records the snapshot in the WAL.</summary>
    /// <param name="machine">The state.</param>
    /// <param name="term">The snapshot's term, if it differs from the state's applied term.</param>
    public void StoreSnapshot(StateMachine.StateMachine machine, ulong? term = null)
    {
        using PinnedState state = machine.Pin();
        ulong termThere = term ?? state.AppliedTerm;
        var snapshot = new Snapshot
        {
            Data = UnsafeByteOperations.UnsafeWrap(EtcdV2Store.Of(state)),
            Metadata = new SnapshotMetadata { Index = state.AppliedIndex, Term = termThere, ConfState = ConfState.Parser.ParseFrom(state.ConfState.Span) },
        };
        ByteString data = snapshot.ToByteString();
        Disk.Put($"{Snap}/{termThere:x16}-{state.AppliedIndex:x16}.snap", new Protocol.Snappb.Snapshot { Crc = Crc32C.Compute(data.Span), Data = data }.ToByteArray());
        Log.Snapshot(state.AppliedIndex, termThere);
    }
}
