using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.StateMachine.Cluster;

namespace EtcdNet.Operations.Joining;

/// <summary>
/// Chooses the leader's next membership change for a candidate. The step follows from the member list alone, so any
/// leader can continue where another stopped.
/// </summary>
internal static class SponsorRules
{
    /// <summary>Returns the next step, or null if the candidate is a member.</summary>
    /// <param name="candidate">The empty member, which has responded at its peer URLs.</param>
    /// <param name="members">The current members.</param>
    /// <param name="learnersMax">The value of --max-learners.</param>
    /// <param name="isActive">Whether a member is the leader or is connected to it.</param>
    /// <param name="isAbandoned">Whether a learner has been away for so long that it loses its turn.</param>
    /// <param name="isReplica">Whether a learner is known to be a replica.</param>
    public static JoinStep? Decide(
        JoinCard candidate, IReadOnlyList<Member> members, int learnersMax, Func<Member, bool> isActive,
        Func<Member, bool> isAbandoned, Func<Member, bool> isReplica)
    {
        if (members.Any(member => member.Id == candidate.CandidateId))
            return null;
        Member? old = members.FirstOrDefault(member => member.PeerUrls.Any(candidate.PeerUrls.Contains));
        Member[] learners = [.. members.Where(member => member.IsLearner && member.Id != old?.Id)];
        if (candidate.IsReplica && learners.Length + 1 >= learnersMax)
        {
            return new JoinStep.Wait("turn", "a replica must leave room for the learner that replaces a voter, but the "
                + $"limit is {learnersMax}; restart the members, one at a time, with "
                + $"--max-learners={learners.Length + 2} or more. With etcd 3.5 members, the limit is always 1");
        }
        if (old is not null)
        {
            return isActive(old)
                ? new JoinStep.Wait("old-member", $"member {old.Id:x} has the same peer URL and is still connected to "
                    + "the leader; stop it, or correct --initial-advertise-peer-urls")
                : new JoinStep.Remove(old.Id);
        }
        // Only a response at its URL proves that a member has lost its data.
        if (members.FirstOrDefault(member => member.Name == candidate.Name) is { } namesake)
        {
            return new JoinStep.Wait("old-member", $"member {namesake.Id:x} has the same name, but the peer URL "
                + $"{string.Join(',', namesake.PeerUrls)}; correct --name or --initial-advertise-peer-urls, or, if "
                + $"that member is gone, run 'etcdnet member remove {namesake.Id:x}'");
        }
        if (learners.Length < learnersMax)
            return new JoinStep.Add();
        // Replicas that were added by hand may fill the limit. They are never promoted, so one must make room. If
        // they exceed it, this leader has the wrong limit.
        Member? leaving = learners.FirstOrDefault(isAbandoned)
            ?? (learners.Length == learnersMax && learners.All(isReplica) ? learners.MinBy(isActive) : null);
        return leaving is not null
            ? new JoinStep.Remove(leaving.Id)
            : new JoinStep.Wait("turn", $"--max-learners={learnersMax} leaves no room until a learner is promoted: "
                + string.Join(", ", learners.Select(static learner => learner.PeerUrls[0])));
    }
}
