using System.Security.Cryptography;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine;
using EtcdNet.Storage.Bolt;
using EtcdNet.Storage.Records;
using Google.Protobuf;

namespace EtcdNet.Host.Tests.Snapshots;

/// <summary>A small snapshot with keys, a lease, a user and a role.</summary>
internal static class SampleSnapshot
{
    /// <summary>The database without a checksum, as in a data directory.</summary>
    public static byte[] Database { get; } = Create();

    /// <summary>The database followed by its SHA-256, as <c>snapshot save</c> writes it.</summary>
    public static byte[] Saved { get; } = WithChecksum(Database);

    public static byte[] WithChecksum(byte[] database) => [.. database, .. SHA256.HashData(database)];

    private static byte[] Create()
    {
        var machine = new StateMachine.StateMachine(new MemoryBackend(), minLeaseTtl: 1);
        ulong index = 0;
        Apply(new() { LeaseGrant = new LeaseGrantRequest { ID = 7, TTL = 600 } });
        Apply(new() { AuthUserAdd = new AuthUserAddRequest { Name = "ann", Options = new() { NoPassword = true } } });
        Apply(new() { AuthRoleAdd = new AuthRoleAddRequest { Name = "reader" } });
        var random = new Random(1);
        for (int i = 0; i < 200; i++)
        {
            ByteString key = ByteString.CopyFromUtf8($"k{i % 50}");
            ByteString value = ByteString.CopyFrom(random.GetItems<byte>("abcdefgh"u8, i < 198 ? 8 : 70_000));
            Apply(new() { Put = new PutRequest { Key = key, Value = value, Lease = i % 3 == 0 ? 7 : 0 } });
        }
        using PinnedState state = machine.Pin();
        using BoltFile file = EtcdDatabase.Of(state);
        while (file.MeasureNext(1 << 20))
        {
        }
        var bytes = new List<byte>();
        for (ReadOnlyMemory<byte> chunk; !(chunk = file.WriteNext(1 << 20)).IsEmpty;)
            bytes.AddRange(chunk.Span);
        return [.. bytes];

        void Apply(InternalRaftRequest request) => Assert.Null(machine.Apply(++index, term: 2, request).Error);
    }
}
