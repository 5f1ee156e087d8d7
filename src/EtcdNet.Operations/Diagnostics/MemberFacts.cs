namespace EtcdNet.Operations.Diagnostics;

/// <summary>Values that are derived from the measurements of one member.</summary>
internal static class MemberFacts
{
    /// <summary>Returns the member's name, or its ID or URL if it has no name.</summary>
    public static string Name(this MemberReport member) => member.Member switch
    {
        { Name.Length: > 0 } => member.Member.Name,
        { ClientURLs.Count: > 0 } => member.Member.ClientURLs[0],
        _ => member.HexId(),
    };

    /// <summary>Returns the member's ID as etcdctl and metric labels write it.</summary>
    public static string HexId(this MemberReport member) => $"{member.Member.ID:x}";

    /// <summary>Returns the URL that commands should use for the member; null if it has none.</summary>
    public static string? Url(this MemberReport member) =>
        member.Endpoint ?? (member.Member.ClientURLs.Count > 0 ? member.Member.ClientURLs[0] : null);

    /// <summary>Whether the member responded to any request.</summary>
    public static bool Responds(this MemberReport member) => member.IsReachable || member.Status is not null;

    /// <summary>Whether the member was added but has never published its client URLs.</summary>
    public static bool IsUnstarted(this MemberReport member) =>
        !member.Responds() && member.Member.ClientURLs.Count == 0;

    /// <summary>Returns the member's <c>--etcdnet-role</c>; null if it does not report one.</summary>
    public static string? ConfiguredRole(this MemberReport member) =>
        member.Metrics?.All(MetricNames.Role).Find(static sample => sample.Value > 0)?.Label("role");

    /// <summary>Whether the member is a learner that is a replica by its own report, or else by the leader's.</summary>
    public static bool IsReplica(this MemberReport member, ClusterReport report) =>
        member.Member.IsLearner && (member.ConfiguredRole() is { } role
            ? role == "replica"
            : report.Members.Any(other => other.Metrics?.Value(MetricNames.Replica, "member", member.HexId()) > 0));

    /// <summary>Whether the member is a voter that reports the arbiter role.</summary>
    public static bool IsArbiter(this MemberReport member) =>
        !member.Member.IsLearner && member.ConfiguredRole() == "arbiter";

    /// <summary>Whether the member knows a leader; null if that is unknown.</summary>
    public static bool? HasLeader(this MemberReport member)
    {
        if (member.Status is { } status)
            return status.Leader != 0;
        return member.Metrics?.Value(MetricNames.HasLeader) is { } value ? value > 0 : null;
    }

    /// <summary>Whether the member has stopped serving, because its state disagrees with a majority.</summary>
    public static bool IsDiverged(this MemberReport member) => member.Metrics?.Value(MetricNames.Diverged) > 0;

    /// <summary>Returns the number of committed entries that the member has not applied; null if unknown.</summary>
    public static ulong? Lag(this MemberReport member, ClusterReport report)
    {
        // Only a voter knows what a learner has missed.
        if (!report.Members.Any(static other => other is { Status.IsLearner: false, Member.IsLearner: false }))
            return null;
        ulong committed = 0;
        foreach (MemberReport other in report.Members)
            committed = Math.Max(committed, other.Status?.RaftIndex ?? 0);
        return member.Status is { } status ? committed - Math.Min(committed, status.RaftAppliedIndex) : null;
    }

    /// <summary>Whether the member runs EtcdNet instead of etcd.</summary>
    public static bool IsEtcdNet(this MemberReport member) =>
        member.EtcdNetVersion is not null || member.Metrics?.Value(MetricNames.MemoryQuota) is not null;

    /// <summary>Returns the product and its version; empty if they are unknown.</summary>
    public static string Version(this MemberReport member) => member switch
    {
        { EtcdNetVersion: { } version } => $"EtcdNet {version}",
        { Status.Version: { Length: > 0 } version } => $"etcd {version}",
        { EtcdVersion: { } version } => $"etcd {version}",
        _ => "",
    };

    /// <summary>Returns the size that counts against the quota. Only etcd counts unused space.</summary>
    public static long SizeBytes(this MemberReport member) =>
        (member.IsEtcdNet() ? member.Status?.DbSizeInUse : member.Status?.DbSize) ?? 0;

    /// <summary>Returns the quota; 0 if it is unknown or disabled. Before 3.6, only the metrics have it.</summary>
    public static long QuotaBytes(this MemberReport member) => member.Status is { DbSizeQuota: > 0 } status
        ? status.DbSizeQuota
        : (long)Math.Max(member.Metrics?.Value(MetricNames.Quota) ?? 0, 0);

    /// <summary>Returns the seconds since a Unix time that the member reported, measured by its own clock.</summary>
    public static double SecondsSince(this MemberReport member, double unixTime, ClusterReport report) =>
        (report.Time.ToUnixTimeMilliseconds() / 1000d) + (member.Clock?.Value.TotalSeconds ?? 0) - unixTime;

    /// <summary>Returns the seconds since the member's process started; null if that is unknown.</summary>
    public static double? Uptime(this MemberReport member, ClusterReport report) =>
        member.Metrics?.Value(MetricNames.StartTime) is { } start
            ? Math.Max(member.SecondsSince(start, report), 0)
            : null;
}
