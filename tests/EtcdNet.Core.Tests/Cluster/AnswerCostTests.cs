using EtcdNet.Core.Calls;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Cluster;

/// <summary>
/// Tests that responses use limited memory, and only on the member where a client waits. Also tests that requests that
/// would prevent a backup are rejected.
/// </summary>
public sealed class AnswerCostTests
{
    [Fact]
    public async Task Only_the_member_that_was_asked_reads_for_the_answer_and_refuses_one_that_is_too_large()
    {
        await using var world = new ClusterWorld(3) { Adjust = static options => options with { ResponseBytesMax = 4 << 20 } };
        await world.StartAllAsync();
        RunningMember leader = await world.LeaderAsync();
        for (int i = 0; i < 8; i++)
            await ClusterWorld.PutAsync(leader, $"k{i}", new string('v', 100_000));
        await world.AgreeAsync();
        long[] ranges = [.. world.Running.Select(static member => member.Machine.Store.RangeTotal)];

        TxnResponse answer = await leader.Services.Kv.TxnAsync(Txn(ranges: 3), new CallContext());
        Assert.All(answer.Responses.Skip(1), static response => Assert.Equal(8, response.ResponseRange.Kvs.Count));
        await world.AgreeAsync();
        long[] more = [.. world.Running.Select((member, i) => member.Machine.Store.RangeTotal - ranges[i])];
        Assert.Equal([0, 0, 3], more.Order());

        long revision = leader.Machine.Store.CurrentRevision;
        EtcdException error = await Assert.ThrowsAsync<EtcdException>(async () => await leader.Services.Kv.TxnAsync(Txn(ranges: 100), new CallContext()));
        Assert.Equal(GrpcStatus.ResourceExhausted, error.Code);
        Assert.Equal(revision, leader.Machine.Store.CurrentRevision);
    }

    [Fact]
    public async Task A_write_that_also_asks_for_a_revision_which_is_not_there_never_reaches_the_log()
    {
        await using var world = new ClusterWorld(1);
        await world.StartAllAsync();
        RunningMember member = await world.LeaderAsync();
        await ClusterWorld.PutAsync(member, "k", "1");
        ulong applied = member.Machine.ConsistentIndex;
        TxnRequest txn = Txn(ranges: 1);
        txn.Success[1].RequestRange.Revision = 100;
        EtcdException error = await Assert.ThrowsAsync<EtcdException>(async () => await member.Services.Kv.TxnAsync(txn, new CallContext()));
        Assert.Equal(EtcdError.FutureRev.Message, error.Message);
        Assert.Equal(applied, member.Machine.ConsistentIndex);
    }

    [Fact]
    public async Task Names_too_long_for_a_backup_are_refused_and_the_hash_is_that_of_the_state()
    {
        await using var world = new ClusterWorld(1);
        await world.StartAllAsync();
        RunningMember member = await world.LeaderAsync();
        await ClusterWorld.PutAsync(member, "a", "1");
        string name = new('n', 32_769);
        var user = new AuthUserAddRequest { Name = name, Options = new Protocol.Authpb.UserAddOptions { NoPassword = true } };
        EtcdException error = await Assert.ThrowsAsync<EtcdException>(async () => await member.Services.Auth.UserAddAsync(user, new CallContext()));
        Assert.Equal(GrpcStatus.InvalidArgument, error.Code);
        error = await Assert.ThrowsAsync<EtcdException>(async () => await member.Services.Auth.RoleAddAsync(new AuthRoleAddRequest { Name = name }, new CallContext()));
        Assert.Equal(GrpcStatus.InvalidArgument, error.Code);

        HashResponse hash = await member.Services.Maintenance.HashAsync(new HashRequest(), new CallContext());
        Assert.Equal(member.Machine.Store.CurrentRevision, hash.Header.Revision);
        Assert.NotEqual(0u, hash.Hash);
    }

    private static TxnRequest Txn(int ranges)
    {
        var txn = new TxnRequest { Success = { new RequestOp { RequestPut = new PutRequest { Key = ByteString.CopyFromUtf8("p") } } } };
        for (int i = 0; i < ranges; i++)
            txn.Success.Add(new RequestOp { RequestRange = new RangeRequest { Key = ByteString.CopyFromUtf8("k"), RangeEnd = ByteString.CopyFromUtf8("l") } });
        return txn;
    }
}
