using EtcdNet.Operations.Diagnostics;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing;
using static EtcdNet.Host.Tests.Diagnostics.SampleCluster;

namespace EtcdNet.Host.Tests.Diagnostics;

public sealed class DoctorRuleTests(ITestOutputHelper output)
{
    [Theory]
    [InlineData(1, 0, "ok", "info")]
    [InlineData(2, 0, "ok", "warning")]
    [InlineData(3, 0, "ok", "ok")]
    [InlineData(4, 0, "ok", "info")]
    [InlineData(4, 1, "ok", "warning")]
    [InlineData(2, 1, "ok", "error")]
    [InlineData(1, 2, "error", "error")]
    [InlineData(0, 3, "error", "skipped")]
    public void Quorum_and_tolerance_follow_the_voters(int up, int down, string quorum, string tolerance)
    {
        ClusterReport report = Of([.. Mesh(up), .. Enumerable.Range(up + 1, down).Select(Down)]);
        Assert.Equal(quorum, report.Check("quorum").Severity);
        Assert.Equal(tolerance, report.Check("fault-tolerance").Severity);
    }

    [Fact]
    public void Members_that_only_the_observer_cannot_reach_are_unchecked_but_not_down()
    {
        ClusterReport forwarded = Of(Up(1), Down(2), Down(3)) with { HasQuorum = true };
        ClusterReport connected = Of(Up(1, "etcd_network_active_peers{Remote=\"a3\"} 1"), Up(2), Down(3));
        foreach (ClusterReport report in new[] { forwarded, connected })
        {
            Assert.Equal("ok", report.Check("quorum").Severity);
            Assert.True(report.Check("fault-tolerance") is { Problem: "member-hidden", Severity: "error" });
        }
    }

    [Theory]
    [InlineData(0, "ok")]
    [InlineData(1, "error")]
    public void A_corrupted_store_is_an_error(int corrupted, string severity) => Assert.Equal(
        severity, Of(Up(1), Up(2, $"{MetricNames.StoreCorrupted} {corrupted}")).Check("store-integrity").Severity);

    [Fact]
    public void A_failed_read_overrides_a_reported_leader() =>
        Assert.Equal("error", (Of(Up(1), Up(2), Up(3)) with { HasQuorum = false }).Check("quorum").Severity);

    [Fact]
    public void The_fix_for_a_full_store_has_the_revision_and_quoted_endpoints()
    {
        ClusterReport report = Of(Up(1, "", static status => status.DbSizeInUse = 990) with
        {
            Endpoint = "unix://a'; b",
        }) with
        {
            HistoryShare = 0.9,
            Alarms = [new AlarmMember { MemberID = 0xa1, Alarm = AlarmType.Nospace }],
            ConnectionFlags = ["--user", "root"],
        };
        const string Flags = "--endpoints 'unix://a'\\''; b' --user root";
        Assert.Equal(
            $"etcdnet compaction 100 --physical --command-timeout 5m {Flags} && etcdnet alarm disarm {Flags}",
            report.Check("alarms").Command);
        Assert.StartsWith("ETCDCTL_ENDPOINTS='unix:",
            (report with { HasEndpointsVariable = true }).Check("alarms").Command, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(0, 1, "skipped")]
    [InlineData(1, 2, "ok")]
    [InlineData(0, 2, "warning")]
    [InlineData(49, 100, "warning")]
    public void Peer_latency_counts_round_trips(int fast, int total, string severity)
    {
        string metrics = $"{MetricNames.RoundTrip}_bucket{{To=\"a2\",le=\"0.0512\"}} {fast}\n"
            + $"{MetricNames.RoundTrip}_count{{To=\"a2\"}} {total}\n"
            + $"{MetricNames.RoundTrip}_bucket{{To=\"dead\",le=\"0.0512\"}} 0\n"
            + $"{MetricNames.RoundTrip}_count{{To=\"dead\"}} 9";
        Assert.Equal(severity, Of(Up(1, metrics), Up(2)).Check("peer-latency").Severity);
    }

    [Fact]
    public void Round_trips_of_zero_are_not_measurements()
    {
        string metrics = $"{MetricNames.RoundTrip}_count{{To=\"a2\"}} 2\n{MetricNames.RoundTrip}_sum{{To=\"a2\"}} 0";
        Assert.Equal("skipped", Of(Up(1, metrics), Up(2)).Check("peer-latency").Severity);
    }

    [Theory]
    [InlineData(9, 9, 9, "skipped")]
    [InlineData(10, 2, 0, "ok")]
    [InlineData(10, 3, 0, "warning")]
    [InlineData(1000, 10, 0, "ok")]
    [InlineData(1000, 11, 0, "warning")]
    [InlineData(10, 5, 5, "warning")]
    [InlineData(10, 6, 6, "error")]
    public void Fsync_latency_counts_slow_fsyncs(int total, int slow, int stalled, string severity)
    {
        string metrics = $"{MetricNames.Fsync}_bucket{{le=\"0.032\"}} {total - slow}\n"
            + $"{MetricNames.Fsync}_bucket{{le=\"1.024\"}} {total - stalled}\n{MetricNames.Fsync}_count {total}";
        Assert.Equal(severity, Of(Up(1, metrics)).Check("fsync-latency").Severity);
    }

    [Theory]
    [InlineData(3600, 3600, "ok")]
    [InlineData(0, 2, "ok")]
    [InlineData(0, 2.1, "warning")]
    [InlineData(0, -2.1, "warning")]
    public void Clocks_are_compared_with_each_other(double first, double second, string severity)
    {
        static MemberReport At(int number, double offset) =>
            Up(number) with { Clock = new ClockOffset(TimeSpan.FromSeconds(offset), TimeSpan.FromSeconds(0.5)) };
        Assert.Equal(severity, Of(At(1, first), At(2, second)).Check("clock-offset").Severity);
    }

    [Theory]
    [InlineData(3, 10, "ok")]
    [InlineData(4, 10, "warning")]
    [InlineData(30, 36_000, "ok")]
    [InlineData(31, 36_000, "warning")]
    public void Leader_changes_are_relative_to_uptime(int seen, int uptime, string severity)
    {
        string metrics = $"{MetricNames.LeaderChanges} {seen}\n{MetricNames.StartTime} {Now - uptime}";
        Assert.Equal(severity, Of(Up(1, metrics)).Check("leader-changes").Severity);
    }

    [Theory]
    [InlineData("certificate", 30 * 86400, "ok")]
    [InlineData("certificate", (30 * 86400) - 1, "warning")]
    [InlineData("certificate", 3 * 86400, "warning")]
    [InlineData("certificate", (3 * 86400) - 1, "error")]
    [InlineData("ca", -1, "warning")]
    [InlineData("crl", 1, "ok")]
    [InlineData("crl", -1, "warning")]
    public void Loaded_certificates_expire(string kind, int seconds, string severity)
    {
        string metrics = $"{MetricNames.CertificateExpiry}{{kind=\"{kind}\"}} {Now + seconds}\n"
            + $"{MetricNames.CertificateExpiry}{{kind=\"ca\"}} {Now * 2}";
        Assert.Equal(severity, Of(Up(1, metrics)).Check("certificate-expiry").Severity);
    }

    [Fact]
    public void Findings_that_differ_only_in_the_member_or_file_are_merged()
    {
        static string Loaded(string subject, string flag, int days = 20) =>
            $"{MetricNames.CertificateExpiry}{{subject=\"{subject}\",flag=\"{flag}\"}} {Now + (days * 86400)}\n";
        string shared = Loaded("CN=all", "cert-file") + Loaded("CN=all", "peer-cert-file");
        ClusterReport report = Of(
            Up(1, shared), Up(2, shared + Loaded("CN=m2", "client-cert-file")), Up(3, Loaded("CN=m3", "cert-file", 1)));
        Assert.Equal(
            [
                "On m3, the certificate \"CN=m3\" in --cert-file expires in 24 hours.",
                "On m1, m2, the certificate \"CN=all\" in --cert-file and --peer-cert-file expires in 20 days. "
                + "On m2, the certificate \"CN=m2\" in --client-cert-file expires in 20 days.",
            ],
            Doctor.Examine(report).Where(static one => one.Check == "certificate-expiry").Select(one => one.Measured));
    }

    [Theory]
    [InlineData("valid", "info", "skipped")]
    [InlineData("expiring", "warning", "warning")]
    [InlineData("imminent", "error", "error")]
    [InlineData("rejected", "error", "error")]
    public void A_client_certificate_is_reported_once_and_without_its_name_to_other_users(
        string state, string severity, string withoutNames)
    {
        MemberReport Seeing(int number, string seen) => Up(number) with
        {
            Settings = new()
            {
                ClientCertificates =
                    { new ClientCertificate { Subject = "CN=app", Address = "h", Expires = Now + 60, State = seen } },
            },
        };
        ClusterReport report = Of(Seeing(1, "valid"), Seeing(2, state));
        DoctorFinding finding = Assert.Single(Doctor.Examine(report), static one => one.Check == "certificate-expiry");
        Assert.Equal(severity, finding.Severity);
        Assert.Matches("^The client certificate \"CN=app\", used from h, expires in 60 s[^.]*.$", finding.Measured);

        var own = new CertificateExpiry("CN=app", DateTimeOffset.FromUnixTimeSeconds(Now + 60));
        Assert.DoesNotContain(Doctor.Examine(report with { ClientCertificate = own }),
            static one => one.Problem == "client-certificate-expires");
        string metric = $"{MetricNames.ClientCertificateExpiry}{{state=\"{state}\"}} {Now + 60}";
        Assert.Equal(withoutNames, Of(Up(1, metric)).Check("certificate-expiry").Severity);
    }

    [Fact]
    public void An_expired_certificate_is_reported_although_the_handshake_failed()
    {
        var expired = new CertificateExpiry("CN=m1", DateTimeOffset.FromUnixTimeSeconds(Now - 60));
        DoctorFinding finding = Of(Down(1) with { Certificates = [expired] }).Check("certificate-expiry");
        Assert.Equal("error", finding.Severity);
        Assert.EndsWith("--endpoints https://m1:2379", finding.Command, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(799, "ok")]
    [InlineData(800, "warning")]
    [InlineData(949, "warning")]
    [InlineData(950, "error")]
    public void Quotas_count_what_each_server_limits(int used, string severity)
    {
        MemberReport own = Up(1, "", status => (status.DbSizeInUse, status.DbSize) = (used, 2000));
        MemberReport etcd =
            Up(1, $"{MetricNames.Quota} 1e3", status => (status.DbSize, status.DbSizeQuota) = (used, 0));
        MemberReport memory = Up(1, $"{MetricNames.MemoryQuota} 1000\n{MetricNames.MemoryUsed} {used}");
        foreach (MemberReport member in new[] { own, etcd with { EtcdNetVersion = null }, memory })
            Assert.Equal(severity, Of(member).Check("quota").Severity);
    }

    [Theory]
    [InlineData(9_999, -1, "ok")]
    [InlineData(10_000, -1, "warning")]
    [InlineData(1_000_004, 5, "ok")]
    [InlineData(1_000_005, 5, "warning")]
    public void Compaction_counts_retained_revisions(int revision, int compacted, string severity)
    {
        MemberReport member =
            Up(1, $"{MetricNames.CompactRevision} {compacted}", status => status.Header.Revision = revision);
        Assert.Equal(severity, Of(member).Check("compaction").Severity);
    }

    [Theory]
    [InlineData(0, "ok")]
    [InlineData(1, "warning")]
    public void Any_slow_watcher_is_reported(int count, string severity) =>
        Assert.Equal(severity, Of(Up(1, $"{MetricNames.SlowWatchers} {count}")).Check("slow-watchers").Severity);

    [Theory]
    [InlineData("0", "0", "ok")]
    [InlineData("0", null, "skipped")]
    [InlineData(null, null, "skipped")]
    [InlineData("1", null, "warning")]
    public void The_CPU_check_passes_only_if_every_member_measures_it(string? first, string? second, string severity)
    {
        ClusterReport report =
            Of(Up(1, $"{MetricNames.CpuSaturated} {first}"), Up(2, $"{MetricNames.CpuSaturated} {second}"));
        Assert.Equal(severity, report.Check("cpu").Severity);
    }

    [Theory]
    [InlineData("0", null, 0, "")]
    [InlineData("1", "1", 0, "")]
    [InlineData("1", "0", 0, "audit-missing")]
    [InlineData("1", null, 0, "audit-missing")]
    [InlineData("1", "1", 2, "audit-dropped")]
    public void An_audit_must_be_complete(string first, string? second, int dropped, string problem) =>
        Assert.Equal(problem, Of(
            Up(1, $"{MetricNames.AuditEnabled} {first}\n{MetricNames.AuditDropped} {dropped}"),
            Up(2, $"{MetricNames.AuditEnabled} {second}"), Down(3)).Check("audit").Problem);

    [Theory]
    [InlineData(0, "", "error")]
    [InlineData(1, "", "ok")]
    [InlineData(1, "m1=http://m1:1", "error")]
    public void An_empty_start_is_an_error_unless_the_members_only_join(int joins, string list, string severity)
    {
        MemberReport member = Up(1, $"{MetricNames.JoinEnabled} {joins}\n{MetricNames.BackupUnrestored} 1");
        Assert.Equal(
            severity, Of(member with { Settings = new() { InitialCluster = list } }).Check("empty-start").Severity);
    }

    [Fact]
    public void Versions_differ_only_if_that_is_known()
    {
        MemberReport etcd = Up(2) with { EtcdNetVersion = null };
        Assert.Equal("warning", Of(Up(1), etcd).Check("version-skew").Severity);
        Assert.StartsWith(
            "etcdnet migrate plan", Of(Up(1), etcd).Check("version-skew").Command, StringComparison.Ordinal);
        Assert.Equal("ok", Of(Up(1), etcd with { Metrics = null }).Check("version-skew").Severity);
    }

    [Fact]
    public void Only_comparable_hashes_are_an_error()
    {
        static MemberReport Hashed(int number, uint hash, long compacted = 0) =>
            Up(number) with { Hash = new HashKVResponse { Hash = hash, CompactRevision = compacted } };
        Assert.Equal("ok", Of(Hashed(1, 5), Hashed(2, 5, -1)).Check("hash").Severity);
        Assert.Equal("skipped", Of(Hashed(1, 5), Hashed(2, 5), Hashed(3, 6, 9)).Check("hash").Severity);
        Assert.Equal("skipped", Of(Hashed(1, 5), Hashed(2, 6, 9)).Check("hash").Severity);
        Assert.Equal("warning", Of(Hashed(1, 5), Hashed(2, 6) with { EtcdNetVersion = null }).Check("hash").Severity);
        Assert.DoesNotContain("remove", Of(Hashed(1, 5), Hashed(2, 6)).Check("hash").Command, StringComparison.Ordinal);
        DoctorFinding finding = Of(Hashed(1, 6), Hashed(2, 5), Hashed(3, 5)).Check("hash");
        Assert.Equal("error", finding.Severity);
        Assert.EndsWith("member remove a1 --endpoints https://m2:2379", finding.Command, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(125, 1, "ok")]
    [InlineData(126, 0, "warning")]
    [InlineData(126, 1, "error")]
    [InlineData(null, 0, "skipped")]
    [InlineData(null, 1, "error")]
    public void Backups_are_overdue_after_two_intervals(int? age, int failures, string severity)
    {
        string metrics = $"{MetricNames.BackupInterval}{{target=\"s3\"}} 60\n{MetricNames.StartTime} {Now - 10}\n"
            + $"{MetricNames.BackupFailures}{{target=\"s3\"}} {failures}\n"
            + (age is null ? "" : $"{MetricNames.BackupTime}{{target=\"s3\"}} {Now - age}");
        Assert.Equal(severity, Of(Up(1, metrics)).Check("backup-age").Severity);
    }

    [Theory]
    [InlineData(9000, 300, null, "ok")]
    [InlineData(9000, 301, null, "warning")]
    [InlineData(9000, 5, 3599, "warning")]
    [InlineData(9000, 5, 3600, "ok")]
    [InlineData(300, null, null, "ok")]
    [InlineData(301, null, null, "warning")]
    public void The_archived_log_must_be_current_and_without_a_recent_gap(
        int uptime, int? age, int? gapAge, string severity)
    {
        string metrics = $"{MetricNames.StartTime} {Now - uptime}\n"
            + $"{MetricNames.BackupLogTime}{{target=\"s3\"}} {(Now - age) ?? 0}\n"
            + $"{MetricNames.BackupLogGapTime}{{target=\"s3\"}} {(Now - gapAge) ?? 0}\n";
        Assert.Equal(severity, Of(Up(1), Up(2, metrics)).Check("backup-log").Severity);
    }

    [Theory]
    [InlineData(true, false, "ok")]
    [InlineData(false, true, "ok")]
    [InlineData(false, false, "warning")]
    [InlineData(null, null, "skipped")]
    public void Access_needs_a_user_or_a_certificate(bool? auth, bool? certificate, string severity)
    {
        ClusterReport report = Of(Up(1) with { RequiresClientCertificate = certificate }) with { IsAuthEnabled = auth };
        Assert.Equal(severity, report.Check("open-access").Severity);
    }

    [Fact]
    public void Every_check_explains_itself_for_random_clusters()
    {
        int seed = TestSeed.Next();
        output.WriteLine($"seed {seed}");
        var random = new Random(seed);
        for (int round = 0; round < 500; round++)
        {
            ClusterReport report = Of([.. Enumerable.Range(1, random.Next(1, 6)).Select(n => RandomMember(n, random))]);
            report = report with { HasQuorum = RandomFlag(random), IsAuthEnabled = RandomFlag(random) };
            IReadOnlyList<DoctorFinding> findings = Doctor.Examine(report);
            Assert.Equal(31, findings.DistinctBy(static finding => finding.Check).Count());
            Assert.All(findings, static finding => Assert.NotEmpty(finding.Measured));
            Assert.All(findings.Where(static finding => finding.Severity is not ("ok" or "skipped")), static finding =>
                Assert.True(finding is { Why.Length: > 0, Fix.Length: > 0 }
                    and ({ Command.Length: > 0 } or { Problem: "no-response" }), finding.Check));
            // Without errors, every responding member except the replicas was measured.
            Assert.True(findings[0].Severity == "error"
                || report.Members.All(member => !member.Responds() || member.Status is not null
                    || member.IsReplica(report)));
            Assert.Equal(report.Members.Count, ClusterSummary.Of(report).Count);
        }
    }

    private static bool? RandomFlag(Random random) => random.Next(3) == 0 ? null : random.Next(2) == 0;

    private static MemberReport RandomMember(int number, Random random)
    {
        string[] names =
        [
            MetricNames.LeaderChanges, MetricNames.StartTime, MetricNames.SlowWatchers, MetricNames.CertificateExpiry,
            MetricNames.BackupInterval, MetricNames.BackupFailures, MetricNames.MemoryUsed, MetricNames.MemoryQuota,
            MetricNames.CompactRevision, MetricNames.HasLeader, MetricNames.BackupLogTime, MetricNames.Stalled,
            MetricNames.DiskFree, MetricNames.DiskReserve, MetricNames.ActivePeers, MetricNames.HistoryConflicts,
        ];
        string metrics = string.Concat(random.GetItems(names, 6).Select(name => $"{name} {random.Next(-1, 9)}\n"));
        metrics += $"{MetricNames.Role}{{role=\"{random.GetItems(["member", "replica", "arbiter"], 1)[0]}\"}} 1\n";
        MemberReport member = random.Next(5) switch
        {
            0 => Down(number),
            1 => new MemberReport(new Member { ID = (ulong)number }),
            2 => Up(number, metrics) with { Status = null, Error = "permission denied" },
            _ => Up(number, metrics) with { Hash = new HashKVResponse { Hash = (uint)random.Next(2) } },
        };
        member.Member.IsLearner = random.Next(5) == 0;
        return member.Responds() ? member.AsService() : member;
    }
}
