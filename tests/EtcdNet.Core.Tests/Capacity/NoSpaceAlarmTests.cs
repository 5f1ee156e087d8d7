using EtcdNet.Core.Calls;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Raft;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Capacity;

public sealed class NoSpaceAlarmTests
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_put_that_etcd_could_apply_differently_does_not_reach_the_log_during_the_alarm(bool isNested)
    {
        await using var world = new ClusterWorld(1);
        await world.StartAllAsync();
        RunningMember member = await world.LeaderAsync();
        var call = new CallContext();
        var put = new RequestOp { RequestPut = new PutRequest { Key = ByteString.CopyFromUtf8("k") } };
        var read = new RequestOp { RequestRange = new RangeRequest { Key = put.RequestPut.Key, Revision = 1 } };
        TxnRequest txn = isNested
            ? new() { Success = { new RequestOp { RequestTxn = new() { Success = { put } } } } }
            : new() { Success = { put, read } };
        var alarm = new AlarmRequest
        {
            Action = AlarmRequest.Types.AlarmAction.Activate,
            MemberID = ClusterWorld.IdOf(1),
            Alarm = AlarmType.Nospace,
        };
        await member.Services.Maintenance.AlarmAsync(alarm, call);
        ulong before = member.Status.Current.CommitIndex;

        // The member appends a few entries of its own after it starts, so use more requests than that.
        const int Requests = 50;
        for (int i = 0; i < Requests; i++)
        {
            EtcdException error = await Assert.ThrowsAsync<EtcdException>(
                async () => await member.Services.Kv.TxnAsync(txn, call));
            Assert.Equal(EtcdError.NoSpace.Message, error.Message);
        }

        Assert.InRange(member.Status.Current.CommitIndex, before, before + (Requests / 2));
        TxnRequest large = txn.Clone();
        large.Compare.Add(new Compare { Key = ByteString.CopyFrom(new byte[2 << 20]) });
        EtcdException tooLarge = await Assert.ThrowsAsync<EtcdException>(
            async () => await member.Services.Kv.TxnAsync(large, call));
        Assert.Equal(EtcdError.RequestTooLarge.Message, tooLarge.Message);
        alarm.Action = AlarmRequest.Types.AlarmAction.Deactivate;
        await member.Services.Maintenance.AlarmAsync(alarm, call);
        Assert.Equal(2, (await member.Services.Kv.TxnAsync(txn, call)).Header.Revision);
    }

    [Fact]
    public async Task A_member_that_has_not_applied_the_disarm_does_not_propose_a_read_of_a_future_revision()
    {
        await using var world = new ClusterWorld(3);
        await world.StartAllAsync();
        RunningMember leader = await world.LeaderAsync();
        RunningMember follower = world.Running.First(member => member != leader);
        ulong id = ClusterWorld.IdOf(world.NumberOf(follower));
        var alarm = new AlarmRequest
        {
            Action = AlarmRequest.Types.AlarmAction.Activate, MemberID = id, Alarm = AlarmType.Nospace,
        };
        await ClusterWorld.RetryAsync(async () => await follower.Services.Maintenance.AlarmAsync(alarm, new()));

        // The follower receives no entries until it has started to handle the transaction.
        ByteString key = ByteString.CopyFromUtf8("the key of the transaction");
        var released = new TaskCompletionSource();
        var proposed = new TaskCompletionSource();
        world.Network.Drops = message =>
        {
            if (message.Entries.Any(entry => entry.Data.Span.IndexOf(key.Span) >= 0))
                proposed.TrySetResult();
            return message.To == id && message.Type == MessageType.App && !released.Task.IsCompleted;
        };
        alarm.Action = AlarmRequest.Types.AlarmAction.Deactivate;
        await ClusterWorld.RetryAsync(async () => await leader.Services.Maintenance.AlarmAsync(alarm, new()));
        var txn = new TxnRequest
        {
            Success =
            {
                new RequestOp { RequestPut = new PutRequest { Key = key } },
                new RequestOp { RequestRange = new RangeRequest { Key = key, Revision = 100 } },
            },
        };
        Task running = ClusterWorld.RetryAsync(async () => await follower.Services.Kv.TxnAsync(txn, new()));
        released.SetResult();

        EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => running);
        Assert.Equal(EtcdError.FutureRev.Message, error.Message);
        Assert.False(proposed.Task.IsCompleted, "the transaction was proposed");
    }
}
