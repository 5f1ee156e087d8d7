using EtcdNet.Core.Consensus.Peers;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Core.Membership;

/// <summary>
/// Rejects membership changes that could cause quorum loss (<c>--strict-reconfig-check</c>), based on which members
/// have started (published a name) and which are connected. Changes that are invalid in themselves are rejected when
/// applied.
/// </summary>
internal sealed class ReconfigurationCheck(ulong self, MembershipStore members, Func<IPeerClient?> client, TimeProvider time)
{
    /// <summary>A member counts as healthy after it has been connected for this long.</summary>
    private static readonly TimeSpan HealthyAfter = TimeSpan.FromSeconds(5);

    private IEnumerable<Member> Voters => members.Members.Where(static member => !member.IsLearner);

    /// <exception cref="EtcdException">MemberNotEnoughStarted, Unhealthy.</exception>
    public void ThrowUnlessAddable(bool asLearner)
    {
        if (!asLearner && !HasQuorumWithOneMore(Voters))
            throw EtcdError.MemberNotEnoughStarted.ToException();
        // The connected voters must still form a quorum after a voter that is not running yet is added. This applies to
        // a learner too, because it may be promoted. A single-member cluster may always grow.
        Member[] voters = [.. Voters];
        if (voters.Length > 1 && voters.Count(IsConnected) < QuorumOf(voters.Length + 1))
            throw EtcdError.Unhealthy.ToException();
    }

    /// <exception cref="EtcdException">MemberNotFound, MemberNotEnoughStarted, Unhealthy.</exception>
    public void ThrowUnlessRemovable(ulong id)
    {
        Member leaving = members.Find(id) ?? throw EtcdError.MemberNotFound.ToException();
        if (leaving.IsLearner)
            return;
        Member[] voters = [.. Voters];
        Member[] rest = [.. voters.Where(member => member.Id != id)];
        if (rest.Count(IsStarted) < QuorumOf(rest.Length))
            throw EtcdError.MemberNotEnoughStarted.ToException();
        // Removing a disconnected member does not reduce the number of available voters.
        if (id != self && client()?.ActiveSince(id) is null)
            return;
        if (voters.Count(IsConnected) - 1 < QuorumOf(rest.Length))
            throw EtcdError.Unhealthy.ToException();
    }

    /// <exception cref="EtcdException">MemberNotEnoughStarted.</exception>
    public void ThrowUnlessPromotable(ulong id)
    {
        // The learner counts as started, because the leader has seen its progress.
        Member[] others = [.. Voters.Where(member => member.Id != id)];
        if (others.Count(IsStarted) + 1 < QuorumOf(others.Length + 1))
            throw EtcdError.MemberNotEnoughStarted.ToException();
    }

    private static bool IsStarted(Member member) => member.Name.Length > 0;

    private static int QuorumOf(int voters) => (voters / 2) + 1;

    /// <summary>
    /// Returns whether the started voters would still form a quorum with one more voter. A single member always passes,
    /// so that a cluster restored from a backup can grow.
    /// </summary>
    private static bool HasQuorumWithOneMore(IEnumerable<Member> voters)
    {
        Member[] all = [.. voters];
        int started = all.Count(IsStarted);
        return (started == 1 && all.Length == 1) || started >= QuorumOf(all.Length + 1);
    }

    private bool IsConnected(Member member) =>
        member.Id == self
        || (client()?.ActiveSince(member.Id) is { } since && time.GetElapsedTime(since) >= HealthyAfter);
}
