using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.Operations.Diagnostics;

/// <summary>Checks whether a member has found corruption in its store.</summary>
internal static class IntegrityCheck
{
    public static List<DoctorFinding> Stores(ClusterReport report)
    {
        if (report.Members.All(static member => member.Metrics is null))
            return [Finding.Missing(report, "metrics")];
        List<DoctorFinding> findings = [];
        foreach (MemberReport member in report.Members)
        {
            if (member.Metrics?.Value(MetricNames.StoreCorrupted) is not > 0)
                continue;
            findings.Add(Finding.Problem("store-corrupted",
                Finding.Error, $"The store of {member.Name()} is corrupted.",
                "Requests and backups that need the corrupted records fail on this member, and it may exit.",
                "Check the disk; the log names the file. If other members are intact, restart this member, and it "
                + "fetches their state. If it is the only member, first copy the readable keys, because it may not "
                + "start again.", ShellCommand.Log(report, member)));
        }
        return findings.Count > 0 ? findings : [Finding.Pass("No member reports a corrupted store.")];
    }
}
