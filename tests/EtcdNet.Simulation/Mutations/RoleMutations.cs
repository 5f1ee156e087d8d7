using EtcdNet.Core.Consensus;
using EtcdNet.Core.Consensus.Stalls;

namespace EtcdNet.Simulation.Mutations;

/// <summary>A bug in a replica or an arbiter. Runs with other mutations have neither.</summary>
internal abstract class RoleMutation : Mutation
{
    protected static void StopElectionTimer(SimMember member, MemberRole role)
    {
        if (member.Role == role)
            member.Node.SetRandomizedElectionTimeout(int.MaxValue / 2);
    }
}

internal sealed class ReplicaReadsUnconfirmed : RoleMutation
{
    public override string Name => "replica-read-unconfirmed";

    public override string What => "a replica answers a linearizable read from its own state";

    public override bool ReadsWithoutRound(SimMember member) => member.Role == MemberRole.Replica;
}

internal sealed class ReplicaKeepsLeader : RoleMutation
{
    public override string Name => "replica-keeps-leader";

    public override string What => "a replica never forgets a silent leader";

    public override void AfterLoop(SimMember member) => StopElectionTimer(member, MemberRole.Replica);
}

internal sealed class ArbiterNeverCampaigns : RoleMutation
{
    public override string Name => "arbiter-never-campaigns";

    public override string What => "an arbiter's campaign delay is infinite, even when it is needed";

    public override void AfterLoop(SimMember member) => StopElectionTimer(member, MemberRole.Arbiter);
}

internal sealed class ArbiterKeepsLeading : RoleMutation
{
    public override string Name => "arbiter-keeps-leading";

    public override string What => "an arbiter does not hand over the leadership";

    public override void AfterLoop(SimMember member)
    {
        if (member.Role != MemberRole.Arbiter)
            return;
        foreach (FollowerProgress follower in member.Core!.Monitor.Followers.Values)
            follower.BetterSince = null;
    }
}
