using EtcdNet.Core.Consensus;
using EtcdNet.Core.Consensus.Apply;
using EtcdNet.Core.Consensus.Loop;
using EtcdNet.Core.Wiring;
using Serilog;

namespace EtcdNet.Core;

/// <summary>Passes the events of the consensus threads to a member's other components.</summary>
/// <param name="parts">Returns the components, which are created after the consensus core.</param>
/// <param name="log">The member's log.</param>
internal sealed class MemberEvents(Func<MemberComponents> parts, ILogger log) : ICoreOwner
{
    private readonly TaskCompletionSource _removed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _leaderKnown = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public Task Removed => _removed.Task;

    /// <summary>Completes when another member leads, or this one has applied the first entry of its term.</summary>
    public Task LeaderKnown => _leaderKnown.Task;

    public long LeaderChanges { get; private set; }

    /// <inheritdoc/>
    public IHousekeeping Housekeeping => parts().Capacity.Housekeeping;

    private MemberContext Context => parts().Context;

    /// <inheritdoc/>
    public void OnLeaderChanged(LeaderChange change)
    {
        parts().Serving.Election.OnLeaderChanged(change);
        if (change.Leader != 0)
            LeaderChanges++;
        if (change.Leader == Context.Storage.MemberId)
            return; // the leader is ready once the first entry of its term is applied
        parts().Leases.Expirer.Demote();
        if (change.Leader != 0)
            _leaderKnown.TrySetResult();
    }

    /// <inheritdoc/>
    public void OnNewTermApplied(ulong term)
    {
        MemberLeases leases = parts().Leases;
        if (!leases.Expirer.Promote(term, Context.Options.ElectionTimeout, leases.Checkpoints.MayBeStale))
            return;
        _leaderKnown.TrySetResult();
        parts().Cluster.Versions.Wake();
    }

    // The applier may lag far behind the WAL, so the disk could fill up before it notices the growth.
    public void OnWalGrew() =>
        parts().Capacity.CheckGrowth(Context.Storage.Entries.BytesAfter(Context.Core.State.AppliedIndex));

    /// <inheritdoc/>
    public void OnStateReplaced()
    {
        parts().WatchHub.OnRestored();
        parts().Integrity.Disputes.OnStateReplaced();
    }

    /// <inheritdoc/>
    public void OnRemoved()
    {
        if (_removed.TrySetResult())
        {
            log.Error("the member has been permanently removed from the cluster; member {LocalMemberId:x}",
                Context.Storage.MemberId);
        }
    }
}
