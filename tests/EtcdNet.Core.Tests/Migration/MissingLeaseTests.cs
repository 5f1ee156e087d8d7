using EtcdNet.Core.Auth;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Consensus.Snapshots;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Storage.Bolt;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Records;
using EtcdNet.Testing;
using Google.Protobuf;
using Machine = EtcdNet.StateMachine.StateMachine;
using Permission = EtcdNet.Protocol.Authpb.Permission;

namespace EtcdNet.Core.Tests.Migration;

/// <summary>Requests for a key from etcd whose lease, 9, does not exist. Lease 1 exists.</summary>
public sealed class MissingLeaseTests
{
    private static readonly InternalRaftRequest s_grant = new() { LeaseGrant = new() { ID = 9, TTL = 60 } };
    private static readonly InternalRaftRequest s_revoke = new() { LeaseRevoke = new() { ID = 9 } };

    // After each script, the test revokes lease 1.
    private static readonly Dictionary<string, (Func<ByteString, InternalRaftRequest[]> Script, string State)> s_cases =
        new()
        {
            ["grant"] = (_ => [s_grant], "revision 2, a:2/2/1/9, lease 9 for 60 a"),
            ["grant and revoke"] = (_ => [s_grant, s_revoke], "revision 3"),
            ["put"] = (key => [Put(new() { Key = key }), s_grant, s_revoke], "revision 3, a:2/3/2/0"),
            ["put with a lease"] =
                (key => [Put(new() { Key = key, Lease = 1 }), s_grant], "revision 4, lease 9 for 60"),
            ["put with the new lease"] =
                (key => [s_grant, Put(new() { Key = key, Lease = 9 })], "revision 3, a:2/3/2/9, lease 9 for 60 a"),
            ["put after the grant"] = (key => [s_grant, Put(new() { Key = key }), s_revoke], "revision 3, a:2/3/2/0"),
            // etcd panics on this request.
            ["put that keeps the lease"] = (
                key => [Put(new() { Key = key, IgnoreLease = true }), s_grant],
                "revision 3, a:2/3/2/9, lease 9 for 60 a"),
            ["delete"] = (key => [new() { DeleteRange = new() { Key = key } }, s_grant], "revision 3, lease 9 for 60"),
        };

    public static TheoryData<string> Names => [.. s_cases.Keys];

    /// <summary>Each way of reloading the state is tried before each request, with a short and a long key.</summary>
    [Theory]
    [MemberData(nameof(Names))]
    public void The_result_does_not_depend_on_restarts_or_snapshots(string name)
    {
        Func<Machine, Machine>[] reloads = [static machine => machine, Restart, Install, Export];
        foreach (string key in new[] { "a", new string('a', 5000) })
        {
            InternalRaftRequest[] script =
                [.. s_cases[name].Script(ByteString.CopyFromUtf8(key)), new() { LeaseRevoke = new() { ID = 1 } }];
            foreach (Func<Machine, Machine> reload in reloads)
            {
                for (int reloadAt = 0; reloadAt < script.Length; reloadAt++)
                {
                    Machine machine = New(key);
                    for (int i = 0; i < script.Length; i++)
                    {
                        machine = i == reloadAt ? reload(machine) : machine;
                        Assert.Null(Apply(machine, script[i]));
                    }
                    string state = EtcdToleranceTests.Describe(machine);
                    Assert.Equal(s_cases[name].State, state.Replace(key + ":", "a:", StringComparison.Ordinal));
                    Assert.Equal(Restart(machine).Leases.Totals.ListBytes, machine.Leases.Totals.ListBytes);
                }
            }
        }
    }

    [Fact]
    public void The_lease_cannot_be_used_or_revoked()
    {
        Machine machine = New("a");
        InternalRaftRequest put = Put(new() { Key = ByteString.CopyFromUtf8("a"), Lease = 9 });
        Assert.Equal(EtcdError.LeaseNotFound.Message, Apply(machine, put));
        Assert.Equal(EtcdError.LeaseNotFound.Message, Apply(machine, s_revoke));
        Assert.Equal("revision 2, a:2/2/1/9, lease 1 for 60", EtcdToleranceTests.Describe(machine));
    }

    [Fact]
    public void The_key_is_reported_until_it_is_overwritten()
    {
        Machine machine = New("a");
        (long count, ReadOnlyMemory<byte> example) = machine.Leases.KeysWithoutLease;
        Assert.Equal((1, "61"), (count, Convert.ToHexString(example.Span)));
        Assert.Null(Apply(machine, Put(new() { Key = ByteString.CopyFromUtf8("a") })));
        Assert.Equal(0, machine.Leases.KeysWithoutLease.Count);
    }

    [Theory]
    [InlineData("reader", 9, false)]
    [InlineData("reader", 10, true)]
    [InlineData("writer", 9, true)]
    [InlineData("root", 9, true)]
    public async Task Only_a_user_who_may_write_the_key_can_grant_its_lease(string user, long id, bool isAllowed)
    {
        Machine machine = New("a");
        foreach (string name in new[] { "root", "reader", "writer" })
        {
            var permission = new Permission { Key = ByteString.CopyFromUtf8("a") };
            permission.PermType = name == "writer" ? Permission.Types.Type.Write : Permission.Types.Type.Read;
            InternalRaftRequest[] requests =
            [
                new() { AuthUserAdd = new() { Name = name, Options = new() { NoPassword = true } } },
                new() { AuthRoleAdd = new() { Name = name } },
                new() { AuthRoleGrantPermission = new() { Name = name, Perm = permission } },
                new() { AuthUserGrantRole = new() { User = name, Role = name } },
            ];
            Assert.All(requests, request => Assert.Null(Apply(machine, request)));
        }
        Assert.Null(Apply(machine, new() { AuthEnable = new() }));
        var guard = new AuthGuard(machine.Auth, machine.Leases, tokens: null!, serving: null!);

        Exception? error = await Record.ExceptionAsync(async () => await guard.StampAsync(
            new CallContext { CertificateUser = user }, new() { LeaseGrant = new() { ID = id, TTL = 60 } }));

        Assert.Equal(isAllowed ? null : EtcdError.PermissionDenied.Message, error?.Message);
    }

    private static InternalRaftRequest Put(PutRequest request) => new() { Put = request };

    private static string? Apply(Machine machine, InternalRaftRequest request) =>
        machine.Apply(machine.ConsistentIndex + 1, 2, request).Error?.Message;

    private static Machine New(string key) => Import(new EtcdRows().Lease(1, ttl: 60).Put(2, key, lease: 9).ToBytes());

    private static Machine Export(Machine machine) => Import(EtcdOnDisk.DatabaseOf(machine));

    private static Machine Import(byte[] database)
    {
        var disk = new SimDisk();
        disk.Put("/db", database);
        using IDiskFile file = disk.Open("/db", DiskOpenMode.Read);
        var reader = new EtcdDatabaseReader(new BoltDatabase(file));
        EtcdState state = reader.ReadState();
        var backend = new MemoryBackend();
        var machine = new Machine(backend, minLeaseTtl: 2);
        machine.Import(state.ToImage(reader.CopyKeys(backend), state.Index, 2), backend);
        return machine;
    }

    private static Machine Restart(Machine machine)
    {
        var backend = (MemoryBackend)machine.Backend.Current;
        var restarted = new Machine(backend, minLeaseTtl: 2);
        restarted.Restore(machine.Capture(), backend);
        return restarted;
    }

    private static Machine Install(Machine leader)
    {
        using var stream = new MemoryStream();
        StateStream.Write(stream, leader.Capture(), (MemoryBackend)leader.Backend.Current);
        stream.Position = 0;
        var backend = new MemoryBackend();
        var received = new Machine(backend, minLeaseTtl: 2);
        StateStream.Restore(StateStream.ReadOpening(stream), stream, backend, received, static () => { });
        var follower = new Machine(new MemoryBackend(), minLeaseTtl: 2);
        follower.Adopt(received);
        return follower;
    }
}
