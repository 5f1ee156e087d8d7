using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Server.Calls;
using EtcdNet.Server.Tests.Cluster;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf;

namespace EtcdNet.Server.Tests.Capacity;

public sealed class NoSpaceAlarmTests
{
    [Fact]
    public async Task A_nested_put_does_not_reach_the_log_until_the_alarm_is_disarmed()
    {
        await using var world = new ClusterWorld(1);
        await world.StartAllAsync();
        RunningMember member = await world.LeaderAsync();
        var call = new CallContext();
        var put = new RequestOp { RequestPut = new PutRequest { Key = ByteString.CopyFromUtf8("k") } };
        var nested = new TxnRequest { Success = { new RequestOp { RequestTxn = new() { Success = { put } } } } };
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
                async () => await member.Services.Kv.TxnAsync(nested, call));
            Assert.Equal(EtcdError.NoSpace.Message, error.Message);
        }

        Assert.InRange(member.Status.Current.CommitIndex, before, before + (Requests / 2));
        alarm.Action = AlarmRequest.Types.AlarmAction.Deactivate;
        await member.Services.Maintenance.AlarmAsync(alarm, call);
        Assert.Equal(2, (await member.Services.Kv.TxnAsync(nested, call)).Header.Revision);
    }
}
