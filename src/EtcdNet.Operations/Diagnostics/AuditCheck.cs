using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.Operations.Diagnostics;

/// <summary>Checks that the audit of key changes has no gaps, if the cluster uses it.</summary>
internal static class AuditCheck
{
    public static List<DoctorFinding> Gaps(ClusterReport report)
    {
        MemberReport[] measured = [.. report.Members.Where(static member => member.Metrics is not null)];
        if (measured.Length == 0)
            return [Finding.Missing(report, "its metrics")];
        MemberReport[] auditing = [.. measured.Where(static m => m.Metrics!.Value(MetricNames.AuditEnabled) > 0)];
        if (auditing.Length == 0)
            return [Finding.Pass("The members do not audit key changes.")];
        List<DoctorFinding> findings = [];
        if (auditing.Length < measured.Length)
        {
            findings.Add(Finding.Problem("audit-missing", Finding.Warning,
                $"Key changes are audited on {Wording.Names(auditing)}, but not on "
                + $"{Wording.Names(measured.Except(auditing))}.",
                "Only the member that receives a write records it, so the audit logs omit some changes.",
                "Restart the other members with --etcdnet-audit-log, one at a time. etcd and earlier versions of "
                + "EtcdNet cannot audit, so upgrade them first. Then check again.", SettingsChecks.CheckAgain(report)));
        }
        foreach (MemberReport member in auditing)
        {
            if (member.Metrics!.Value(MetricNames.AuditDropped) is not (> 0 and var dropped))
                continue;
            findings.Add(Finding.Problem("audit-dropped", Finding.Warning,
                $"{member.Name()} has dropped {Wording.Count(dropped, "audit line")} since it started.",
                "The audit log omits those changes.",
                "Check that the output of --etcdnet-audit-log is writable, has space and keeps up; the member's log "
                + "names any error. A restart resets the count. Then check again.", SettingsChecks.CheckAgain(report)));
        }
        return findings.Count > 0 ? findings : [Finding.Pass("The members audit key changes without gaps.")];
    }
}
