using EtcdNet.Operations.Diagnostics;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing;
using EtcdNet.Testing.Processes;
using static EtcdNet.Host.Tests.Diagnostics.SampleCluster;

namespace EtcdNet.Host.Tests.Diagnostics;

/// <summary>The doctor's rules for progress, links, fault tolerance, missing measurements and NOSPACE.</summary>
public sealed class AvailabilityRuleTests(ITestOutputHelper output)
{
    private const string Reserve = MetricNames.DiskReserve + "{dir=\"data\"} 100\n";
    private const string Free = Reserve + MetricNames.DiskFree + "{dir=\"data\"} ";
    private const string Memory = $"{MetricNames.MemoryQuota} 10000\n{MetricNames.MemoryUsed} 10000\n";

    [Theory]
    [InlineData("wal", "stalled-disk")]
    [InlineData("apply", "stalled-disk")]
    [InlineData("commit", "stalled-commit")]
    [InlineData("raft", "stalled-raft")]
    public void A_stall_is_named_even_without_the_status_of_the_member(string stage, string problem)
    {
        MemberReport[] members = Mesh(3, metrics: n => n == 2 ? Stall(stage) : "");
        ClusterReport report = Of(members[0], members[1] with { Status = null }, members[2]);
        DoctorFinding finding = Assert.Single(Errors(report));
        Assert.Equal((problem, $"m2 is stalled (stage {stage})."), (finding.Problem, finding.Measured));
        Assert.Equal("tolerance-reduced", report.Check("fault-tolerance").Problem);
        Assert.Equal(finding, Assert.Single(Doctor.Outages(report)));
        Assert.Equal(stage, Assert.Single(ClusterSummary.Of(report)[1].StalledStages));
    }

    [Fact]
    public void Stalled_disks_of_a_majority_are_blamed_instead_of_the_leader_that_waits_for_them()
    {
        ClusterReport report = Of(Mesh(3, metrics: static n => Stall(n == 1 ? "commit" : "wal")));
        Assert.Equal("no-quorum stalled-disk", Problems(report with { HasQuorum = true }));
        Assert.Equal("m2 is stalled (stage wal). m3 is stalled (stage wal).", report.Check("progress").Measured);
    }

    [Fact]
    public void A_member_that_reports_no_stall_is_judged_by_its_reads_and_its_lag()
    {
        MemberReport[] members = [.. Mesh(3).Select(static member => member with { CanRead = true })];
        MemberReport stuck = members[2] with { CanRead = false };
        Assert.Equal("behind", Problems(Of(members[0], members[1], stuck)));
        MemberReport advancing = stuck with
        {
            Recheck = new Recheck(null, Up(3, "", static status => status.RaftAppliedIndex++)),
        };
        Assert.Equal("warning", Of(members[0], members[1], advancing).Check("progress").Severity);
        members[0].Status!.RaftIndex += 20_000;
        Assert.Equal("ok", Of(members).Check("fault-tolerance").Severity);
        ClusterReport lagging = Of(members[0], members[1], members[2] with { CanRead = null });
        Assert.Equal("tolerance-reduced", lagging.Check("fault-tolerance").Problem);
    }

    [Theory]
    [InlineData(3, "", "ok", "ok", "ok")]
    [InlineData(3, "", "", "skipped", "ok")]
    [InlineData(3, "", "dns", "error", "warning")]
    [InlineData(3, "23", "ok", "error", "warning")]
    [InlineData(5, "23", "ok", "warning", "warning")]
    [InlineData(5, "23 45", "ok", "error", "warning")]
    public void Every_link_counts(int count, string broken, string dial, string links, string tolerance)
    {
        ClusterReport report = Of(Mesh(count, broken, from => dial.Length == 0 ? "" : string.Concat(
            Enumerable.Range(1, count).Select(to =>
                $"{MetricNames.PeerDial}{{To=\"a{to}\",result=\"{(to == 1 ? dial : "ok")}\"}} 1\n"))));
        Assert.Equal(links, report.Check("peer-links").Severity);
        Assert.Equal(tolerance, report.Check("fault-tolerance").Severity);
    }

    [Theory]
    [InlineData("Connection refused", "ok", "member-hidden")]
    [InlineData("no response within 5s", "ok", "member-silent")]
    [InlineData("the connection timed out", "connect", "member-silent")]
    public void Old_connections_do_not_show_that_a_member_runs(string error, string dial, string problem)
    {
        MemberReport[] members = Mesh(3, metrics: _ => $"{MetricNames.PeerDial}{{To=\"a3\",result=\"{dial}\"}} 1");
        Assert.Equal(problem, Problems(Of(members[0], members[1], Down(3) with { Error = error })));
    }

    [Theory]
    [InlineData(2, "x509: certificate has expired or is not yet valid")]
    [InlineData(1, "x509: certificate has expired or is not yet valid")]
    [InlineData(2, "x509: certificate signed by unknown authority")]
    [InlineData(1, "Connection refused")]
    public void A_member_with_a_rejected_certificate_is_not_restarted_or_given_up(int responding, string error)
    {
        CertificateExpiry? atPeerPort = error.StartsWith("x509:", StringComparison.Ordinal)
            ? null
            : new("CN=peer", DateTimeOffset.UnixEpoch) { IsExpired = true };
        MemberReport[] members = [.. Enumerable.Range(1, 3)
            .Select(n => n <= responding ? Up(n) : Down(n) with { Error = error, PeerCertificate = atPeerPort })];
        DoctorFinding[] findings = [.. Errors(Of(members)).Where(static one => one.Check != "certificate-expiry")];
        Assert.Equal(responding == 1, findings.Any(static finding => finding.Check == "quorum"));
        DoctorFinding unreachable = Assert.Single(findings, static finding => finding.Check == "fault-tolerance");
        Assert.Equal(3 - responding, unreachable.Measured.Split(" is unreachable").Length - 1);
        Assert.All(findings, static finding =>
        {
            Assert.Contains("Do not restart", finding.Fix, StringComparison.Ordinal);
            Assert.StartsWith("etcdnet doctor", finding.Command, StringComparison.Ordinal);
            Assert.DoesNotMatch("recover|member remove", finding.Fix);
        });
    }

    [Fact]
    public void The_spare_voters_can_really_fail()
    {
        int seed = TestSeed.Next();
        output.WriteLine($"seed {seed}");
        var random = new Random(seed);
        for (int round = 0; round < 200; round++)
        {
            int count = random.Next(3, 8), stalled = random.Next(1, 2 * count);
            int[] all = [.. Enumerable.Range(1, count)];
            int[][] broken = [.. Enumerable.Range(0, random.Next(4)).Select(_ => random.GetItems(all, 2))];
            int spare = QuorumChecks.Spare(Of(Mesh(count, string.Join(' ', broken.Select(static pair =>
                $"{pair[0]}{pair[1]}")), n => n == stalled ? Stall("wal") : "")));
            int[][] subsets = [.. Enumerable.Range(0, 1 << count)
                .Select(bits => all.Where(n => (bits >> (n - 1)) % 2 == 1).ToArray())];
            int[][] quorums = [.. subsets.Where(set => set.Length > count / 2 && !set.Contains(stalled)
                && !broken.Any(pair => pair[0] != pair[1] && pair.All(set.Contains)))];
            Assert.All(subsets.Where(lost => lost.Length <= spare),
                lost => Assert.Contains(quorums, quorum => !quorum.Intersect(lost).Any()));
        }
    }

    [Fact]
    public void What_could_not_be_checked_is_never_ok()
    {
        Assert.Equal("skipped", Of(Up(1), Up(2), Up(3)).Check("fault-tolerance").Severity);
        Assert.Equal("skipped", Of(Up(1), Up(2) with { Metrics = null }).Check("store-integrity").Severity);
        Assert.Equal("skipped", Of(Up(1, Reserve)).Check("quota").Severity);
        Assert.Equal("skipped", Of(Up(1) with { IsV2Open = null }).Check("open-access").Severity);
        Assert.Equal("endpoint-unchecked", Problems(Of(Up(1)) with { SilentEndpoints = ["http://x: refused"] }));
        Assert.Equal("member-unchecked", Problems(Of(Up(1) with { ReadError = "invalid auth token" })));
        ClusterReport denied = Of(Up(1), Up(2) with { Status = null, Error = "set --user" });
        Assert.Equal("member-unchecked", Problems(denied));
        Assert.Equal("warning", (denied with { IsFromPeerPorts = true }).Check("coverage").Severity);
        MemberReport service = Up(1, "", static status => status.Leader = 0).AsService();
        ClusterReport alone = Of(service) with { MemberListError = "timeout" };
        Assert.StartsWith("journalctl -u", alone.Check("coverage").Command, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("", "")]
    [InlineData("ETCDCTL_CACERT='a b' ETCDCTL_CERT=c ETCDCTL_KEY=k", "--cacert|a b|--cert|c|--key|k|")]
    public async Task A_curl_command_of_the_console_uses_the_TLS_variables(string variables, string flags)
    {
        MemberReport member = new(new Member { ClientURLs = { "https://127.0.0.1:1" } });
        string curl = ShellCommand.Curl(Of(member) with { IsFromPeerPorts = true }, member, "/metrics");
        CommandResult result = await Command.RunAsync("sh", ["-c", $"{variables}\nprintf '%s|' {curl}"]);
        Assert.Equal($"curl|-sS|{flags}https://127.0.0.1:1/metrics|\n", result.Output);
    }

    [Fact]
    public void A_split_is_one_error_that_never_advises_removing_or_starting_a_member()
    {
        static MemberReport In(int number, string id, uint hash) => Up(
            number, $"{MetricNames.History}{{id=\"{id}\"}} 1\n{MetricNames.HistoryConflicts} 1",
            status => status.Leader = hash == 1 ? 0UL : 0xa2) with
        { Hash = new HashKVResponse { Hash = hash } };
        ClusterReport report = Of(In(1, "aa", 1), In(2, "bb", 2), In(3, "bb", 2), Down(4) with { IsDisplaced = true });
        DoctorFinding finding = Assert.Single(Errors(report));
        Assert.Contains("m1 is at revision 100 and has no leader", finding.Measured, StringComparison.Ordinal);
        Assert.Contains("etcdnet recover", finding.Fix, StringComparison.Ordinal);
        Assert.DoesNotContain("remove", Of(Down(1), In(2, "bb", 2), In(3, "bb", 2)).Check("fault-tolerance").Fix,
            StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(true, 990, 990, 0.9, "", "space-history")]
    [InlineData(true, 990, 2000, 0.1, "", "space-live-data")]
    [InlineData(false, 500, 990, 0.9, "", "space-fragmented")]
    [InlineData(false, 990, 990, null, MetricNames.Keys + " 10", "space-history")]
    [InlineData(false, 990, 990, null, MetricNames.Keys + " 99", "space-live-data")]
    [InlineData(true, 10, 10, 0.9, Free + "90", "space-disk")]
    [InlineData(true, 500, 500, 0.9, Free + "90", "space-history")]
    [InlineData(true, 10, 500, 0.0, Free + "90", "space-fragmented")]
    [InlineData(true, 10, 500, 0.9, Free + "49", "space-disk")]
    [InlineData(true, 10, 10, 0.0, Memory + MetricNames.Keys + " 99", "space-memory")]
    [InlineData(true, 10, 10, 0.0, Memory + MetricNames.Keys + " 9", "space-history")]
    [InlineData(true, 10, 10, 0.9, Free + "900", "space-available")]
    public void NOSPACE_has_one_cause(bool isEtcdNet, int used, int size, double? share, string metrics, string problem)
    {
        MemberReport member = Up(1, metrics, status => (status.DbSizeInUse, status.DbSize) = (used, size));
        DoctorFinding finding = (Of(isEtcdNet ? member : member with { EtcdNetVersion = null }) with
        {
            Alarms = [new AlarmMember { MemberID = 0xa1, Alarm = AlarmType.Nospace }],
            HistoryShare = share,
        }).Check("alarms");
        Assert.Equal(problem, finding.Problem);
        Assert.Equal(
            problem == "space-history" && (share is not null || metrics.StartsWith(Memory, StringComparison.Ordinal)),
            finding.Command.Contains("compaction", StringComparison.Ordinal));
    }

    [Fact]
    public void A_stalled_member_is_neither_the_only_target_of_a_command_nor_evidence_of_a_lost_quorum()
    {
        MemberReport stalled = Up(1, Stall("wal")) with { Endpoint = "http://m1" };
        ClusterReport report = Of(stalled, Up(2) with { Endpoint = "http://m2" });

        Assert.Equal("etcdnet doctor --endpoints http://m1,http://m2", ShellCommand.Etcdnet(report, "doctor"));
        Assert.Equal("etcdnet x --endpoints http://m2", ShellCommand.Etcdnet(report, "x"));
        ClusterReport alone = Of(stalled) with { MemberListError = "no login", HasQuorum = false };
        Assert.Equal("skipped", alone.Check("quorum").Severity);
    }

    [Fact]
    public void No_command_sends_a_password_to_the_plaintext_URL_of_a_cluster_with_TLS()
    {
        MemberReport plain = Up(1) with { Endpoint = "http://m1:2379" },
            tls = Up(2) with { Endpoint = "https://m2:2379" };
        ClusterReport report = Of(plain, tls) with { ConnectionFlags = ["--user", "root"] };

        Assert.Equal("etcdnet x --endpoints https://m2:2379 --user root", ShellCommand.Etcdnet(report, "x"));
        Assert.Equal("etcdnet x --endpoints HTTPS_URL --user root", ShellCommand.Etcdnet(report, "x", plain));
    }

    private static string Stall(string stage) => $"{MetricNames.Stalled}{{stage=\"{stage}\"}} 1";

    private static IEnumerable<DoctorFinding> Errors(ClusterReport report) =>
        Doctor.Examine(report).Where(static finding => finding.Severity == "error");

    private static string Problems(ClusterReport report) =>
        string.Join(' ', Errors(report).Select(static finding => finding.Problem));
}
