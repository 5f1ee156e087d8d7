using EtcdNet.Protocol.Etcdserverpb;
using Action = EtcdNet.Protocol.Etcdserverpb.AlarmRequest.Types.AlarmAction;

namespace EtcdNet.Conformance.Differential.Sessions;

/// <summary>Raises and clears NOSPACE and CORRUPT alarms for arbitrary members while other sessions run.</summary>
internal sealed class AlarmSession(World world, int client) : Session(world, client)
{
    private static readonly ulong[] _members = [0, 1, 42, ulong.MaxValue, Side.OwnMember];

    private AlarmType _kind;

    /// <inheritdoc/>
    public override bool IsHolding => World.Alarmed;

    /// <inheritdoc/>
    public override async Task StepAsync()
    {
        switch (Random.Next(10))
        {
            case < 2:
                await AlarmAsync(Action.Activate);
                break;
            case < 5:
                await AlarmAsync(Action.Deactivate);
                break;
            case < 7:
                await AlarmAsync(Action.Get);
                break;
            case 7:
                await CallAsync("Status", new StatusRequest());
                break;
            case 8:
                await CallAsync("Defragment", new DefragmentRequest());
                break;
            default:
                await CallAsync("HashKV", new HashKVRequest());
                break;
        }
    }

    /// <inheritdoc/>
    public override async Task EndAsync()
    {
        var answer = (AlarmResponse)(await CallAsync("Alarm", new AlarmRequest())).Answer!;
        foreach (AlarmMember alarm in answer.Alarms.ToList())
            await CallAsync("Alarm", new AlarmRequest { Action = Action.Deactivate, MemberID = alarm.MemberID, Alarm = alarm.Alarm });
        World.Alarmed = false;
    }

    private async Task AlarmAsync(Action action)
    {
        // Raise one kind at a time. With both active, 3.5 honors only the latest, and neither once one is cleared. 3.6
        // honors both.
        AlarmType kind = _kind is AlarmType.None ? OneOf(AlarmType.Nospace, AlarmType.Corrupt) : _kind;
        var request = new AlarmRequest { Action = action, MemberID = OneOf(_members), Alarm = Random.Next(4) == 0 ? AlarmType.None : kind };
        await CallAsync("Alarm", request);
        var answer = (AlarmResponse)(await CallAsync("Alarm", new AlarmRequest())).Answer!;
        _kind = answer.Alarms.Select(static alarm => alarm.Alarm).FirstOrDefault();
        World.Alarmed = answer.Alarms.Count > 0;
    }
}
