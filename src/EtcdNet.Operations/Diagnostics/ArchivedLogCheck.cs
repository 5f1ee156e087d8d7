using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.Operations.Diagnostics;

/// <summary>Checks that the archived log (<c>--backup-log</c>) is current and has no recent gap.</summary>
internal static class ArchivedLogCheck
{
    private const double RecentGapSeconds = 3600;
    private const double LagSecondsMax = 300;

    public static List<DoctorFinding> Continuity(ClusterReport report)
    {
        if (report.Members.All(static member => member.Metrics is null))
            return [Finding.Missing(report, "metrics")];
        List<DoctorFinding> findings = [];
        bool isArchived = false;
        foreach (MemberReport member in report.Members)
        {
            foreach (MetricValue copied in member.Metrics?.All(MetricNames.BackupLogTime) ?? [])
            {
                isArchived = true;
                AddGap(member, copied.Label("target"), report, findings);
                AddLag(member, copied, report, findings);
            }
        }
        if (findings.Count > 0)
            return findings;
        return [Finding.Pass(isArchived
            ? "The archived log is current and had no gap in the last hour."
            : "No responding member archives its log.")];
    }

    private static void AddGap(MemberReport member, string target, ClusterReport report, List<DoctorFinding> findings)
    {
        double found = member.Metrics?.Value(MetricNames.BackupLogGapTime, "target", target) ?? 0;
        double age = Math.Max(member.SecondsSince(found, report), 0);
        if (found <= 0 || age >= RecentGapSeconds)
            return;
        findings.Add(Finding.Problem("archive-gap", Finding.Warning,
            $"{member.Name()} found a gap in its archived log ({target}) {Wording.Duration(age)} ago.",
            "The revisions between the gap and the next backup cannot be restored from this member's files.",
            "The member starts a new backup automatically, and its log names the cause. The command shows whether "
            + "another member's files cover the gap.", "etcdnet snapshot list LOCATION"));
    }

    private static void AddLag(
        MemberReport member, MetricValue copied, ClusterReport report, List<DoctorFinding> findings)
    {
        // The metric is 0 until the first copy after startup.
        double lag = copied.Value > 0 ? member.SecondsSince(copied.Value, report) : member.Uptime(report) ?? 0;
        if (lag <= LagSecondsMax)
            return;
        findings.Add(Finding.Problem("archive-behind", Finding.Warning,
            $"The archived log of {member.Name()} ({copied.Label("target")}) is {Wording.Duration(lag)} behind.",
            "Later writes cannot be restored from this destination yet, and the member's WAL grows meanwhile.",
            "The member's log names the cause, such as a full or unwritable destination.",
            ShellCommand.Log(report, member)));
    }
}
