using EtcdNet.Core.Consensus.Entries;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine;
using Member = EtcdNet.StateMachine.Cluster.Member;

namespace EtcdNet.Core.Consensus.Peers;

/// <summary>Sends non-Raft requests to peers and reports the state of the connections to them. Thread-safe.</summary>
public interface IPeerClient
{
    /// <summary>
    /// Returns the clock timestamp since which a member has been continuously connected, or null if it is disconnected.
    /// </summary>
    long? ActiveSince(ulong member);

    /// <summary>
    /// Returns a number that changes whenever bytes of entries arrive from a member, also within one entry.
    /// </summary>
    long AppendActivity(ulong member) => 0;

    /// <summary>
    /// Returns the version that a member reports, such as "3.6.14", or null if it does not respond in time.
    /// </summary>
    ValueTask<string?> AskServerVersionAsync(ulong member, CancellationToken cancellation);

    /// <summary>Returns a member's EtcdNet version, "" if it runs etcd, or null if it does not respond.</summary>
    ValueTask<string?> AskEtcdNetVersionAsync(ulong member, CancellationToken cancellation) => new((string?)null);

    /// <summary>Returns whether a member runs etcd instead of EtcdNet, or null if it does not respond.</summary>
    ValueTask<bool?> AskIsEtcdAsync(ulong member, CancellationToken cancellation) => new(false);

    /// <summary>
    /// Waits until an etcd member has applied all entries that were committed before the call. Returns false if it does
    /// not confirm that in time.
    /// </summary>
    ValueTask<bool> WaitForEtcdAsync(ulong member, CancellationToken cancellation) => new(false);

    /// <summary>Returns whether a member can apply v2 requests.</summary>
    ValueTask<V2Support> AskV2SupportAsync(ulong member, CancellationToken cancellation);

    /// <summary>
    /// Returns a member's key-value hash at a revision. Returns null if the member does not respond in time, has not
    /// reached the revision, or has compacted it.
    /// </summary>
    ValueTask<MemberHash?> AskHashAsync(ulong member, long revision, CancellationToken cancellation);

    /// <summary>
    /// Returns the summaries of a member's recent states. Returns null if the member does not respond in time, or does
    /// not keep summaries because it runs etcd or an older EtcdNet.
    /// </summary>
    ValueTask<StateSummary[]?> AskSummariesAsync(ulong member, CancellationToken cancellation);

    /// <summary>Returns a member's progress and free space. Failures are described in the result.</summary>
    Task<MemberCondition> AskConditionAsync(ulong member, CancellationToken cancellation);

    /// <summary>Asks the leader to renew leases.</summary>
    /// <returns>The TTLs of the first leases, at least one. 0 means that the leader does not know one.</returns>
    /// <exception cref="StateMachine.Errors.EtcdException">
    /// The member is unreachable or no longer the leader.
    /// </exception>
    ValueTask<long[]> RenewLeasesAsync(ulong leader, long[] ids, CancellationToken cancellation);

    /// <summary>
    /// Asks the leader for a lease's remaining TTL. Returns null if the lease is unknown. The response header is
    /// unused.
    /// </summary>
    /// <exception cref="StateMachine.Errors.EtcdException">
    /// The member is unreachable or no longer the leader.
    /// </exception>
    ValueTask<LeaseTimeToLiveResponse?> LeaseTimeToLiveAsync(ulong leader, LeaseTimeToLiveRequest request, CancellationToken cancellation);

    /// <summary>Asks the leader to promote a learner, and returns the resulting member list.</summary>
    /// <exception cref="StateMachine.Errors.EtcdException">
    /// MemberNotFound, MemberNotLearner, LearnerNotReady, an authorization error, a timeout, or NotLeader.
    /// </exception>
    ValueTask<IReadOnlyList<Member>> PromoteAsync(
        ulong leader, ulong id, ForwardedUser user, CancellationToken cancellation);
}
