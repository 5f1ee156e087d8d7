using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;

namespace EtcdNet.Operations.Diagnostics;

/// <summary>Computes the rows of the status table.</summary>
internal static class ClusterSummary
{
    /// <summary>Returns one row per member, ordered by name. Members without a name come last.</summary>
    public static IReadOnlyList<MemberSummary> Of(ClusterReport report)
    {
        ulong term = 0;
        foreach (MemberReport member in report.Members)
            term = Math.Max(term, member.Status is { Leader: not 0 } status ? status.RaftTerm : 0);
        return
        [
            .. report.Members.Concat(report.Joiners)
                .OrderBy(static member => member.Member.Name.Length > 0 ? "0" + member.Member.Name : "1",
                    StringComparer.Ordinal)
                .Select(member => Summarize(member, report, term)),
        ];
    }

    private static MemberSummary Summarize(MemberReport member, ClusterReport report, ulong term)
    {
        string assigned = member.IsReplica(report) ? "replica" : member.IsArbiter() ? "arbiter" : "";
        string role = Role(member, term);
        var summary = new MemberSummary
        {
            Id = member.Member.ID,
            Name = member.Member.Name,
            Role = role is "learner" or "follower" && assigned.Length > 0 ? assigned : role,
            AssignedRole = assigned,
            ClientUrls = { member.Member.ClientURLs },
            Version = member.Version(),
            SizeBytes = member.SizeBytes(),
            QuotaBytes = member.QuotaBytes(),
            Error = member.Error ?? "",
            StalledStages = { member.StalledStages() },
        };
        if (member.Lag(report) is { } lag)
            summary.Lag = lag;
        foreach (AlarmMember alarm in report.Alarms)
        {
            // An alarm of a removed member still affects the cluster, so show it on every member.
            bool applies = alarm.MemberID == member.Member.ID
                || !report.Members.Any(other => other.Member.ID == alarm.MemberID);
            string name = alarm.Alarm == AlarmType.Corrupt ? "CORRUPT" : "NOSPACE";
            if (applies && alarm.Alarm != AlarmType.None && !summary.Alarms.Contains(name))
                summary.Alarms.Add(name);
        }
        foreach (MetricValue backup in member.Metrics?.All(MetricNames.BackupTime) ?? [])
            summary.LastBackup = Math.Max(summary.LastBackup, (long)backup.Value);
        return summary;
    }

    private static string Role(MemberReport member, ulong term)
    {
        if (!member.Responds())
            return member.IsWaiting ? "waiting" : member.IsUnstarted() ? "unstarted" : "unreachable";
        if (member.Member.IsLearner || member.Status is { IsLearner: true })
            return "learner";
        if (member.Status is not { } status)
            return "unknown";
        // A deposed leader reports itself as the leader until it learns of the later term.
        return status.Leader == member.Member.ID && status.RaftTerm == term ? "leader" : "follower";
    }
}
