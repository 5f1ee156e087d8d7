using EtcdNet.Protocol.Etcdserverpb;

namespace EtcdNet.StateMachine.Alarms;

/// <summary>Holds the active alarms. Only the applier thread modifies it; any thread may read it.</summary>
public sealed class AlarmStore
{
    private (AlarmType Alarm, ulong Member)[] _active = [];
    private long _noSpaceClearCount;

    /// <summary>True if any member has raised the NOSPACE alarm.</summary>
    public bool HasNoSpace => Has(AlarmType.Nospace);

    /// <summary>True if any member has raised the CORRUPT alarm.</summary>
    public bool HasCorrupt => Has(AlarmType.Corrupt);

    /// <summary>How often this process has cleared the last NOSPACE alarm. It is not replicated.</summary>
    public long NoSpaceClearCount => Volatile.Read(ref _noSpaceClearCount);

    /// <summary>
    /// Returns the active alarms of a type (all types for <see cref="AlarmType.None"/>), sorted by type and member.
    /// </summary>
    public AlarmMember[] Get(AlarmType alarm) =>
        [.. from entry in Volatile.Read(ref _active)
            where alarm == AlarmType.None || entry.Alarm == alarm
            select new AlarmMember { MemberID = entry.Member, Alarm = entry.Alarm }];

    internal void Activate(ulong member, AlarmType alarm)
    {
        if (!_active.Contains((alarm, member)))
            Volatile.Write(ref _active, [.. _active.Append((alarm, member)).Order()]);
    }

    /// <summary>Clears an alarm. Returns false if it was not active.</summary>
    internal bool Deactivate(ulong member, AlarmType alarm)
    {
        bool was = _active.Contains((alarm, member));
        if (was)
            Volatile.Write(ref _active, [.. _active.Where(entry => entry != (alarm, member))]);
        if (was && alarm == AlarmType.Nospace && !HasNoSpace)
            Volatile.Write(ref _noSpaceClearCount, _noSpaceClearCount + 1);
        return was;
    }

    internal void Adopt(AlarmStore other) => Volatile.Write(ref _active, other._active);

    private bool Has(AlarmType alarm)
    {
        foreach ((AlarmType active, _) in Volatile.Read(ref _active))
        {
            if (active == alarm)
                return true;
        }
        return false;
    }
}
