using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.Operations.Diagnostics;

/// <summary>Checks for learners that await promotion, and explains what automatic recovery will do.</summary>
internal static class RecoveryChecks
{
    // Members are measured at slightly different times, so a learner that keeps up can appear to be behind.
    private const ulong CaughtUpLagMax = 1000;

    public static List<DoctorFinding> Learners(ClusterReport report)
    {
        if (report.MemberListError is not null)
            return [Finding.Skip("The member list is unknown.")];
        List<DoctorFinding> findings =
            [.. report.Members.Where(m => m.Member.IsLearner && !m.IsReplica(report)).Select(m => Learner(m, report))];
        string but = report.Members.Any(member => member.IsReplica(report)) ? ", except for replicas" : "";
        return findings.Count > 0 ? findings : [Finding.Pass($"No member is a learner{but}.")];
    }

    /// <summary>Says whether an active NOSPACE alarm will clear itself.</summary>
    public static string DisarmOutlook(ClusterReport report)
    {
        if (Leader(report)?.Metrics is not { } metrics || metrics.Value(MetricNames.AutoDisarmWait) is not { } wait)
            return "With --etcdnet-auto-disarm on all members, EtcdNet clears the alarm once there is free space.";
        List<MetricValue> blockers = metrics.All(MetricNames.AutoDisarmBlocked);
        if (blockers.Find(static blocker => blocker.Label("reason") == "unknown") is { } unknown)
            return $"The alarm will not clear itself, because {Describe(unknown, report)}.";
        string outlook =
            $"The alarm will clear itself once all members have had free space for {Wording.Duration(wait)}";
        return blockers.Count == 0
            ? $"{outlook}, and they have it now."
            : $"{outlook}, but {string.Join(" and ", blockers.Select(blocker => Describe(blocker, report)))}.";
    }

    private static DoctorFinding Learner(MemberReport learner, ClusterReport report)
    {
        MemberReport? leader = Leader(report);
        string promote = ShellCommand.Etcdnet(report, $"member promote {learner.HexId()}");
        const string Why = "A learner does not vote, so it adds no fault tolerance.";
        if (leader?.Metrics is { } metrics && metrics.Value(MetricNames.AutoPromoteWait) is { } wait)
        {
            MetricValue? blocker =
                metrics.All(MetricNames.AutoPromoteBlocked).Find(each => each.Label("member") == learner.HexId());
            if (blocker is null)
            {
                return Finding.Pass(
                    $"The learner {learner.Name()} will be promoted after {Wording.Duration(wait)} without problems.");
            }
            return blocker.Label("reason") == "excluded"
                ? Finding.Pass($"{learner.Name()} is a permanent learner.")
                : Finding.Problem("promotion-blocked",
                    Finding.Info, $"Automatic promotion is waiting, because {Describe(blocker, report)}.",
                    Why, $"If this persists, read the log on the host of {leader.Name()}.",
                    ShellCommand.Log(report, leader));
        }
        if (leader?.Status is not { } leading || learner.Status is not { } status)
            return Finding.Skip($"The progress of the learner {learner.Name()} is unknown.");
        ulong lag = leading.RaftIndex - Math.Min(status.RaftAppliedIndex, leading.RaftIndex);
        if (lag > CaughtUpLagMax)
            return Finding.Pass($"The learner {learner.Name()} is catching up, and is {lag:N0} entries behind.");
        return Finding.Problem("learner-ready",
            Finding.Info, $"The learner {learner.Name()} has caught up but was not promoted.", Why,
            "Promote it, unless it is meant to stay a learner. With --etcdnet-auto-promote on all members, EtcdNet "
            + "does this itself. To serve clients as a learner, it needs --etcdnet-role=replica.", promote);
    }

    /// <summary>Returns the leader of the highest term, because a deposed leader may still report itself.</summary>
    public static MemberReport? Leader(ClusterReport report)
    {
        MemberReport? leader = null;
        foreach (MemberReport member in report.Members)
        {
            if (member.Status is { } status && status.Leader == member.Member.ID
                && status.RaftTerm >= (leader?.Status?.RaftTerm ?? 0))
            {
                leader = member;
            }
        }
        return leader;
    }

    private static string Describe(MetricValue blocker, ClusterReport report)
    {
        string id = blocker.Label("member");
        string name = report.Members.FirstOrDefault(member => member.HexId() == id)?.Name() ?? $"member {id}";
        return blocker.Label("reason") switch
        {
            "alarm" => $"an alarm affects {name}",
            "behind" => $"{name} has not caught up",
            "full" => $"{name} has too little free space",
            "unknown" => $"{name} does not report its free space",
            "unreachable" => $"{name} is unreachable",
            "unstarted" => $"{name} has not started",
            _ => $"{name} is not ready",
        };
    }
}
