using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.Operations.Diagnostics;

/// <summary>Checks that each member advances: by its own report, or else by its reads and its applied index.</summary>
internal static class ProgressChecks
{
    private const string StallPrefix = "etcdnet: stalled: ";

    // Members are measured at slightly different times, so a member that keeps up can appear to be behind.
    private const ulong LagMax = 10_000;

    private const string Why = "Its clients get errors or stale data, and it cannot take the place of a failed member.";

    public static List<DoctorFinding> Progress(ClusterReport report)
    {
        // Commits wait for the WALs of a majority, so a stalled WAL explains the stalled commits of other members.
        bool hasStalledWal = report.Members.Any(m => m.StalledStages().Contains("wal") && !m.IsReplica(report));
        List<DoctorFinding> findings = [];
        foreach (MemberReport member in report.Members)
        {
            if (member.IsStalled() && !(hasStalledWal && member.StalledStages() is ["commit"]))
                findings.Add(Stalled(member, report).About(member, report));
            else if (!member.IsStalled() && IsBehind(member, report))
                findings.Add(Behind(member, report));
        }
        if (findings.Count > 0)
            return findings;
        if (report.Members.All(static member => member.Status is null))
            return [Finding.MissingStatus(report)];
        return [Finding.Pass("No member is stalled or far behind.", report.Members.Where(static member =>
            !member.IsUnstarted() && (member.Status is not { Leader: not 0 } || member.CanRead == false)))];
    }

    /// <summary>Returns the stages that a member's metrics report as stalled.</summary>
    public static string[] StalledStages(this MemberReport member) =>
    [
        .. (member.Metrics?.All(MetricNames.Stalled) ?? []).Where(static sample => sample.Value > 0)
            .Select(static sample => sample.Label("stage")),
    ];

    /// <summary>Whether a member itself reports a stall. etcd never does.</summary>
    public static bool IsStalled(this MemberReport member) =>
        member.StalledStages().Length > 0 || Explanations(member).Any();

    /// <summary>Whether a voter has a leader, but does not keep up with the other members.</summary>
    public static bool IsBehind(MemberReport member, ClusterReport report) =>
        !member.Member.IsLearner && Lags(member, report);

    /// <summary>Whether a voter or replica has a leader, but does not keep up with the other members.</summary>
    public static bool Lags(MemberReport member, ClusterReport report)
    {
        if (member.HasLeader() != true || member.IsDiverged() || member.CanRead == true)
            return false;
        return member.CanRead == false
            ? report.Members.Any(static other => other.CanRead == true)
            : member.Lag(report) > LagMax;
    }

    private static IEnumerable<string> Explanations(MemberReport member) => (member.Status?.Errors ?? [])
        .Where(static error => error.StartsWith(StallPrefix, StringComparison.Ordinal))
        .Select(static error => error[StallPrefix.Length..].TrimEnd('.'));

    private static DoctorFinding Stalled(MemberReport member, ClusterReport report)
    {
        (string name, string[] stages) = (member.Name(), member.StalledStages());
        string details = string.Join("; ", Explanations(member));
        string waits = string.Join(", ", stages.Select(stage =>
            details.Length == 0 && member.Metrics!.Value(MetricNames.StageWait, "stage", stage) is { } seconds
                ? $"{stage} for {Wording.Duration(seconds)}"
                : stage));
        string measured = $"{name} is stalled{(waits.Length > 0 ? $" (stage {waits})" : "")}"
            + (details.Length > 0 ? $": {details}." : ".")
            + (member.Metrics?.Value(MetricNames.Redirecting) > 0 ? " It sends its clients to other members." : "");
        if (stages.Contains("wal") || stages.Contains("apply"))
        {
            return Finding.Problem("stalled-disk", Finding.Error, measured, Why,
                $"On the member's host, check the disk of the {(stages.Contains("wal") ? "WAL" : "data directory")} "
                + "for errors, throttling and a frozen file system. The member continues as soon as the disk responds; "
                + "a restart does not help. If the disk has failed, replace the member.", ShellCommand.KernelLog);
        }
        return stages.Contains("raft")
            ? Finding.Problem("stalled-raft", Finding.Error, measured, Why,
                "Its Raft loop does not run. Check the member's host for swapping and CPU limits, then restart it.",
                ShellCommand.Service(report, "restart", member))
            : Finding.Problem("stalled-commit", Finding.Error, measured, Why,
                "Check the network between the member and its peers, and the disks of the other members. Read the log "
                + "on its host.", ShellCommand.Log(report, member));
    }

    private static DoctorFinding Behind(MemberReport member, ClusterReport report)
    {
        ulong? applied = member.Status?.RaftAppliedIndex, later = member.Recheck?.Again.Status?.RaftAppliedIndex;
        bool isStuck = member.CanRead == false && !(later > applied);
        string measured = member.CanRead == false
            ? $"A linearizable read fails on {member.Name()}, but succeeds on other members."
            : $"{member.Name()} does not keep up.";
        if (member.Lag(report) is > 0 and var lag)
        {
            measured += $" Its applied index is {lag:N0} behind"
                + (later is null ? "." : isStuck ? " and does not advance." : ", but advances.");
        }
        return Finding.Problem("behind", isStuck ? Finding.Error : Finding.Warning, measured, Why,
            "If it has just started, wait until it has caught up. Otherwise check the member's disk and its link "
            + "to the leader, and read the log on its host.", ShellCommand.Log(report, member));
    }
}
