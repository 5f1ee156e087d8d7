using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.Operations.Diagnostics;

/// <summary>Checks whether requests queue on a member because it lacks CPU time.</summary>
internal static class SaturationCheck
{
    public static List<DoctorFinding> Cpu(ClusterReport report)
    {
        if (report.Members.All(static member => StateOf(member) is null))
            return [Finding.Missing(report, "the time that it waits for a CPU")];
        List<DoctorFinding> findings =
        [
            .. report.Members.Where(static member => StateOf(member) is { Value: > 0 })
                .Select(member => Saturated(member, report)),
        ];
        return findings.Count > 0
            ? findings
            : [Finding.Pass("No member lacks CPU time.",
                report.Members.Where(static member => StateOf(member) is null && !member.IsUnstarted()))];
    }

    private static MetricValue? StateOf(MemberReport member) =>
        member.Metrics?.All(MetricNames.CpuSaturated).FirstOrDefault();

    private static DoctorFinding Saturated(MemberReport member, ClusterReport report) => Finding.Problem(
        "cpu-saturated", Finding.Warning, $"{member.Name()} lacks CPU time, so its requests queue.",
        "Requests become slow and can time out, and a saturated leader delays the writes of all members.",
        "First give the member more cores or a higher CPU limit, or stop other busy processes on its host. "
        + "If that is not enough, move watchers and serializable reads to replicas. Then check again.",
        SettingsChecks.CheckAgain(report));
}
