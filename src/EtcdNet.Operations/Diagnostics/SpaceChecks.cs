using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.Operations.Diagnostics;

/// <summary>
/// Checks the limits that raise NOSPACE: disk space, the storage quota and the memory quota. It advises defragmentation
/// or compaction only if that frees enough, and otherwise a higher limit.
/// </summary>
internal static class SpaceChecks
{
    public const int QuotaWarningPercent = 80;
    private const int QuotaErrorPercent = 95;

    // Automatic recovery demands the same free space before it clears the alarm.
    private const double ReserveFactor = 1.5;
    private const double MemoryPerRevision = 140;

    private enum Resource
    {
        Disk,
        Storage,
        Memory,
    }

    public static List<DoctorFinding> Quota(ClusterReport report)
    {
        Limit[] limits = Limits(report);
        List<DoctorFinding> findings =
        [
            .. limits.Where(static limit => limit.Excess >= 0).Select(limit => Advise(limit, report, "",
                "When a member reaches a limit, the whole cluster rejects puts and new leases.", "")
                .About(limit.Member, report)),
        ];
        if (findings.Count > 0)
            return findings;
        // The memory quota alone does not show that the store has space.
        if (report.Members.All(static member => member.Status is null))
            return [Finding.MissingStatus(report)];
        return [Array.Find(limits, static limit => limit.Resource != Resource.Disk) is { } fullest
            ? Finding.Pass(fullest.Text, report.Members.Where(static member => !member.IsUnstarted()
                && (member.Status is null || member.Metrics?.All(MetricNames.DiskReserve).Count
                    > member.Metrics?.All(MetricNames.DiskFree).Count)))
            : Finding.Missing(report, "its size and quota")];
    }

    /// <summary>Explains an active NOSPACE alarm.</summary>
    /// <param name="report">The cluster.</param>
    /// <param name="raisers">The names of the members that raised it.</param>
    /// <param name="mayDisarm">False while a member is corrupted, because disarming clears all alarms.</param>
    public static DoctorFinding NoSpace(ClusterReport report, string raisers, bool mayDisarm)
    {
        const string Why = "The cluster rejects puts and new leases until the alarm is cleared.";
        string active = $"The NOSPACE alarm is active for {raisers}. ";
        string disarm = mayDisarm ? ShellCommand.Etcdnet(report, "alarm disarm") : "";
        Limit? shortage = Array.Find(Limits(report), limit => limit.Excess >= 0 && !limit.Member.IsReplica(report));
        DoctorFinding finding = shortage is { } limit
            ? Advise(limit, report, active, Why, disarm)
            : Finding.Problem("space-available", Finding.Error, active + "No member reports a shortage now.", Why,
                $"The log of {raisers} names the limit that was reached. If it is the disk, check its free space.",
                mayDisarm ? disarm : ShellCommand.Etcdnet(report, "alarm list"));
        finding.Severity = Finding.Error;
        if (!mayDisarm)
            finding.Fix += " Do not clear the alarms before the CORRUPT alarm is resolved.";
        else if (finding.Command.EndsWith(disarm, StringComparison.Ordinal))
            finding.Fix += $" The command clears the alarm. {RecoveryChecks.DisarmOutlook(report)}";
        return finding;
    }

    /// <summary>Whether a member is near a limit, so that it matters how much of the store is history.</summary>
    public static bool IsShort(ClusterReport report) => Limits(report).Any(static limit => limit.Excess >= 0);

    private static DoctorFinding Advise(Limit limit, ClusterReport report, string prefix, string why, string disarm)
    {
        MemberReport member = limit.Member;
        (double unused, double history) = Reclaimable(limit, report);
        // A step that only just ends the warning has not removed the cause.
        double needed = Math.Max(limit.Excess, limit.Quota / 10);
        string severity = limit.IsCritical ? Finding.Error : Finding.Warning, measured = prefix + limit.Text;
        string then = disarm.Length > 0 ? " && " + disarm : "";
        MemberReport[] voters = [.. report.Members.Where(static m => m.Responds() && !m.Member.IsLearner)];
        bool isReplica = member.IsReplica(report);
        string defragment = ShellCommand.Etcdnet(report, "defrag --command-timeout 5m", isReplica ? [member] : voters);
        string usage = ShellCommand.Etcdnet(report, "usage");
        if (unused > needed && unused >= history)
        {
            return Finding.Problem("space-fragmented", severity,
                $"{measured} The cause is fragmentation: {Wording.Size(unused)} of the store is unused.", why,
                "Defragment. No data is lost, but an etcd member serves no requests meanwhile.", defragment + then);
        }
        if (unused + history > needed && StoreChecks.Revision(report) is { } revision)
        {
            bool needsDefragment = limit.Resource == Resource.Disk || !voters.All(MemberFacts.IsEtcdNet);
            string fix = $"Compact, and set --auto-compaction-retention on all members. {StoreChecks.LosesHistory}";
            string compact = ShellCommand.Etcdnet(report, $"compaction {revision} --physical --command-timeout 5m")
                + (needsDefragment ? " && " + defragment : "") + then;
            // Counts say nothing about sizes, so they do not justify a step that cannot be undone.
            (string cause, string advice, string command) = report.HistoryShare is null && limit.Resource != Resource.Memory
                ? ("Most revisions are old, but their size was not measured.",
                    $"Measure the history with the command below. Only if it is large: {fix} Use: {compact}.", usage)
                : ($"The cause is history: old revisions take about {Wording.Size(history)}.", fix, compact);
            return Finding.Problem("space-history", severity, $"{measured} {cause}", why, advice, command);
        }
        return limit.Resource switch
        {
            Resource.Disk => Finding.Problem("space-disk", severity, $"{measured} The cause is the full disk.", why,
                $"On the host of {member.Name()}, enlarge that volume or delete other files from it, but none of the "
                + "member's own. Compacting would not free enough.", disarm.Length > 0 ? disarm : "df -h && df -i"),
            Resource.Storage => Finding.Problem("space-live-data", severity, $"{measured} The cause is live data.", why,
                $"Restart {(isReplica ? member.Name() : "the members one at a time")} with a higher "
                + "--quota-backend-bytes. Compacting frees enough only after you have deleted keys; 'etcdnet usage' "
                + "shows the largest.", disarm.Length > 0 ? disarm : usage),
            _ => Finding.Problem("space-memory", severity,
                $"{measured} The cause is the memory that its keys, leases, users and roles need.", why,
                $"Restart {member.Name()} with more memory, and raise --etcdnet-memory-quota-bytes if it is set. "
                + "Or delete data: 'etcdnet usage' lists the keys, and the log has the size of users and roles.",
                disarm.Length > 0 ? disarm : usage),
        };
    }

    /// <summary>Returns how much of a limit a defragmentation would free, and how much more a compaction.</summary>
    private static (double Unused, double History) Reclaimable(Limit limit, ClusterReport report)
    {
        MemberReport member = limit.Member;
        if (member.Status is not { } status || !limit.IsReclaimable)
            return (0, 0);
        // etcd does not count the stored versions. Revisions approximate them, and err toward live data.
        double retained = (status.Header?.Revision ?? 0) - (StoreChecks.CompactRevision(report) ?? 0);
        double versions = member.Metrics?.Value(MetricNames.Revisions) ?? retained;
        double old = retained > 0 ? Math.Max(versions - (member.Metrics?.Value(MetricNames.Keys) ?? versions), 0) : 0;
        if (limit.Resource == Resource.Memory)
            return (0, old * MemoryPerRevision);
        double share = retained > 0 ? report.HistoryShare ?? (old / Math.Max(versions, 1)) : 0;
        bool countsUnused = limit.Resource == Resource.Disk || !member.IsEtcdNet();
        return (countsUnused ? Math.Max(status.DbSize - status.DbSizeInUse, 0) : 0, share * status.DbSizeInUse);
    }

    /// <summary>Returns the limits of all members, the most urgent first and those of replicas last.</summary>
    private static Limit[] Limits(ClusterReport report)
    {
        Limit[] all = [.. report.Members.SelectMany(LimitsOf)];
        return [.. all.Select(NameArbiter).OrderBy(limit => limit.Member.IsReplica(report))
            .ThenByDescending(static limit => limit.Urgency)];

        Limit NameArbiter(Limit limit) => limit.Member.IsArbiter() && limit.Quota < all
            .Where(other => other.Resource == limit.Resource && !other.Member.Member.IsLearner)
            .Min(static other => other.Member.IsArbiter() ? null : (double?)other.Quota)
                ? limit with { Text = $"{limit.Text} This arbiter's lower quota limits the whole cluster." }
                : limit;
    }

    private static IEnumerable<Limit> LimitsOf(MemberReport member)
    {
        if (member.Status is not null && member.QuotaBytes() > 0)
            yield return QuotaOf(member, Resource.Storage, member.SizeBytes(), member.QuotaBytes());
        if (member.Metrics is not { } metrics)
            yield break;
        if (metrics.Value(MetricNames.MemoryUsed) is { } used
            && metrics.Value(MetricNames.MemoryQuota) is > 0 and var max)
        {
            yield return QuotaOf(member, Resource.Memory, used, max);
        }
        foreach (MetricValue free in metrics.All(MetricNames.DiskFree).Concat(metrics.All(MetricNames.InodesFree)))
        {
            (bool isBytes, string dir) = (free.Name == MetricNames.DiskFree, free.Label("dir"));
            double reserve =
                metrics.Value(isBytes ? MetricNames.DiskReserve : MetricNames.InodeReserve, "dir", dir) ?? 0;
            double needed = reserve * ReserveFactor;
            if (free.Value >= needed)
                continue;
            string amounts = isBytes
                ? $"{Wording.Size(free.Value)} free and needs {Wording.Size(needed)}"
                : $"{Wording.Count(free.Value, "free inode")} and needs {needed:N0}";
            // Defragmentation moves records, which needs half the reserve.
            yield return new Limit(member, Resource.Disk, $"The {dir} volume of {member.Name()} has {amounts}.",
                needed - free.Value, Urgency: 1 + ((reserve - free.Value) / Math.Max(reserve, 1) / 10))
            {
                IsReclaimable = isBytes && dir == "data" && free.Value >= reserve / 2,
            };
        }
    }

    private static Limit QuotaOf(MemberReport member, Resource resource, double used, double quota) => new(
        member, resource,
        $"{member.Name()} uses {Wording.Size(used)} of its {Wording.Size(quota)} "
        + $"{(resource == Resource.Memory ? "memory" : "storage")} quota ({Wording.Percent(used, quota)}).",
        used - (quota * QuotaWarningPercent / 100), used / quota, quota);

    /// <summary>One limit of one member.</summary>
    /// <param name="Member">The member.</param>
    /// <param name="Resource">What is limited.</param>
    /// <param name="Text">A sentence with the measurement.</param>
    /// <param name="Excess">The amount above the warning threshold; negative below it.</param>
    /// <param name="Urgency">1 where the member raises the alarm, and lower before that.</param>
    /// <param name="Quota">The quota; 0 for a disk.</param>
    private sealed record Limit(
        MemberReport Member, Resource Resource, string Text, double Excess, double Urgency, double Quota = 0)
    {
        /// <summary>Whether a smaller store relieves the limit.</summary>
        public bool IsReclaimable { get; init; } = true;

        public bool IsCritical => Urgency >= (Resource == Resource.Disk ? 1 : QuotaErrorPercent / 100d);
    }
}
