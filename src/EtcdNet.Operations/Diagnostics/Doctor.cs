using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.Operations.Diagnostics;

/// <summary>Evaluates the measurements of a cluster.</summary>
internal static class Doctor
{
    /// <summary>Runs all checks. Each yields at least one finding, and the most severe findings come first.</summary>
    public static IReadOnlyList<DoctorFinding> Examine(ClusterReport report)
    {
        List<DoctorFinding> findings = [];
        List<DoctorFinding> history = HistoryChecks.History(report);
        bool isSplit = history[0].Severity == Finding.Error;
        List<DoctorFinding> divergence = UnlessSplit(HistoryChecks.Divergence(report));
        isSplit |= divergence[0].Problem == "split";
        Run("history", history);
        Run("divergence", divergence);
        Run("quorum", QuorumChecks.Quorum(report, isSplit));
        Run("join", JoinCheck.Joining(report), needsMetrics: true);
        Run("progress", ProgressChecks.Progress(report));
        Run("fault-tolerance", QuorumChecks.FaultTolerance(report, isSplit));
        Run("peer-links", UnlessSplit(LinkChecks.Links(report, QuorumChecks.Spare(report) > 0)), needsMetrics: true);
        Run("coverage", CoverageCheck.Measurements(report));
        Run("learners", RecoveryChecks.Learners(report));
        Run("roles", UnlessSplit(RoleChecks.Roles(report)));
        Run("alarms", StoreChecks.Alarms(report));
        Run("store-integrity", IntegrityCheck.Stores(report), needsMetrics: true);
        // A lack of CPU time also raises the latencies below.
        Run("cpu", SaturationCheck.Cpu(report));
        Run("peer-latency", TimingChecks.PeerLatency(report), needsMetrics: true);
        Run("fsync-latency", TimingChecks.FsyncLatency(report), needsMetrics: true);
        Run("clock-offset", TimingChecks.Clocks(report));
        Run("leader-changes", TimingChecks.LeaderChanges(report));
        Run("certificate-expiry", SecurityChecks.Certificates(report), needsMetrics: true);
        Run("restart", SettingsChecks.Restart(report));
        Run("shared-files", SettingsChecks.Shared(report));
        Run("quota", UnlessSplit(SpaceChecks.Quota(report)));
        Run("limits", PolicyCheck.Limits(report), needsMetrics: true);
        Run("compaction", UnlessSplit(StoreChecks.Compaction(report)));
        Run("slow-watchers", StoreChecks.SlowWatchers(report), needsMetrics: true);
        Run("version-skew", AgreementChecks.Versions(report));
        Run("hash", UnlessSplit(AgreementChecks.Hashes(report)));
        Run("backup-age", BackupCheck.Age(report));
        Run("backup-log", ArchivedLogCheck.Continuity(report), needsMetrics: true);
        Run("empty-start", UnlessSplit(EmptyStartCheck.Backups(report)), needsMetrics: true);
        Run("audit", AuditCheck.Gaps(report), needsMetrics: true);
        Run("open-access", SecurityChecks.OpenAccess(report));
        // A compaction would discard the history that is needed to reconcile the members.
        foreach (DoctorFinding finding in findings.Where(finding => isSplit && finding.Problem == "space-history"))
            (finding.Fix, finding.Command) = (Finding.SplitFirst, ShellCommand.Etcdnet(report, "alarm list"));
        findings.ForEach(finding => LocalAdvice.Apply(finding, report));
        string[] order = [Finding.Error, Finding.Warning, Finding.Info, Finding.Skipped, Finding.Ok];
        findings = Merge(findings, report);
        return [.. order.SelectMany(severity => findings.Where(finding => finding.Severity == severity))];

        List<DoctorFinding> UnlessSplit(List<DoctorFinding> results) =>
            isSplit ? [Finding.Skip(Finding.SplitFirst)] : results;

        // A check that reads the metrics of each member passes only if it had all of them.
        void Run(string check, List<DoctorFinding> results, bool needsMetrics = false)
        {
            if (needsMetrics && results is [{ Severity: Finding.Ok } passed])
            {
                results[0] = Finding.Pass(passed.Measured,
                    report.Members.Where(static member => member.Metrics is null && !member.IsUnstarted()));
            }
            results.ForEach(finding => finding.Check = check);
            findings.AddRange(results);
        }
    }

    /// <summary>Returns the errors that make a status table misleading: separate or diverged clusters.</summary>
    public static IReadOnlyList<DoctorFinding> Disagreements(ClusterReport report) =>
    [
        .. Examine(report)
            .Where(static finding => finding is { Severity: Finding.Error, Check: "history" or "divergence" }),
    ];

    /// <summary>Returns the errors that a status table does not explain: stalls, and the lack of a leader.</summary>
    public static IReadOnlyList<DoctorFinding> Outages(ClusterReport report)
    {
        bool hasNoLeader = report.Members.Any(static member => member.HasLeader() == false)
            && report.Members.All(static member => member.HasLeader() != true);
        return
        [
            .. Examine(report).Where(finding => finding.Severity == Finding.Error
                && (finding.Check == "progress" || (finding.Check == "quorum" && hasNoLeader))),
        ];
    }

    /// <summary>Joins the findings that have the same problem and advice, and keeps all that they measured.</summary>
    private static List<DoctorFinding> Merge(List<DoctorFinding> findings, ClusterReport report)
    {
        List<DoctorFinding> merged = [];
        foreach (var same in findings.GroupBy(static each => (each.Check, each.Severity, each.Why, each.Fix,
            each.Command, Kind: each.Problem.Length > 0 ? each.Problem : each.Measured)))
        {
            DoctorFinding first = same.First();
            first.Measured = string.Join(' ', same.Select(static each => each.Measured).Distinct().Select(Split)
                .GroupBy(static part => (IsOnMember: part.Member is not null, part.Text), static part => part.Member)
                .Select(static fact => fact.Key.IsOnMember
                    ? $"On {Wording.Names(fact.OfType<MemberReport>())}, {fact.Key.Text}"
                    : fact.Key.Text));
            merged.Add(first);
        }
        return merged;

        (MemberReport? Member, string Text) Split(string measured) =>
            report.Members.FirstOrDefault(each => measured.StartsWith(On(each), StringComparison.Ordinal)) is { } member
                ? (member, measured[On(member).Length..])
                : (null, measured);

        static string On(MemberReport member) => $"On {member.Name()}, ";
    }
}
