using EtcdNet.Operations.Joining;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.StateMachine.Cluster;

namespace EtcdNet.Core.Tests.Joining;

/// <summary>Tests how the leader divides the places for learners between replicas and future voters.</summary>
public sealed class ReplicaSponsorTests
{
    /// <param name="members">One letter for each member: a voter, a replica or another learner.</param>
    /// <param name="limit">The learner limit.</param>
    /// <param name="url">The number of the member whose peer URL the candidate has.</param>
    /// <param name="isReplica">Whether the candidate is a replica.</param>
    /// <param name="expected">The next step.</param>
    [Theory]
    [InlineData("vv", 2, 9, true, "add")]
    [InlineData("vvr", 2, 9, true, "wait")]
    [InlineData("vvr", 2, 3, true, "remove 3")]
    [InlineData("vvr", 1, 3, true, "wait")]
    [InlineData("vvv", 1, 3, true, "wait")]
    [InlineData("vvr", 2, 9, false, "add")]
    [InlineData("vvr", 1, 9, false, "remove 3")]
    [InlineData("vvrl", 2, 9, false, "wait")]
    [InlineData("vvrrr", 1, 9, false, "wait")]
    public void A_replica_never_takes_the_last_place_and_gives_it_up_only_when_that_helps(
        string members, int limit, int url, bool isReplica, string expected)
    {
        Member[] list =
        [
            .. members.Select(static (kind, index) => new Member
            {
                Id = (ulong)index + 1, Name = $"{kind}", PeerUrls = [$"http://m{index + 1}"], IsLearner = kind != 'v',
            }),
        ];
        var card = new JoinCard { CandidateId = 99, PeerUrls = { $"http://m{url}" }, IsReplica = isReplica };

        JoinStep? step = SponsorRules.Decide(
            card, list, limit, member => member.Id != (ulong)url, static _ => false, static one => one.Name == "r");

        Assert.Equal(expected, step switch
        {
            JoinStep.Add => "add",
            JoinStep.Remove(var id) => $"remove {id}",
            JoinStep.Wait => "wait",
            _ => null,
        });
    }
}
