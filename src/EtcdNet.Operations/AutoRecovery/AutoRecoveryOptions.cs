using EtcdNet.Core.Features;

namespace EtcdNet.Operations.AutoRecovery;

/// <summary>The recovery steps that a member takes without an operator while it is the leader.</summary>
public sealed record AutoRecoveryOptions
{
    /// <summary>How long a learner must stay healthy before it is promoted; null to never promote it.</summary>
    public TimeSpan? PromoteAfter { get; init; }

    /// <summary>The names of learners that are never promoted automatically.</summary>
    public IReadOnlyList<string> PermanentLearners { get; init; } = [];

    /// <summary>How long all members must have free space before NOSPACE is cleared; null to never clear it.</summary>
    public TimeSpan? DisarmAfter { get; init; }

    /// <summary>Creates the jobs of the steps that are enabled.</summary>
    public IEnumerable<IMemberFeature> CreateJobs(MemberView member)
    {
        var cluster = new RecoveryCluster(member);
        if (PromoteAfter is { } healthyFor)
            yield return new AutoPromoter(cluster, healthyFor, PermanentLearners, member.Time, member.Log);
        if (DisarmAfter is { } freeFor)
            yield return new AutoDisarmer(cluster, freeFor, member.Time, member.Log);
    }
}
