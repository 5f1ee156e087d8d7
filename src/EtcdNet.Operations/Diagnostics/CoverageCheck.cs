using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.Operations.Diagnostics;

/// <summary>
/// Reports the essential measurements that are missing, so that a run without errors has examined the whole cluster.
/// Members that are down or stalled have their own findings.
/// </summary>
internal static class CoverageCheck
{
    private const string Why = "What was not checked may be broken, so this run does not show a healthy cluster.";

    public static List<DoctorFinding> Measurements(ClusterReport report)
    {
        if (!report.Members.Any(MemberFacts.Responds))
            return [Finding.Skip("No member responds.")];
        List<DoctorFinding> findings = [];
        if (report.SilentEndpoints.Count > 0)
        {
            findings.Add(Finding.Problem("endpoint-unchecked", Finding.Error,
                Wording.Sentence($"Some endpoints could not be checked: {string.Join("; ", report.SilentEndpoints)}"),
                Why, "Start the server at that address, or correct --endpoints. The command lists the members' URLs.",
                ShellCommand.Etcdnet(report, "member list --consistency s -w table")));
        }
        IGrouping<string?, MemberReport>[] causes =
        [
            .. report.Members.Where(member => member.Responds() && !member.IsStalled()
                    && !ProgressChecks.IsBehind(member, report))
                .GroupBy(static member => member.Status is null ? member.Error ?? "no status" : member.ReadError)
                .Where(static group => group.Key is not null),
        ];
        string[] gaps = [.. causes.Select(static group => $"{Wording.Names(group)}: {group.Key}")];
        if (gaps.Length == 0 && report.MemberListError is { } error)
            gaps = [$"the member list: {error}"];
        if (gaps.Length > 0)
        {
            // The console has no exit code, and can never measure an etcd member.
            bool isMinor = report.IsFromPeerPorts
                || (report.MemberListError is null && causes.All(group => group.All(m => m.IsReplica(report))));
            findings.Add(Finding.Problem("member-unchecked", isMinor ? Finding.Warning : Finding.Error,
                Wording.Sentence($"Could not check {string.Join("; ", gaps)}"), Why,
                "Resolve any other error first, and list the client URLs of all members in --endpoints. With "
                + "authentication, the doctor needs a quorum and a user that has the root role.",
                NextCommand(report)));
        }
        return findings.Count > 0
            ? findings
            : [Finding.Pass("Every responding member provided its status and metrics.",
                report.Members.Where(static member => member.Responds() && (member.Metrics is null
                    || member.Status is null)))];
    }

    // A login needs a leader. Without one, the member's log names the peers that it cannot reach.
    private static string NextCommand(ClusterReport report) =>
        report.Members.Where(MemberFacts.Responds).All(static member => member.HasLeader() == false)
            ? ShellCommand.Log(report, report.Members.First(MemberFacts.Responds))
            : ShellCommand.Etcdnet(report, "doctor" + (report.IsAuthEnabled == true ? " --user root" : ""));
}
