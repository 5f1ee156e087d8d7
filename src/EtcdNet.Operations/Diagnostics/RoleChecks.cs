using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.Operations.Diagnostics;

/// <summary>Checks the replicas and arbiters. No finding is an error, because the voters work regardless.</summary>
internal static class RoleChecks
{
    /// <summary>Why a problem of a replica matters.</summary>
    public const string OnlyItsClients = "This affects the replica's own clients, but not the voters or the quorum.";

    private const double LeadSecondsMax = 60;

    public static List<DoctorFinding> Roles(ClusterReport report)
    {
        if (report.MemberListError is not null)
            return [Finding.Skip("The member list is unknown.")];
        MemberReport[] replicas = [.. report.Members.Where(member => member.IsReplica(report))];
        MemberReport[] voters = [.. report.Members.Where(static member => !member.Member.IsLearner)];
        MemberReport[] arbiters = Array.FindAll(voters, MemberFacts.IsArbiter);
        DoctorFinding?[] findings =
        [
            .. replicas.Select(replica => Unavailable(replica, report)),
            .. report.Members.Select(member => Ignored(member, report)),
            NoSlot(replicas.Length, voters, report),
            Leading(voters, report),
            // With fewer than three voters, as during a replacement, the remedy is another voter.
            voters.Length < 3 || arbiters.Length * 2 < voters.Length ? null : Finding.Problem(
                "too-many-arbiters", Finding.Warning,
                $"At least half of the voting members are arbiters: {Wording.Names(arbiters)}.",
                "Every write then waits for an arbiter, and one failure can leave only arbiters to lead.",
                "Remove --etcdnet-role from enough of them, and restart them one at a time. Then check again.",
                SettingsChecks.CheckAgain(report)),
        ];
        if (findings.OfType<DoctorFinding>().ToList() is [_, ..] problems)
            return problems;
        var lags = replicas.Select(m => m.Lag(report) is { } lag ? $" The lag of {m.Name()} is {lag:N0}." : "");
        return [Finding.Pass($"The cluster has {Wording.Count(replicas.Length, "replica")} and "
            + $"{Wording.Count(arbiters.Length, "arbiter")}.{string.Concat(lags)}"
            + (replicas.Length > 0 && LearnerLimit(voters) is null ? " The learner limit is unknown." : ""))];
    }

    /// <summary>Turns a finding about one member into a warning about its clients if the member is a replica.</summary>
    public static DoctorFinding About(this DoctorFinding finding, MemberReport member, ClusterReport report)
    {
        if (member.IsReplica(report))
            (finding.Severity, finding.Why) = (Finding.Warning, OnlyItsClients);
        return finding;
    }

    private static DoctorFinding? Unavailable(MemberReport replica, ClusterReport report)
    {
        // Other checks explain these states. Without a leader, the replica may have the last copy of the data.
        if (replica.IsWaiting || replica.IsStalled() || replica.IsDiverged()
            || (replica.Responds() && RecoveryChecks.Leader(report) is null))
            return null;
        string behind = replica.Lag(report) is > 0 and var lag ? $", and is {lag:N0} entries behind" : "";
        string? state = !replica.Responds() ? $"is unreachable: {replica.Error ?? "no response"}"
            : replica.HasLeader() == false ? "has no leader" + behind
            : ProgressChecks.Lags(replica, report) ? "does not keep up" + behind
            : null;
        return state is null ? null : Finding.Problem("replica-unavailable", Finding.Warning,
            Wording.Sentence($"The replica {replica.Name()} {state}"), OnlyItsClients,
            "Start it if it is stopped. Otherwise check its disk and its link to the voters, and read the log on its "
            + $"host. If it is no longer needed, run 'etcdnet member remove {replica.HexId()}'.",
            ShellCommand.Log(report, replica));
    }

    private static DoctorFinding? Ignored(MemberReport member, ClusterReport report)
    {
        bool isExcluded = report.Members.SelectMany(static m => m.Metrics?.All(MetricNames.AutoPromoteBlocked) ?? [])
            .Any(blocker => blocker.Label("member") == member.HexId() && blocker.Label("reason") == "excluded");
        (string What, string Why)? state = (member.ConfiguredRole(), member.Member.IsLearner) switch
        {
            ("replica", false) => ("a voter", "It counts toward the quorum, so writes may wait for it."),
            ("arbiter", true) when isExcluded => ("a permanent learner", "It does not vote, so it cannot break a tie."),
            _ => null,
        };
        return state is not var (what, why) ? null : Finding.Problem("role-ignored", Finding.Warning,
            $"{member.Name()} has the role {member.ConfiguredRole()}, which has no effect on {what}.", why,
            "Restart it without --etcdnet-role. " + (member.Member.IsLearner
                ? "If it is meant to be an arbiter, promote it instead."
                : "If it is meant to be a replica of other voters, remove it and add it again as an empty learner.")
            + " Then check again.", SettingsChecks.CheckAgain(report));
    }

    private static DoctorFinding? NoSlot(int replicas, MemberReport[] voters, ClusterReport report)
    {
        if (replicas == 0 || LearnerLimit(voters) is not { } limit || replicas < limit)
            return null;
        (string where, string command) = LocalAdvice.Change(report, ("max-learners", $"{replicas + 1}"));
        (string fix, command) = voters.Any(IsEtcd35)
            ? ("etcd 3.5 allows only one learner. Upgrade or migrate the voters, and raise --max-learners. Until then, "
                + "remove the replica before you replace a voter.", ShellCommand.Etcdnet(report, "migrate plan"))
            : ($"Restart all members, one at a time, with a higher --max-learners. {where}", command);
        return Finding.Problem("no-learner-slot", Finding.Warning,
            $"The cluster has {Wording.Count(replicas, "replica")}, and allows {Wording.Count(limit, "learner")}.",
            "The replacement of a voter joins as a learner, so a replica must be removed first.", fix, command);
    }

    private static int? LearnerLimit(MemberReport[] voters) => voters.Any(IsEtcd35) ? 1 : voters
        .SelectMany(static voter => voter.Settings?.Shared ?? []).Where(static each => each.Flag == "max-learners")
        .Min(static each => int.TryParse(each.Summary, out int limit) ? limit : (int?)null);

    private static bool IsEtcd35(MemberReport member) =>
        member.Version().StartsWith("etcd 3.5.", StringComparison.Ordinal);

    private static DoctorFinding? Leading(MemberReport[] voters, ClusterReport report)
    {
        MemberReport[] fit =
            [.. QuorumChecks.Reliable(report).Where(static m => m.Status is not null && !m.IsArbiter())];
        if (RecoveryChecks.Leader(report) is not { } leader || !leader.IsArbiter()
            || Array.Find(fit, one => voters.All(other => LinkChecks.IsSound(one, other) || other == one))
                is not { } successor)
        {
            return null;
        }
        // No member reports when a leadership began, but one that has seen a single leader shows it by its uptime.
        bool isLong = fit.Any(voter => voter.Metrics?.Value(MetricNames.LeaderChanges) == 1
            && voter.Uptime(report) > LeadSecondsMax);
        return Finding.Problem("arbiter-leads", isLong ? Finding.Warning : Finding.Info,
            $"The arbiter {leader.Name()} {(isLong ? "has led for over a minute" : "leads, for an unknown time")}, "
            + $"although {successor.Name()} is healthy.", "Every write and linearizable read passes through it.",
            "It normally hands over within seconds. If it does not, read its log, and move the leadership.",
            ShellCommand.Etcdnet(report, $"move-leader {successor.HexId()}", leader));
    }
}
