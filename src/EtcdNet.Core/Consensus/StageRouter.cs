using EtcdNet.Core.Consensus.Apply;
using EtcdNet.Core.Consensus.Loop;
using EtcdNet.Core.Consensus.Snapshots;
using EtcdNet.Raft;

namespace EtcdNet.Core.Consensus;

/// <summary>
/// Routes the output of the Raft loop, the WAL writer and the applier to its receiver. The three stages feed each
/// other, so each takes this router in its constructor instead of the other stages. The simulator overrides the virtual
/// methods to observe and schedule the work.
/// </summary>
internal class StageRouter(MemberCore core, ICoreOwner owner) : IRaftLoopOutput, IWalWriterOutput, IApplierOutput
{
    /// <inheritdoc/>
    public IHousekeeping Housekeeping => owner.Housekeeping;

    /// <inheritdoc/>
    public virtual void Append(Message work) => core.Writer.Append(work);

    /// <inheritdoc/>
    public virtual void Apply(Message work) => core.AccessBarrier.Apply(work);

    /// <summary>Queues the entries that have passed the <see cref="AccessBarrier"/>.</summary>
    public virtual void Release(Message work) => core.Applier.Apply(work);

    /// <inheritdoc cref="WalWriter.StoreCommit"/>
    public virtual void StoreCommit(bool isAwaited) => core.Writer.StoreCommit(isAwaited);

    /// <inheritdoc/>
    public void OnCommitStored(ulong commit) => core.AccessBarrier.OnCommitStored(commit);

    /// <inheritdoc/>
    public void Send(Message message) => core.Transport.Send(
        message.Type is MessageType.Heartbeat or MessageType.HeartbeatResp ? core.Monitor.AddReport(message) : message);

    /// <inheritdoc/>
    public void OnHeartbeat(Message message) => core.Monitor.OnHeartbeat(message);

    /// <inheritdoc/>
    public void SendSnapshot(Message message, Snapshot snapshot)
    {
        if (core.ReplicaSnapshots.Admit(message.To, core.Outgoing.Take(snapshot)) is not { } state)
            return;
        core.CatchUps.Begin(message.To, snapshot.Metadata);
        core.Transport.SendSnapshot(message, state);
    }

    /// <inheritdoc/>
    public virtual void OnReadConfirmed(ulong round, ulong index) => core.Reads.Confirmed(round, index);

    /// <inheritdoc/>
    public void OnLeaderChanged(LeaderChange change)
    {
        core.OnLeaderChanged(change);
        owner.OnLeaderChanged(change);
    }

    /// <inheritdoc/>
    public void OnTick()
    {
        core.OnTick();
        // A sole voter needs no stored commit index, because it elects itself at startup.
        if (core.Writer.CountIdleTick() == core.ElectionTicks && !core.State.IsOnlyVoter)
            StoreCommit(isAwaited: false);
    }

    /// <inheritdoc/>
    public void Respond(Message response)
    {
        if (response.To == core.State.MemberId)
            core.Loop.StepLazily(response);
        else
            Send(response);
    }

    /// <inheritdoc/>
    public void OnResponded() => core.Loop.WakeOrRunInline();

    /// <inheritdoc/>
    public bool AwaitsWal => core.Writer.Requested != core.Writer.Completed;

    /// <inheritdoc/>
    public virtual void Install(IReceivedState state) => core.Applier.Install(state);

    /// <inheritdoc/>
    public void OnWalGrew() => owner.OnWalGrew();

    /// <inheritdoc/>
    public void OnApplied()
    {
        core.Reads.Applied();
        core.AccessRecovery.OnApplied();
    }

    /// <inheritdoc/>
    public void OnNewTermApplied(ulong term)
    {
        core.OnNewTermApplied(term);
        owner.OnNewTermApplied(term);
    }

    /// <inheritdoc/>
    public void OnMembersChanged() => core.OnMembersChanged();

    /// <inheritdoc/>
    public void OnRemoved() => owner.OnRemoved();

    /// <inheritdoc/>
    public void OnStateReplaced() => owner.OnStateReplaced();
}
