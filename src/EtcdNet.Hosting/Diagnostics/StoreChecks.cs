using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;

namespace EtcdNet.Hosting.Diagnostics;

/// <summary>Checks the alarms, size, history and watchers of the key-value store.</summary>
internal static class StoreChecks
{
    public const int QuotaWarningPercent = 80;
    private const int QuotaErrorPercent = 95;
    private const long NeverCompactedLimit = 10_000;
    private const long RetainedLimit = 1_000_000;
    private const long RevisionsToKeep = 1000;
    private const string LosesHistory = "Compaction permanently discards older revisions, and cancels watches that "
        + "still need them.";

    public static List<DoctorFinding> Alarms(ClusterReport report)
    {
        List<DoctorFinding> findings = [];
        if (Raisers(report, AlarmType.Corrupt) is { Length: > 0 } corrupt)
        {
            findings.Add(Finding.Problem(Finding.Error, $"The CORRUPT alarm is active for {corrupt}.",
                "A member's data differs from that of the others, so the cluster rejects writes.",
                "Compare the hashes, and replace the member that differs, which discards its data. Only then run "
                + "'etcdctl alarm disarm'.", ShellCommand.Etcdctl(report, "endpoint hashkv --cluster -w table")));
        }
        if (Raisers(report, AlarmType.Nospace) is { Length: > 0 } full)
        {
            // Disarming clears all alarms, which must not happen while a member is corrupted.
            string disarm = findings.Count > 0 ? "" : " && " + ShellCommand.Etcdctl(report, "alarm disarm");
            findings.Add(Finding.Problem(Finding.Error, $"The NOSPACE alarm is active for {full}.",
                "The cluster rejects puts and new leases until the alarm is cleared.",
                "Raise the limit that the member's log names, or delete keys, compact and defragment. Then clear the "
                + $"alarm. {RecoveryChecks.DisarmOutlook(report)} {LosesHistory}", Reclaim(report) + disarm));
        }
        if (findings.Count > 0)
            return findings;
        return [Revision(report) is null ? Finding.MissingStatus(report) : Finding.Pass("No alarm is active.")];
    }

    public static List<DoctorFinding> Quota(ClusterReport report)
    {
        List<DoctorFinding> findings = [];
        (double highest, string fullest) = (-1, "");
        foreach (MemberReport member in report.Members)
        {
            if (member.Status is not null)
                Measure(member, member.SizeBytes(), member.QuotaBytes(), "storage", "--quota-backend-bytes");
            if (member.Metrics?.Value(MetricNames.MemoryUsed) is { } memory)
            {
                double limit = member.Metrics.Value(MetricNames.MemoryQuota) ?? 0;
                Measure(member, memory, limit, "memory", "--etcdnet-memory-quota-bytes");
            }
        }
        if (findings.Count > 0)
            return findings;
        // The memory quota alone does not show that the store has space.
        if (report.Members.All(static member => member.Status is null))
            return [Finding.MissingStatus(report)];
        return [highest < 0 ? Finding.Missing(report, "its size and quota") : Finding.Pass(fullest)];

        void Measure(MemberReport member, double used, double quota, string kind, string flag)
        {
            if (quota <= 0)
                return;
            string measured = $"{member.Name()} uses {Wording.Size(used)} of its {Wording.Size(quota)} {kind} quota "
                + $"({Wording.Percent(used, quota)}).";
            if (used / quota > highest)
                (highest, fullest) = (used / quota, measured);
            if (used * 100 < quota * QuotaWarningPercent)
                return;
            findings.Add(Finding.Problem(used * 100 >= quota * QuotaErrorPercent ? Finding.Error : Finding.Warning,
                measured, "When a member reaches a quota, the whole cluster rejects puts and new leases.",
                $"Raise {flag}, or delete keys ('etcdnet usage' shows the largest), compact and defragment. "
                + LosesHistory, Reclaim(report)));
        }
    }

    public static List<DoctorFinding> Compaction(ClusterReport report)
    {
        if (Revision(report) is not { } revision)
            return [Finding.MissingStatus(report)];
        if (CompactRevision(report) is not { } compacted)
            return [Finding.Missing(report, "its compaction revision")];
        long retained = Math.Max(revision - compacted, 0);
        string measured = compacted == 0
            ? $"The store has {Wording.Count(retained, "revision")} and has never been compacted."
            : $"The store has {Wording.Count(retained, "revision")} since the compaction at revision {compacted}.";
        if (retained < (compacted == 0 ? NeverCompactedLimit : RetainedLimit))
            return [Finding.Pass(measured)];
        return [Finding.Problem(Finding.Warning, measured,
            "Without regular compaction, old versions of keys accumulate until they fill the quota.",
            "Set --auto-compaction-retention, for example to 1h, on all members. The command compacts once and keeps "
            + $"the last {RevisionsToKeep:N0} revisions. {LosesHistory}",
            ShellCommand.Etcdctl(report, $"compaction {revision - RevisionsToKeep}"))];
    }

    public static List<DoctorFinding> SlowWatchers(ClusterReport report)
    {
        if (report.Members.All(static member => member.Metrics?.Value(MetricNames.SlowWatchers) is null))
            return [Finding.Missing(report, "metrics")];
        List<DoctorFinding> findings = [];
        foreach (MemberReport member in report.Members)
        {
            if (member.Metrics?.Value(MetricNames.SlowWatchers) is not { } count || count < 1)
                continue;
            findings.Add(Finding.Problem(Finding.Warning,
                $"{member.Name()} has {Wording.Count(count, "slow watcher")}.",
                "A slow watcher sees stale data, and is canceled if a compaction overtakes it.",
                "A new watch may only be catching up. If this persists, fix or restart the client that does not read "
                + "its events. On the member's host, its connection has a large Send-Q or a high bytes_sent."
                + (member.IsEtcdNet() ? " The console's Clients view lists each client's watches." : ""),
                "ss -tinp state established"));
        }
        return findings.Count > 0 ? findings : [Finding.Pass("No watcher is behind.")];
    }

    private static string Raisers(ClusterReport report, AlarmType type) => string.Join(", ", report.Alarms
        .Where(alarm => alarm.Alarm == type)
        .Select(alarm => report.Members.FirstOrDefault(member => member.Member.ID == alarm.MemberID)?.Name()
            ?? (alarm.MemberID == 0 ? "the cluster" : $"member {alarm.MemberID:x}")));

    /// <summary>Returns the commands that free unused space. Compacting at the same revision twice fails.</summary>
    private static string Reclaim(ClusterReport report)
    {
        MemberReport[] voters = [.. report.Members.Where(static m => m.Responds() && !m.Member.IsLearner)];
        string defragment = ShellCommand.Etcdctl(report, "defrag --command-timeout 5m", voters);
        return Revision(report) is { } revision && revision > (CompactRevision(report) ?? 0)
            ? ShellCommand.Etcdctl(report, $"compaction {revision} --physical") + " && " + defragment
            : defragment;
    }

    private static long? Revision(ClusterReport report)
    {
        long? newest = null;
        foreach (MemberReport member in report.Members)
        {
            if (member.Status is { } status)
                newest = Math.Max(newest ?? 0, status.Header?.Revision ?? 0);
        }
        return newest;
    }

    /// <summary>Returns the revision of the last compaction: 0 if there was none, or null if it is unknown.</summary>
    private static long? CompactRevision(ClusterReport report)
    {
        long? newest = report.CompactRevision is { } known ? Math.Max(known, 0) : null;
        foreach (MemberReport member in report.Members)
        {
            if (((long?)member.Metrics?.Value(MetricNames.CompactRevision) ?? member.Hash?.CompactRevision) is { } at)
                newest = Math.Max(newest ?? 0, at);
        }
        return newest;
    }
}
