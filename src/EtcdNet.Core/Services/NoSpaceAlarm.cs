using EtcdNet.Core.Consensus;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.Logging;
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
    private readonly ILogger _log = log.ForContext<NoSpaceAlarm>();
    private readonly LogThrottle _replicaWarnings = new(time, linesMax: 1, TimeSpan.FromMinutes(1));
    private readonly LogThrottle _failures = new(time);
    private int _asked;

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
        _replicaWarnings.Admit(_log)?.Warning(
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
            _failures.Admit(_log)?.Warning(
                error, "alarm NOSPACE could not be raised; the next rejected write tries again");
        }
        finally
        {
            Volatile.Write(ref _asked, 0);
        }
    }
}
