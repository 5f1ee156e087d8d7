using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.Operations.Diagnostics;

/// <summary>Checks that scheduled backups keep up with their interval.</summary>
internal static class BackupCheck
{
    private const double GraceSeconds = 5;

    public static List<DoctorFinding> Age(ClusterReport report)
    {
        if (report.Members.All(static member => member.Metrics is null))
            return [Finding.Missing(report, "metrics")];
        List<Schedule> schedules =
        [
            .. report.Members.SelectMany(member => (member.Metrics?.All(MetricNames.BackupInterval) ?? [])
                .Select(interval => Read(member, interval, report))),
        ];
        if (schedules.Count == 0)
            return [NotScheduled(report)];
        double newest = double.PositiveInfinity;
        foreach (Schedule schedule in schedules.Where(static schedule => !schedule.IsOverdue))
            newest = Math.Min(newest, schedule.Age ?? newest);
        List<DoctorFinding> findings =
        [
            .. schedules.Where(static schedule => schedule.IsOverdue)
                .Select(schedule => Overdue(schedule, double.IsFinite(newest), report)),
        ];
        if (findings.Count > 0)
            return findings;
        return [double.IsFinite(newest)
            ? Finding.Pass($"The newest backup is {Wording.Duration(newest)} old.")
            : Finding.Skip("The first backup has not finished yet.")];
    }

    private static Schedule Read(MemberReport member, MetricValue interval, ClusterReport report)
    {
        string target = interval.Label("target");
        double Value(string name) => member.Metrics?.Value(name, "target", target) ?? 0;
        double saved = Value(MetricNames.BackupTime);
        double? age = saved > 0 ? member.SecondsSince(saved, report) : null;
        double failures = Value(MetricNames.BackupFailures);
        double limit = (2 * (interval.Value + Value(MetricNames.BackupDuration))) + GraceSeconds;
        bool isOverdue = age is null ? failures > 0 || member.Uptime(report) > limit : age > limit;
        return new Schedule(member, target, interval.Value, age, failures, isOverdue);
    }

    private static DoctorFinding Overdue(Schedule schedule, bool hasCurrentBackup, ClusterReport report)
    {
        string name = schedule.Member.Name();
        string measured = schedule.Age is { } age
            ? $"The last {schedule.Target} backup of {name} is {Wording.Duration(age)} old"
            : $"{name} has no {schedule.Target} backup";
        measured += $", but the interval is {Wording.Duration(schedule.Interval)}.";
        if (schedule.Failures > 0)
            measured += $" {Wording.Count(schedule.Failures, "attempt")} failed since startup.";
        return Finding.Problem("backup-overdue",
            schedule.Failures > 0 && !hasCurrentBackup ? Finding.Error : Finding.Warning, measured,
            hasCurrentBackup
                ? "Another backup is current, but this destination would restore older data."
                : "If the cluster's data is lost, so are the writes since the last backup.",
            "The member's log names the cause, such as a full or unwritable destination. Until it is fixed, save "
            + "snapshots manually.", ShellCommand.Etcdnet(report, "snapshot save backup.db"));
    }

    private static DoctorFinding NotScheduled(ClusterReport report)
    {
        if (!report.Members.Any(MemberFacts.IsEtcdNet))
            return Finding.Skip("etcd does not report backups.");
        if (report.Members.Any(static member => member.Metrics?.All(MetricNames.BackupFailures).Count > 0))
            return Finding.Skip("The members do not report their backup interval.");
        return Finding.Problem("no-backups", Finding.Info, "No responding member has scheduled backups.",
            "Replication does not protect against an accidental deletion or the loss of all members.",
            "Unless another tool saves snapshots, set --backup-dir or --backup-s3-bucket, and do not set "
            + "--backup-interval to 0. The command saves one snapshot now.",
            ShellCommand.Etcdnet(report, "snapshot save backup.db"));
    }

    /// <summary>The backups of one member to one destination. Times are in seconds.</summary>
    private sealed record Schedule(
        MemberReport Member, string Target, double Interval, double? Age, double Failures, bool IsOverdue);
}
