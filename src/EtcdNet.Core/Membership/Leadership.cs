using EtcdNet.Core.Consensus;
using EtcdNet.Core.Options;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.StateMachine.Errors;
using Serilog;

namespace EtcdNet.Core.Membership;

/// <summary>
/// Transfers leadership to another member (Raft thesis §3.10): on request or before shutdown.
/// </summary>
internal sealed class Leadership(MemberCore core, MembershipStore members, MemberOptions options, TimeProvider time, ILogger log)
{
    private readonly ILogger _log = log.ForContext<Leadership>();

    /// <summary>Transfers leadership to the target and waits until it is the leader.</summary>
    /// <exception cref="EtcdException">NotLeader, BadLeaderTransferee or TimeoutLeaderTransfer.</exception>
    public ValueTask MoveAsync(ulong target, CancellationToken cancellation) => MoveAsync(target, options.Proposals.RequestTimeout, cancellation);

    private async ValueTask MoveAsync(ulong target, TimeSpan limit, CancellationToken cancellation)
    {
        if (!core.State.IsLeader)
            throw EtcdError.NotLeader.ToException();
        if (members.Find(target) is not { IsLearner: false })
            throw EtcdError.BadLeaderTransferee.ToException();
        long started = time.GetTimestamp();
        core.Loop.TransferLeader(target);
        while (core.State.Leader != target)
        {
            if (time.GetElapsedTime(started) >= limit)
                throw EtcdError.TimeoutLeaderTransfer.ToException();
            await Task.Delay(options.HeartbeatInterval / 4, time, cancellation).ConfigureAwait(false);
        }
        _log.Information("leadership transferred to {RemotePeerId:x}; took {Took}", target, time.GetElapsedTime(started));
    }

    /// <summary>
    /// Transfers leadership to the best voter before shutdown. Failures are only logged, because the
    /// remaining members can elect a leader.
    /// </summary>
    public async Task LeaveAsync(CancellationToken cancellation)
    {
        try
        {
            ulong? successor = await core.Loop.InspectAsync(node => core.Handover.Leave(node.Status), cancellation)
                .ConfigureAwait(false);
            if (successor is { } target)
                await MoveAsync(target, 2 * options.ElectionTimeout, cancellation).ConfigureAwait(false);
        }
        catch (Exception error) when (error is EtcdException or OperationCanceledException)
        {
            _log.Warning(
                "failed to transfer the leadership before shutdown: {Reason}; the other members elect a new leader",
                error.Message);
        }
    }
}
