using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.Operations.Diagnostics;

/// <summary>Checks the policy file's reloads, rejections and prefix quotas.</summary>
internal static class PolicyCheck
{
    private const string ReloadSuccessful = "etcdnet_policy_last_reload_successful";
    private const string LastRejection = "etcdnet_policy_last_rejection_timestamp_seconds";
    private const string QuotaLimit = "etcdnet_policy_quota_limit";
    private const string QuotaUsed = "etcdnet_policy_quota_used";
    private const double NearlyFull = 0.8;
    private const double RecentSeconds = 600;

    /// <summary>Whether this check reads a metric family.</summary>
    public static bool Uses(string familyName) =>
        familyName is ReloadSuccessful or LastRejection or QuotaLimit or QuotaUsed;

    public static List<DoctorFinding> Limits(ClusterReport report)
    {
        List<MemberReport> members = [.. report.Members.Where(static member => member.Metrics is not null)];
        if (members.Count == 0)
            return [Finding.Missing(report, "metrics")];
        List<MemberReport> without = members.FindAll(static member => member.Metrics!.Value(ReloadSuccessful) is null);
        if (without.Count == members.Count)
            return [Finding.Pass("No policy file is configured.")];
        List<DoctorFinding> findings = [];
        if (without.Count > 0)
        {
            findings.Add(Finding.Problem("policy-missing",
                Finding.Warning, $"No policy file is in force on {Wording.Names(without)}.",
                "Clients of those members are not subject to any limit or quota.",
                "Give every member the same --etcdnet-policy-file.",
                "etcdnet config check --etcdnet-policy-file FILE"));
        }
        HashSet<string> reportedQuotas = [];
        foreach (MemberReport member in members)
        {
            AddFailedReload(member, findings);
            AddQuotas(member, report, reportedQuotas, findings);
            AddRejections(member, report, findings);
        }
        return findings.Count > 0 ? findings : [Finding.Pass("No limit was reached recently.")];
    }

    private static void AddFailedReload(MemberReport member, List<DoctorFinding> findings)
    {
        if (member.Metrics!.Value(ReloadSuccessful) != 0)
            return;
        findings.Add(Finding.Problem("policy-invalid",
            Finding.Warning, $"{member.Name()} cannot reload its policy file.",
            "The previous policy stays in force, but the member cannot restart until the file is valid.",
            "Correct the file. The member's log names the error.", "etcdnet config check --etcdnet-policy-file FILE"));
    }

    private static void AddQuotas(
        MemberReport member, ClusterReport report, HashSet<string> reported, List<DoctorFinding> findings)
    {
        List<MetricValue> usage = member.Metrics!.All(QuotaUsed);
        foreach (MetricValue limit in member.Metrics.All(QuotaLimit))
        {
            string prefix = limit.Label("prefix"), resource = limit.Label("resource");
            MetricValue? used = usage.Find(
                sample => sample.Label("prefix") == prefix && sample.Label("resource") == resource);
            if (used is not { Value: > 0 } || used.Value < limit.Value * NearlyFull
                || !reported.Add($"{resource} {prefix}"))
            {
                continue;
            }
            string amount = resource == "bytes"
                ? $"{Wording.Size(used.Value)} of {Wording.Size(limit.Value)}"
                : $"{used.Value:N0} of {Wording.Count(limit.Value, "key")}";
            findings.Add(Finding.Problem("prefix-full", used.Value >= limit.Value ? Finding.Error : Finding.Warning,
                $"The prefix \"{prefix}\" uses {amount}.", "Writes that would exceed the quota are rejected.",
                "Delete keys under the prefix, or raise its quota in the policy file.",
                ShellCommand.Etcdnet(report, "usage")));
        }
    }

    private static void AddRejections(MemberReport member, ClusterReport report, List<DoctorFinding> findings)
    {
        List<string> limits =
        [
            .. member.Metrics!.All(LastRejection)
                .Where(sample => member.SecondsSince(sample.Value, report) < RecentSeconds)
                .Select(static sample => $"{sample.Label("limit")} of \"{sample.Label("entry")}\""),
        ];
        if (limits.Count == 0)
            return;
        findings.Add(Finding.Problem("requests-rejected", Finding.Warning,
            $"{member.Name()} rejected requests in the last {Wording.Duration(RecentSeconds)}: "
            + $"{string.Join(", ", limits)}.",
            "The affected clients receive ResourceExhausted.",
            "Fix the client, or raise the limit in the policy file.",
            $"{ShellCommand.Curl(report, member, "/metrics")} | grep etcdnet_policy_rejections_total"));
    }
}
