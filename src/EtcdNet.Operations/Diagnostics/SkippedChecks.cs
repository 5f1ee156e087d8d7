using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.Operations.Diagnostics;

/// <summary>Separates the checks that could not run from those that had nothing to examine.</summary>
internal static class SkippedChecks
{
    /// <summary>Describes the checks that could not run on every member, in one line per reason.</summary>
    public static IEnumerable<string> Summarize(IEnumerable<DoctorFinding> findings, ClusterReport report) => findings
        .Where(finding => finding.Severity == Finding.Skipped && !HasNothingToExamine(finding.Check, report))
        .GroupBy(Finding.SkipReason)
        .Select(static group =>
            $"{group.Key} ({string.Join(", ", group.Select(static finding => finding.Check).Distinct())})");

    // Only the harmless cases are listed, so that a new check is not hidden by default.
    private static bool HasNothingToExamine(string check, ClusterReport report) => IsFullyMeasured(report)
        && check switch
        {
            "divergence" or "peer-links" or "clock-offset" or "hash" => report.Members.Count == 1,
            // The metrics have too few samples, or no backup to report.
            "fsync-latency" or "peer-latency" or "backup-age" => true,
            "certificate-expiry" => !report.Members.Any(UsesTls),
            _ => false,
        };

    private static bool IsFullyMeasured(ClusterReport report) => report.MemberListError is null
        && report.Members.All(static member => member is { Status: not null, Metrics: not null });

    private static bool UsesTls(MemberReport member) => member.Member.ClientURLs.Concat(member.Member.PeerURLs).Any(
        static url => url.StartsWith("https:", StringComparison.OrdinalIgnoreCase)
            || url.StartsWith("unixs:", StringComparison.OrdinalIgnoreCase));
}
