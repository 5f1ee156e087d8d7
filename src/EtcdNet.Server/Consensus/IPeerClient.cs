using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Server.Corruption;
using Member = EtcdNet.StateMachine.Cluster.Member;

namespace EtcdNet.Server.Consensus;

/// <summary>What a member asks of the others outside of Raft, and knows of its connections to them. Any thread.</summary>
public interface IPeerClient
{
    /// <summary>Since when a member has been connected without a break; null when it is not.</summary>
    DateTimeOffset? ActiveSince(ulong member);

    /// <summary>The release that a member runs, as it says itself ("3.6.14"); null when it does not answer in time.</summary>
    ValueTask<string?> AskServerVersionAsync(ulong member, CancellationToken cancellation);

    /// <summary>The hash of a member's keys at a revision; null when it does not answer in time, is behind, or has compacted the revision.</summary>
    ValueTask<MemberHash?> AskHashAsync(ulong member, long revision, CancellationToken cancellation);

    /// <summary>Asks the leader to renew a lease by its clock.</summary>
    /// <returns>The full TTL in seconds; 0 when the leader does not know the lease.</returns>
    /// <exception cref="StateMachine.Errors.EtcdException">The leader cannot be reached or leads no more.</exception>
    ValueTask<long> RenewLeaseAsync(ulong leader, long id, CancellationToken cancellation);

    /// <summary>Asks the leader for the time that a lease still has; the header of the answer is not used. Null when the leader does not know the lease.</summary>
    /// <exception cref="StateMachine.Errors.EtcdException">The leader cannot be reached or leads no more.</exception>
    ValueTask<LeaseTimeToLiveResponse?> LeaseTimeToLiveAsync(ulong leader, LeaseTimeToLiveRequest request, CancellationToken cancellation);

    /// <summary>Asks the leader to make a learner a voter; gives the members after that.</summary>
    /// <exception cref="StateMachine.Errors.EtcdException">
    /// MemberNotFound, MemberNotLearner, LearnerNotReady, an authorization error, a timeout, or NotLeader.
    /// </exception>
    ValueTask<IReadOnlyList<Member>> PromoteAsync(
        ulong leader, ulong id, ForwardedUser user, CancellationToken cancellation);
}
