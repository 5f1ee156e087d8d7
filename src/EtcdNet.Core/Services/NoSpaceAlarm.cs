using EtcdNet.Core.Consensus;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Alarms;
using EtcdNet.StateMachine.Errors;
using Serilog;

namespace EtcdNet.Core.Services;

/// <summary>
/// Raises this member's NOSPACE alarm. At most one proposal is in flight, and none is made while the alarm is active.
/// The alarm stops all members, so a replica only logs a warning.
/// </summary>
internal sealed class NoSpaceAlarm(
    ConsensusState state, AlarmStore alarms, IProposer proposer, TimeProvider time, ILogger log,
    CancellationToken stopping)
{
    private static readonly TimeSpan s_warningInterval = TimeSpan.FromMinutes(1);

    private readonly ILogger _log = log.ForContext<NoSpaceAlarm>();
    private int _asked;
    private long _warnedAt;

    /// <summary>Proposes the alarm in the background. Thread-safe.</summary>
    public void Raise(string reason)
    {
        if (state.ActsAsReplica)
        {
            Warn(reason);
            return;
        }
        bool isRaised = alarms.Get(AlarmType.Nospace).Any(alarm => alarm.MemberID == state.MemberId);
        if (!isRaised && Interlocked.Exchange(ref _asked, 1) == 0)
            _ = RaiseAsync(reason);
    }

    private void Warn(string reason)
    {
        long last = Volatile.Read(ref _warnedAt);
        if ((last != 0 && time.GetElapsedTime(last) < s_warningInterval)
            || Interlocked.CompareExchange(ref _warnedAt, time.GetTimestamp(), last) != last)
            return;
        _log.Warning(
            "this replica is out of space: {Reason:l}. It rejects the writes of its own clients, but must still store "
            + "those of other members, and exits if it cannot; give it the same resources as the voters", reason);
    }

    private async Task RaiseAsync(string reason)
    {
        try
        {
            var alarm = new AlarmRequest
            {
                Action = AlarmRequest.Types.AlarmAction.Activate, MemberID = state.MemberId, Alarm = AlarmType.Nospace,
            };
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
