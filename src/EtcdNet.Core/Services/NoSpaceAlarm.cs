using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Alarms;
using EtcdNet.StateMachine.Errors;
using Serilog;

namespace EtcdNet.Core.Services;

/// <summary>
/// Raises this member's NOSPACE alarm. At most one proposal is in flight, and none is made while the alarm is active.
/// </summary>
internal sealed class NoSpaceAlarm(ulong memberId, AlarmStore alarms, IProposer proposer, ILogger log, CancellationToken stopping)
{
    private readonly ILogger _log = log.ForContext<NoSpaceAlarm>();
    private int _asked;

    /// <summary>Proposes the alarm in the background. Thread-safe.</summary>
    public void Raise(string reason)
    {
        bool isRaised = alarms.Get(AlarmType.Nospace).Any(alarm => alarm.MemberID == memberId);
        if (!isRaised && Interlocked.Exchange(ref _asked, 1) == 0)
            _ = RaiseAsync(reason);
    }

    private async Task RaiseAsync(string reason)
    {
        try
        {
            var alarm = new AlarmRequest { Action = AlarmRequest.Types.AlarmAction.Activate, MemberID = memberId, Alarm = AlarmType.Nospace };
            await proposer.ProposeAsync(new InternalRaftRequest { Alarm = alarm }, stopping).ConfigureAwait(false);
            _log.Warning(
                "database space exceeded: {Reason:l}. Alarm NOSPACE is raised and writes are rejected; "
                + "free space or compact, defragment, then disarm the alarm", reason);
        }
        catch (Exception error) when (error is EtcdException or OperationCanceledException)
        {
            _log.Warning(error, "alarm NOSPACE could not be raised; the next rejected write tries again");
        }
        finally
        {
            Volatile.Write(ref _asked, 0);
        }
    }
}
