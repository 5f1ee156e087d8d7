using EtcdNet.Core.Versioning;
using EtcdNet.Operations.Diagnostics;
using EtcdNet.Protocol.Etcdserverpb;

namespace EtcdNet.Cli.Migration;

/// <summary>A blocker or warning of a plan.</summary>
/// <param name="Check">The stable name of the rule.</param>
/// <param name="Message">What was found, and what to do.</param>
/// <param name="Command">The command that resolves it; empty if there is none.</param>
internal sealed record PlanFinding(string Check, string Message, string Command = "");

/// <summary>Decides from a cluster's status whether it can be migrated, and in which order.</summary>
internal sealed class MigrationPlan
{
    /// <summary>The fewest voters that keep a quorum while one of them is stopped.</summary>
    public const int VotersMin = 3;

    private const ulong LagMax = 10_000;

    private readonly ClusterReport _report;
    private readonly MigrationGoal _goal;

    public MigrationPlan(ClusterReport report, MigrationGoal goal, bool hasV2Data)
    {
        (_report, _goal) = (report, goal);
        ClusterVersion = ClusterVersionOf(report);
        Order =
        [
            .. report.Members.Where(member => ProgramOf(member) != goal.Target && !Stays(member))
                .OrderBy(static member => member.Member.IsLearner ? 0 : IsLeader(member) ? 2 : 1),
        ];
        EtcdRelease = goal.EtcdRelease
            ?? report.Members.Where(static member => ProgramOf(member) == MigrationGoal.Etcd)
                .Select(static member => EtcdVersion.Minor(member.Status?.Version)).Min();
        CheckHealth();
        CheckVersions();
        if (Order.Count == 0)
            return;
        CheckMembership();
        if (goal.Target == MigrationGoal.Etcd)
            CheckReturnToEtcd(hasV2Data);
        else
            CheckMoveToEtcdNet(hasV2Data);
    }

    /// <summary>The version that the cluster has agreed on; null if it is unknown.</summary>
    public Version? ClusterVersion { get; }

    /// <summary>The given version of etcd, or else the oldest one in the cluster; null if there is neither.</summary>
    public Version? EtcdRelease { get; }

    /// <summary>The members that remain to be migrated: learners, then followers, then the leader.</summary>
    public IReadOnlyList<MemberReport> Order { get; }

    /// <summary>What must be resolved before a member is migrated.</summary>
    public List<PlanFinding> Blockers { get; } = [];

    /// <summary>What the operator should know.</summary>
    public List<PlanFinding> Warnings { get; } = [];

    /// <summary>Returns the program that a member runs; null if it does not respond.</summary>
    public static string? ProgramOf(MemberReport member) =>
        member.IsEtcdNet() ? MigrationGoal.EtcdNet : member.Status is null ? null : MigrationGoal.Etcd;

    /// <summary>Returns whether a member considers itself the leader.</summary>
    public static bool IsLeader(MemberReport member) => member.Status?.Leader == member.Member.ID;

    /// <summary>Returns why a member cannot be relied on; null if it is healthy.</summary>
    public static string? ProblemOf(MemberReport member) => member.Status switch
    {
        null => $"{member.Name()} is unavailable: {member.Error ?? "it has not started"}",
        { Leader: 0 } => $"{member.Name()} has no leader",
        _ => null,
    };

    /// <summary>Returns the highest commit index that a member reports.</summary>
    public static ulong CommitIndexOf(ClusterReport report)
    {
        ulong index = 0;
        foreach (MemberReport member in report.Members)
            index = Math.Max(index, member.Status?.RaftIndex ?? 0);
        return index;
    }

    /// <summary>
    /// Returns the highest cluster version that a member has applied. The storage version follows the cluster version,
    /// and members that do not report one are too old to be in a cluster above their own version.
    /// </summary>
    public static Version? ClusterVersionOf(ClusterReport report) => report.Members
        .Select(static m => EtcdVersion.Minor(m.Status?.StorageVersion) ?? EtcdVersion.Minor(m.Status?.Version)).Max();

    /// <summary>Returns why a release of etcd cannot be a member at a cluster version; null if it can.</summary>
    public static string? WhyCannotJoin(Version release, Version? cluster) =>
        EtcdVersion.IsTooOld(release.ToString()) ? "EtcdNet needs etcd 3.5 or later"
        : cluster is not null && (release < cluster || release > new Version(cluster.Major, cluster.Minor + 1))
            ? $"the cluster is at version {cluster}"
            : null;

    // A replica already runs EtcdNet, even if it is down, and no voter depends on it.
    private bool Stays(MemberReport member) => _goal.Target != MigrationGoal.Etcd && member.IsReplica(_report);

    private void Block(string check, string message, string command = "") =>
        Blockers.Add(new PlanFinding(check, message, command));

    private void CheckHealth()
    {
        if (_report.MemberListError is { } error)
            Block("health", $"the member list is unavailable: {error}");
        ulong committed = CommitIndexOf(_report);
        foreach (MemberReport member in _report.Members.Where(member => !Stays(member)))
        {
            if (ProblemOf(member) is { } problem)
                Block("health", problem);
            else if (member.Status!.RaftAppliedIndex + LagMax < committed)
                Block("health", $"{member.Name()} is {committed - member.Status.RaftAppliedIndex} entries behind");
        }
        foreach (AlarmMember alarm in _report.Alarms)
        {
            string name = alarm.Alarm == AlarmType.Corrupt ? "CORRUPT" : "NOSPACE";
            Block(
                "alarms",
                $"member {alarm.MemberID:x} has a {name} alarm; resolve its cause and disarm it",
                ShellCommand.Etcdnet(_report, "doctor"));
        }
    }

    private void CheckVersions()
    {
        HashSet<Version> releases = [];
        foreach (MemberReport member in _report.Members.Where(static m => ProgramOf(m) == MigrationGoal.Etcd))
        {
            string version = member.Status!.Version;
            if (EtcdVersion.Minor(version) is not { } release || release > EtcdVersion.Minor(EtcdVersion.Cluster))
            {
                Block("version", $"{member.Name()} runs etcd {version}, which this EtcdNet release does not support");
                continue;
            }
            releases.Add(release);
            if (EtcdVersion.IsTooOld(version))
            {
                Block("version", $"{member.Name()} runs etcd {version}, which cannot be in a cluster with EtcdNet; "
                    + "upgrade to 3.5 first");
            }
            else if (EtcdVersion.IsLenient(version))
            {
                Warnings.Add(new PlanFinding("version", $"{member.Name()} runs etcd {version}, which checks fewer "
                    + "permissions in transactions and can diverge from EtcdNet; install its latest patch first"));
            }
        }
        if (releases.Count > 1)
        {
            Block("version-skew", $"the members run etcd {string.Join(" and ", releases.Order())}; "
                + "finish that upgrade or downgrade first");
        }
    }

    private void CheckMembership()
    {
        int voters = _report.Members.Count(static member => !member.Member.IsLearner);
        bool stopsVoter = Order.Any(static member => !member.Member.IsLearner);
        if (stopsVoter && voters < VotersMin && _report.MemberListError is null)
        {
            Block("quorum", $"a cluster with {Wording.Count(voters, "voter")} loses its quorum when one stops; "
                + "add members, or migrate manually with downtime");
        }
        foreach (MemberReport learner in Order.Where(static member => member.Member.IsLearner))
        {
            Warnings.Add(new PlanFinding(
                "learners", $"{learner.Name()} is a learner, so its hash cannot be compared after its migration"
                    + (learner.IsReplica(_report) ? "; etcd has no replicas, so it then stops serving clients" : "")));
        }
    }

    private void CheckMoveToEtcdNet(bool hasV2Data)
    {
        if (hasV2Data && !_goal.EnableV2)
            Block("v2", "the cluster has v2 data; pass --enable-v2 to this command and to EtcdNet");
        if (EtcdRelease is { Major: 3, Minor: 5 })
        {
            Warnings.Add(new PlanFinding(
                "downgrade",
                "the cluster version rises to 3.6 after the last member; a return to etcd 3.5 then needs a downgrade"));
        }
    }

    private void CheckReturnToEtcd(bool hasV2Data)
    {
        foreach (MemberReport arbiter in Order.Where(MemberFacts.IsArbiter))
        {
            Warnings.Add(new PlanFinding("arbiters", $"{arbiter.Name()} is an arbiter and loses that role, because "
                + "etcd has none; it can then become the leader and stay so"));
        }
        if (ClusterVersion is not { } cluster)
            return;
        Version release = EtcdRelease ?? cluster;
        if (EtcdRelease is null)
            Warnings.Add(new PlanFinding("version", $"assuming etcd {cluster}; set --etcd-version for another one"));
        if (EtcdVersion.IsTooOld(release.ToString()))
        {
            Block("version", $"etcd {release} cannot be in a cluster with EtcdNet; use 3.5 or later");
        }
        else if (release < cluster)
        {
            // A downgrade lowers the version by one minor release.
            string lower = $"{cluster.Major}.{cluster.Minor - 1}";
            Block(
                "downgrade",
                $"etcd {release} cannot join a cluster at version {cluster}; downgrade the cluster first",
                ShellCommand.Etcdnet(_report, $"downgrade enable {lower}"));
        }
        else if (release.Major != cluster.Major || release.Minor > cluster.Minor + 1)
        {
            Block("version-skew", $"etcd {release} is more than one minor release above the cluster's {cluster}");
        }
        if (hasV2Data && release.Minor > 5)
            Block("v2", $"the cluster has v2 data, which etcd {release} does not serve; delete it or use etcd 3.5");
    }
}
