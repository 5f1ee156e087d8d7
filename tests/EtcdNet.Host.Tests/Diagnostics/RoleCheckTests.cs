using EtcdNet.Cli.Migration;
using EtcdNet.Operations.Diagnostics;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using static EtcdNet.Host.Tests.Diagnostics.SampleCluster;

namespace EtcdNet.Host.Tests.Diagnostics;

/// <summary>The voters are m1 to m3, and the replica is m4.</summary>
public sealed class RoleCheckTests
{
    private const string AsReplica = MetricNames.Role + "{role=\"replica\"} 1\n";
    private const string AsArbiter = MetricNames.Role + "{role=\"arbiter\"} 1\n";
    private const string SeesReplica = MetricNames.Replica + "{member=\"a4\"} 1\n";

    [Theory]
    [InlineData("down", "replica-unavailable")]
    [InlineData("cut off", "replica-unavailable")]
    [InlineData("behind", "replica-unavailable")]
    [InlineData("no read", "replica-unavailable")]
    [InlineData("no status", "member-unchecked")]
    [InlineData("stalled", "stalled-disk")]
    [InlineData("full", "space-live-data")]
    [InlineData("slow disk", "slow-fsync")]
    public void A_replica_in_trouble_is_a_warning_and_leaves_the_fault_tolerance_alone(string state, string problem)
    {
        MemberReport replica = state switch
        {
            "down" => Learner(Down(4)),
            "cut off" => Replica(change: static status => status.Leader = 0) with { CanRead = false },
            "behind" => Replica(),
            "no read" => Replica() with { CanRead = false },
            "no status" => Replica() with { Status = null, Error = "invalid auth token" },
            "stalled" => Replica(MetricNames.Stalled + "{stage=\"wal\"} 1"),
            "full" => Replica(change: static status => status.DbSizeInUse = status.DbSize = 1000),
            _ => Replica($"{MetricNames.Fsync}_count 20\n{MetricNames.Fsync}_bucket{{le=\"2.048\"}} 0"),
        };
        ClusterReport report = With(replica);
        foreach (MemberReport voter in state == "behind" ? report.Members.Take(3) : [])
            voter.Status!.RaftIndex = voter.Status.RaftAppliedIndex = 50_000;
        IReadOnlyList<DoctorFinding> findings = Doctor.Examine(report);
        Assert.Equal("warning", Assert.Single(findings, finding => finding.Problem == problem).Severity);
        Assert.DoesNotContain(findings, static f => f.Severity == "error" || f.Command.Contains("promote"));
        Assert.Equal(("ok", "ok"), (report.Check("fault-tolerance").Severity, report.Check("learners").Severity));
        Assert.Equal("replica", ClusterSummary.Of(report)[3].AssignedRole);
    }

    [Fact]
    public void A_replica_does_not_make_up_for_a_voter()
    {
        Assert.Equal("majority-down", Of(Up(1), Down(2), Down(3), Replica()).Check("quorum").Problem);
        Assert.Equal("voter-to-add", Of([.. Mesh(4)[..2], Replica()]).Check("fault-tolerance").Problem);
    }

    [Fact]
    public void A_replica_without_voters_has_an_unknown_lag_and_is_not_blamed()
    {
        MemberReport replica = Replica(change: static status => status.Leader = 0) with { CanRead = false };
        ClusterReport report = Of(Down(1), Down(2), Down(3), replica);
        Assert.Null(replica.Lag(report));
        Assert.DoesNotContain(Doctor.Examine(report), static finding => finding.Problem == "replica-unavailable");
    }

    [Fact]
    public void Too_many_arbiters_are_not_reported_while_a_server_is_being_replaced()
    {
        Assert.Equal("", Of(Up(1), Up(2, AsArbiter)).Check("roles").Problem);
        Assert.Equal("too-many-arbiters", Of(Up(1), Up(2, AsArbiter), Up(3, AsArbiter)).Check("roles").Problem);
    }

    [Fact]
    public void Only_voters_form_the_majority_of_hashes()
    {
        DoctorFinding odd =
            Of(Hashed(Up(1), 1), Hashed(Replica(), 2), Hashed(Learner(Up(5, AsReplica)), 2)).Check("hash");
        Assert.StartsWith("m4 differs from the majority", odd.Fix, StringComparison.Ordinal);
        Assert.Equal("hash-without-majority",
            Of(Hashed(Up(1), 1), Hashed(Up(2), 2), Down(3), Hashed(Replica(), 2)).Check("hash").Problem);
        Assert.Equal(RoleChecks.OnlyItsClients, With(Replica(MetricNames.Diverged + " 1")).Check("divergence").Why);

        static MemberReport Hashed(MemberReport member, uint hash) => member with { Hash = new() { Hash = hash } };
    }

    [Theory]
    [InlineData(AsReplica, "ok")]
    [InlineData(MetricNames.Role + "{role=\"member\"} 1\n", "warning")]
    public void A_replica_may_be_far_away(string role, string severity)
    {
        ClusterReport report = Of(Up(1, Trips(2, 10) + Trips(4, 0)), Up(2), Learner(Up(4, role + Trips(1, 0))));
        Assert.Equal(severity, report.Check("peer-latency").Severity);

        static string Trips(int to, int fast) => $"{MetricNames.RoundTrip}_count{{To=\"a{to}\"}} 10\n"
            + $"{MetricNames.RoundTrip}_sum{{To=\"a{to}\"}} 1\n"
            + $"{MetricNames.RoundTrip}_bucket{{To=\"a{to}\",le=\"0.0512\"}} {fast}\n";
    }

    [Theory]
    [InlineData("2", "")]
    [InlineData("1", "export ETCD_MAX_LEARNERS=2")]
    [InlineData("etcd", "etcdnet migrate plan --endpoints https://m1:2379")]
    public void The_lowest_limit_must_leave_a_learner_slot(string limit, string command)
    {
        MemberReport second = limit == "etcd"
            ? Up(2, change: static status => status.Version = "3.5.30") with { EtcdNetVersion = null }
            : Limited(2, limit);
        Assert.Equal(command, Of(Limited(1, "4"), second, Replica()).Check("roles").Command);

        static MemberReport Limited(int number, string limit) => Up(number) with
        {
            Settings = new() { Shared = { new SharedSetting { Flag = "max-learners", Summary = limit } } },
        };
    }

    [Theory]
    [InlineData("m1=p1", "")]
    [InlineData("m1=p1,m4=p4", "to m1=p1, on")]
    public void The_list_for_a_restore_must_omit_replicas(string list, string fix)
    {
        MemberReport voter = Up(1) with { Settings = new() { InitialCluster = list } };
        MemberReport replica = Replica() with { Settings = new() { InitialCluster = "m1=p1,m4=p4" } };
        voter.Member.PeerURLs.Add("p1");
        replica.Member.PeerURLs.Add("p4");
        DoctorFinding finding = Of(voter, replica).Check("restart");
        Assert.Equal(fix.Length > 0 ? "initial-cluster-stale" : "", finding.Problem);
        Assert.Contains(fix, finding.Fix, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(1, 61, "", "warning")]
    [InlineData(1, 30, "", "info")]
    [InlineData(2, 61, "", "info")]
    [InlineData(1, 61, "23", "ok")]
    public void An_arbiter_should_lead_only_while_it_must(int leaders, int uptime, string broken, string severity)
    {
        string seen = $"{MetricNames.LeaderChanges} {leaders}\n{MetricNames.StartTime} {Now - uptime}";
        ClusterReport report = Of(Mesh(3, broken, number => number == 1 ? AsArbiter : seen));
        Assert.Equal(severity, report.Check("roles").Severity);
        Assert.True(ClusterSummary.Of(report)[0] is { Role: "leader", AssignedRole: "arbiter" });
    }

    [Theory]
    [InlineData("excluded", "role-ignored")]
    [InlineData("behind", "")]
    public void An_arbiter_may_be_a_learner_until_its_promotion(string reason, string problem) => Assert.Equal(problem,
        Of(Up(1, $"{MetricNames.AutoPromoteBlocked}{{member=\"a2\",reason=\"{reason}\"}} 1"), Learner(Up(2, AsArbiter)))
            .Check("roles").Problem);

    [Theory]
    [InlineData(500, true)]
    [InlineData(1000, false)]
    public void The_arbiter_is_named_if_its_quota_is_the_lowest(long quota, bool isNamed) => Assert.Equal(isNamed,
        Of(Up(3, AsArbiter, status => status.DbSizeQuota = quota), Up(1), Up(2)).Check("quota").Measured
            .Contains("arbiter's lower quota", StringComparison.Ordinal));

    [Fact]
    public void A_stopped_replica_does_not_block_a_migration()
    {
        MemberReport[] members = [Up(1, SeesReplica), Up(2), Up(3) with { EtcdNetVersion = null }, Learner(Down(4))];
        var plan = new MigrationPlan(Of(members), new MigrationGoal(MigrationGoal.EtcdNet), hasV2Data: false);
        Assert.Empty(plan.Blockers);
        Assert.Equal("m3", Assert.Single(plan.Order).Name());
    }

    private static MemberReport Replica(string metrics = "", Action<StatusResponse>? change = null) =>
        Learner(Up(4, AsReplica + metrics, change));

    private static MemberReport Learner(MemberReport member)
    {
        member.Member.IsLearner = true;
        return member;
    }

    private static ClusterReport With(MemberReport replica) => Of(
        [.. Mesh(4, metrics: static _ => SeesReplica)[..3].Select(static m => m with { CanRead = true }), replica]);
}
