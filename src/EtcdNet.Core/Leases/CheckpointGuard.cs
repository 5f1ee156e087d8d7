using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.Membership;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.StateMachine.Errors;
using Serilog;

namespace EtcdNet.Core.Leases;

/// <summary>
/// Removes the lease checkpoints that may have missed a renewal, because a new leader would end such a lease early.
/// That is so after a restore or a forced recovery, which lose entries, and beside etcd, whose leader by default renews
/// a lease without clearing its checkpoint. Every member does this, because etcd may be the leader.
/// </summary>
/// <param name="expirer">This member's expiry tracker.</param>
/// <param name="members">The cluster's members.</param>
/// <param name="self">This member's ID.</param>
/// <param name="peers">Finds the etcd members; null if they are known to clear checkpoints.</param>
/// <param name="proposer">Proposes the removals.</param>
/// <param name="time">The clock.</param>
/// <param name="log">The process log.</param>
internal sealed class CheckpointGuard(
    LeaseExpirer expirer, MembershipStore members, ulong self, EtcdPeers? peers, IProposer proposer, TimeProvider time,
    ILogger log)
{
    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(1);

    // Only a restore creates leases without a member that has published its URLs.
    private volatile bool _isRestored =
        expirer.Store.Count > 0 && members.Members.All(static member => member.ClientUrls.Count == 0);

    private volatile int _removedMembers = members.Removed.Count;

    /// <summary>Whether a new leader must ignore the checkpoints. Thread-safe.</summary>
    public bool MayBeStale => _isRestored
        || (members.Members.Count == 1 && members.Removed.Count != _removedMembers)
        || Others.Any(member => peers?.WasEtcd(member.Id) == true);

    private IEnumerable<Member> Others => members.Members.Where(member => member.Id != self);

    /// <summary>Checks every second until cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellation)
    {
        using var timer = new PeriodicTimer(s_interval, time);
        do
        {
            try
            {
                await CheckAsync(cancellation).ConfigureAwait(false);
            }
            catch (EtcdException error)
            {
                log.Debug("failed to clear lease checkpoints: {Reason}", error.Message);
            }
        }
        while (await timer.WaitForNextTickAsync(cancellation).ConfigureAwait(false));
    }

    /// <summary>Pauses and clears the checkpoints if necessary.</summary>
    /// <exception cref="EtcdException">A proposal failed.</exception>
    public async Task CheckAsync(CancellationToken cancellation)
    {
        if (peers is not null && expirer.Store.Count > 0)
        {
            await Task.WhenAll(Others.Select(member => peers.IsEtcdAsync(member.Id, cancellation).AsTask()))
                .ConfigureAwait(false);
        }
        (int removed, bool mayBeStale) = (members.Removed.Count, MayBeStale);
        expirer.PausesCheckpoints = mayBeStale
            || (peers is not null && Others.Any(member => !member.IsLearner && peers.WasEtcd(member.Id) is null));
        foreach (var request in mayBeStale ? expirer.RequestsToClearAll() : [])
            await proposer.ProposeAsync(request, cancellation).ConfigureAwait(false);
        (_isRestored, _removedMembers) = (false, removed);
    }
}
