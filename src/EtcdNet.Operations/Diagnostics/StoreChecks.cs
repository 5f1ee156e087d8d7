using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;

namespace EtcdNet.Operations.Diagnostics;

/// <summary>Checks the alarms, history and watchers of the key-value store.</summary>
internal static class StoreChecks
{
    public const string LosesHistory = "Compaction permanently discards older revisions, and cancels watches that "
        + "still need them.";

    private const long NeverCompactedLimit = 10_000;
    private const long RetainedLimit = 1_000_000;
    private const long RevisionsToKeep = 1000;

    public static List<DoctorFinding> Alarms(ClusterReport report)
    {
        List<DoctorFinding> findings = [];
        if (DivergedEtcd(report) is { } diverged)
        {
            findings.Add(diverged);
        }
        else if (Raisers(report, AlarmType.Corrupt) is { Length: > 0 } corrupt)
        {
            findings.Add(Finding.Problem("corrupt-alarm", Finding.Error, $"The CORRUPT alarm is active for {corrupt}.",
                "A member's data differs from that of the others, so the cluster rejects writes.",
                "Compare the hashes, and replace the member that differs, which discards its data. Only then run "
                + "'etcdnet alarm disarm'.", ShellCommand.Etcdnet(report, "endpoint hashkv --cluster -w table")));
        }
        if (Raisers(report, AlarmType.Nospace) is { Length: > 0 } full)
            findings.Add(SpaceChecks.NoSpace(report, full, mayDisarm: findings.Count == 0));
        if (findings.Count > 0)
            return findings;
        return [Revision(report) is null ? Finding.MissingStatus(report) : Finding.Pass("No alarm is active.")];
    }

    /// <summary>Returns the finding for a CORRUPT alarm of an etcd member beside EtcdNet voters, or null.</summary>
    public static DoctorFinding? DivergedEtcd(ClusterReport report)
    {
        MemberReport? etcd = report.Members.FirstOrDefault(member => member.Status is not null && !member.IsEtcdNet()
            && report.Alarms.Any(alarm => alarm.Alarm == AlarmType.Corrupt && alarm.MemberID == member.Member.ID));
        MemberReport? leader = RecoveryChecks.Leader(report);
        MemberReport? ours = report.Members.Where(static m => m.Responds() && m.IsEtcdNet() && !m.Member.IsLearner)
            .OrderBy(member => member != leader).FirstOrDefault();
        if (etcd is null || ours is null || leader is null)
            return null;
        // A new member gets its data from the leader, and an empty etcd member would apply the same entry again.
        return Finding.Problem("etcd-diverged", Finding.Error,
            $"The CORRUPT alarm is active for {Raisers(report, AlarmType.Corrupt)}, and {etcd.Name()} runs etcd.",
            "etcd applies some requests that EtcdNet rejects, so the cluster has stopped writes. The log of an EtcdNet "
            + "member names the request.",
            $"Save the data of {etcd.Name()}, which may have acknowledged writes that the others lack. Remove it while "
            + "an EtcdNet member leads, and add it again as an EtcdNet member with an empty data directory. Repeat "
            + "that for each member with the alarm. Only then run 'etcdnet alarm disarm'.",
            ShellCommand.Etcdnet(report, $"snapshot save {etcd.HexId()}.db", etcd) + " && "
            // With both endpoints, the move can be repeated if the removal fails.
            + (ours == leader ? "" : ShellCommand.Etcdnet(report, $"move-leader {ours.HexId()}", leader, ours) + " && ")
            + ShellCommand.Etcdnet(report, $"member remove {etcd.HexId()}", ours));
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
        return [Finding.Problem("uncompacted", Finding.Warning, measured,
            "Without regular compaction, old versions of keys accumulate until they fill the quota.",
            "Set --auto-compaction-retention, for example to 1h, on all members. If it is already set, wait until the "
            + "members have run for that long. Otherwise, the command compacts once and keeps "
            + $"the last {RevisionsToKeep:N0} revisions. {LosesHistory}",
            ShellCommand.Etcdnet(report, $"compaction {revision - RevisionsToKeep}"))];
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
            findings.Add(Finding.Problem("slow-watcher", Finding.Warning,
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

    /// <summary>Returns the newest revision that a member reports; null if none does.</summary>
    public static long? Revision(ClusterReport report)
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
    public static long? CompactRevision(ClusterReport report)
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
