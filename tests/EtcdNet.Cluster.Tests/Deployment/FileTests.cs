using System.Text.Json;
using System.Text.RegularExpressions;
using System.Xml.Linq;
using EtcdNet.Testing.Processes;
using YamlDotNet.RepresentationModel;

namespace EtcdNet.Cluster.Tests.Deployment;

/// <summary>
/// Checks that the files in <c>docker/</c> are documented and that the programs that read them accept them.
/// </summary>
public sealed partial class FileTests
{
    private const string FullReplica = "EtcdDiskNearlyFull EtcdReplicaFull";

    private static readonly string[] _composeFiles = ["compose.yaml", "compose.cluster.yaml"];

    public static TheoryData<string> ComposeFiles => [.. _composeFiles];

    [Fact]
    public async Task Haproxy_takes_its_file() => await AssertSucceedsAsync("/usr/sbin/haproxy", "-c", "-f", DockerFolder.PathOf("haproxy.cfg"));

    [Fact]
    public async Task Prometheus_takes_its_files() => await AssertSucceedsAsync("promtool", "check", "config", DockerFolder.PathOf("prometheus.yml"));

    /// <summary>
    /// A healthy cluster of one or two members cannot tolerate a failure either, but must not trigger the alert.
    /// </summary>
    [Theory]
    [InlineData(1, 1, false)]
    [InlineData(2, 2, false)]
    [InlineData(3, 3, false)]
    [InlineData(3, 2, true)]
    [InlineData(4, 3, true)]
    [InlineData(5, 4, false)]
    [InlineData(5, 3, true)]
    [InlineData(5, 1, true)]
    public async Task The_quorum_is_at_risk_when_a_lost_member_has_made_it_so(int members, int up, bool fires)
    {
        IEnumerable<string> series = Enumerable.Range(0, members).Select(i => $"{{series: 'up{{job=\"etcd\",instance=\"{i}\"}}', values: '{(i < up ? 1 : 0)}x10'}}");
        string alerts = fires
            ? $"{{exp_labels: {{severity: critical}}, exp_annotations: {{summary: '{up} members are left; one more lost stops all writes, if they have not stopped'}}}}"
            : "";
        using var directory = new TempDirectory();
        await File.WriteAllTextAsync(directory.At("test.yml"), $$"""
            rule_files: ['{{DockerFolder.PathOf("alerts.yml")}}']
            tests:
            - interval: 1m
              input_series: [{{string.Join(", ", series)}}]
              alert_rule_test: [{eval_time: 5m, alertname: EtcdQuorumAtRisk, exp_alerts: [{{alerts}}]}]
            """);
        await AssertSucceedsAsync("promtool", "test", "rules", directory.At("test.yml"));
    }

    [Theory]
    [InlineData(3, 0, "EtcdMemberDown")]
    [InlineData(2, 2, "EtcdMemberDown EtcdQuorumAtRisk")]
    [InlineData(1, 2, "EtcdMemberDown EtcdQuorumAtRisk")]
    public Task Replicas_do_not_count_toward_the_quorum(int votersUp, int replicasUp, string firing) =>
        AssertFiringAsync(firing, [.. Enumerable.Range(0, 5).SelectMany(i =>
        {
            bool isUp = i < 3 ? i < votersUp : i - 3 < replicasUp;
            return new[]
            {
                (Series("up", $"{i}"), isUp ? "1x70" : "1x5 0x65"),
                (Series("etcd_server_is_learner", $"{i}"), $"{(i < 3 ? 0 : 1)}x{(isUp ? 70 : 5)}"),
            };
        })]);

    /// <summary>A voter ignores the replica role, so it must still raise the alerts of a voter.</summary>
    [Theory]
    [InlineData("etcd_server_has_leader", "0x70", "EtcdNoLeader", "EtcdReplicaCutOff")]
    [InlineData("etcd_server_has_leader", "1x70", "", "")]
    [InlineData("etcd_server_leader_changes_seen_total", "0+1x70", "EtcdManyLeaderChanges", "")]
    [InlineData("etcdnet_server_stalled", "1x70", "EtcdMemberStalled", "")]
    [InlineData("etcd_server_proposals_applied_total", "0+10x70", "", "EtcdReplicaBehind")]
    [InlineData("etcd_server_proposals_applied_total", "-500000+1000000x70", "", "")]
    [InlineData("etcdnet_disk_free_inodes", "1x70", "EtcdDiskNearlyFull EtcdDiskFull", FullReplica)]
    [InlineData("etcdnet_disk_free_bytes", "101x70", "EtcdDiskNearlyFull", FullReplica)]
    [InlineData("etcdnet_disk_free_bytes", "150x70", "EtcdDiskNearlyFull", "EtcdDiskNearlyFull")]
    [InlineData("etcd_mvcc_db_total_size_in_use_in_bytes", "90x70", "", "")]
    [InlineData("etcd_mvcc_db_total_size_in_use_in_bytes", "99x70", "", "EtcdReplicaFull")]
    [InlineData(
        "etcdnet_memory_quota_used_bytes", "99x70", "EtcdMemoryNearlyFull", "EtcdMemoryNearlyFull EtcdReplicaFull")]
    public async Task A_replica_in_trouble_only_warns(string metric, string values, string asVoter, string asReplica)
    {
        await AssertAsync(0, asVoter);
        await AssertAsync(1, asReplica);

        Task AssertAsync(int isLearner, string firing) => AssertFiringAsync(firing, (Series(metric, "r"), values),
            (Series("etcdnet_server_role", "r", ",role=\"replica\""), "1x70"),
            (Series("etcd_server_is_learner", "r"), $"{isLearner}x70"),
            (Series("etcdnet_disk_reserve_inodes", "r"), "100x70"),
            (Series("etcdnet_disk_reserve_bytes", "r"), "100x70"),
            (Series("etcd_server_quota_backend_bytes", "r"), "100x70"),
            (Series("etcdnet_memory_quota_bytes", "r"), "100x70"),
            (Series("etcd_server_proposals_committed_total", "a"), "0+1000000x70"));
    }

    [Fact]
    public Task A_store_without_a_quota_is_never_full() => AssertFiringAsync("",
        (Series("etcd_mvcc_db_total_size_in_bytes", "a"), "99x70"),
        (Series("etcd_server_quota_backend_bytes", "a"), "0x70"));

    [Theory]
    // Backups succeed: regularly, rarely, more often than they are scraped, or before a restart.
    [InlineData("600x70", "-300+60x70", "")]
    [InlineData("86400x70", "-80000x70", "")]
    [InlineData("1x70", "-59+60x70", "")]
    [InlineData("86400x70", "1x5 stale", "")]
    // The member is new, has stopped saving backups on purpose, or has recovered.
    [InlineData("_x50 3600x20", "_x70", "")]
    [InlineData("60x33 stale", "0+60x33 stale", "")]
    [InlineData("600x70", "1x63 3840x6", "")]
    // Backups have stopped or have never succeeded, also in a crash loop.
    [InlineData("600x70", "1x70", "EtcdBackupOverdue")]
    [InlineData("86400x70", "-86400x70", "EtcdBackupOverdue")]
    [InlineData("86400x70", "_x70", "EtcdBackupOverdue")]
    [InlineData("86400 stale _x18 86400 stale _x18 86400 stale _x18 86400 stale", "_x70", "EtcdBackupOverdue")]
    [InlineData("600x40 stale _x18 600 stale", "1x40 stale", "EtcdBackupOverdue")]
    public Task The_newest_backup_must_keep_up_with_the_interval(string interval, string saved, string firing) =>
        AssertFiringAsync(firing, (Series("etcdnet_backup_interval_seconds", "a", ",target=\"s3\""), interval),
            (Series("etcdnet_backup_last_success_timestamp_seconds", "a", ",target=\"s3\""), saved));

    [Fact]
    public void The_chart_has_no_copy_of_the_alerts() =>
        Assert.Equal("../../alerts.yml", new FileInfo(DockerFolder.PathOf("chart/files/alerts.yml")).LinkTarget);

    [Theory]
    [InlineData("0x5", "EtcdMemberMissing EtcdSlowPeer")]
    [InlineData("1x2 0x3", "EtcdMemberMissing EtcdSlowPeer")]
    [InlineData("1x5", "EtcdLearnerMissing")]
    public Task A_missing_or_distant_peer_is_judged_by_its_last_scrape(string isLearner, string firing) =>
        AssertFiringAsync(firing, (Series("etcd_server_is_learner", "r"), isLearner),
            (Series("etcd_server_id", "r", ",server_id=\"f1\""), "1x5"),
            (Series("etcd_network_active_peers", "a", ",Remote=\"f1\""), "0x70"),
            (Series("etcd_network_known_peers", "a", ",Remote=\"f1\""), "1x70"),
            (Series("etcd_network_peer_round_trip_time_seconds_bucket", "a", ",To=\"f1\",le=\"1\""), "0+9x70"),
            (Series("etcd_network_peer_round_trip_time_seconds_bucket", "a", ",To=\"f1\",le=\"+Inf\""), "0+9x70"));

    [Theory]
    [InlineData("arbiter", "1x70", "EtcdArbiterLeads")]
    [InlineData("arbiter", "0x64 1", "")]
    [InlineData("member", "1x70", "")]
    public Task An_arbiter_may_lead_briefly(string role, string leads, string firing) => AssertFiringAsync(firing,
        (Series("etcd_server_is_leader", "a"), leads),
        (Series("etcdnet_server_role", "a", $",role=\"{role}\""), "1x70"));

    [Theory]
    [InlineData("certificate", 31, "")]
    [InlineData("ca", 29, "EtcdCertificateExpiresSoon")]
    [InlineData("certificate", 2, "EtcdCertificateExpiresSoon EtcdCertificateExpiryImminent")]
    [InlineData("chain", 0, "EtcdCertificateExpiresSoon EtcdCertificateExpiryImminent")]
    [InlineData("crl", 2, "")]
    [InlineData("crl", 0, "EtcdCrlOutdated")]
    public Task Expiry_alerts_depend_on_the_kind_and_the_days_left(string kind, int days, string firing) =>
        AssertFiringAsync(
            $"etcdnet_certificate_expiry_timestamp_seconds{{job=\"etcd\",kind=\"{kind}\"}}", days * 86_400, firing);

    [Theory]
    [InlineData("0+1x70", "EtcdAuditLinesDropped")]
    [InlineData("5x70", "")]
    public Task Only_recently_dropped_audit_lines_raise_an_alert(string dropped, string firing) =>
        AssertFiringAsync(firing, (Series("etcdnet_audit_log_dropped_lines_total", "a"), dropped));

    [Theory]
    [InlineData("valid", "")]
    [InlineData("expiring", "EtcdClientCertificateExpiresSoon")]
    [InlineData("imminent", "EtcdClientCertificateExpiryImminent")]
    [InlineData("rejected", "EtcdClientCertificateExpiryImminent")]
    public Task Alerts_about_client_certificates_depend_on_the_state(string state, string firing) => AssertFiringAsync(
        $"etcdnet_client_certificate_expiry_timestamp_seconds{{job=\"etcd\",state=\"{state}\"}}", 7200, firing);

    [Theory]
    [InlineData("etcdnet_store_corrupted", 0, "")]
    [InlineData("etcdnet_store_corrupted", 1, "EtcdStoreCorrupted")]
    [InlineData("etcdnet_server_history_conflicts", 0, "")]
    [InlineData("etcdnet_server_history_conflicts", 1, "EtcdHistoryConflict")]
    [InlineData("etcdnet_server_diverged", 0, "")]
    [InlineData("etcdnet_server_diverged", 1, "EtcdMemberDiverged")]
    [InlineData("etcdnet_policy_last_reload_successful", 0, "EtcdPolicyReloadFailed")]
    [InlineData("etcdnet_policy_last_reload_successful", 1, "")]
    [InlineData("etcdnet_server_restartable", 0, "EtcdMemberWouldNotRestart")]
    [InlineData("etcdnet_server_restartable", 1, "")]
    public Task Corruption_and_unusable_files_raise_alerts(string metric, int value, string firing) =>
        AssertFiringAsync($"{metric}{{job=\"etcd\"}}", value, firing);

    [Theory]
    [InlineData("etcdnet_server_cpu_saturated", "0x62 1x7", "")]
    [InlineData("etcdnet_server_cpu_saturated", "1x70", "EtcdMemberLacksCpu")]
    [InlineData("etcdnet_server_stalled", "0x70", "")]
    [InlineData("etcdnet_server_stalled", "0x64 1", "")]
    [InlineData("etcdnet_server_stalled", "1x70", "EtcdMemberStalled")]
    [InlineData("etcdnet_server_stalls_total", "0x30 3x40", "")]
    [InlineData("etcdnet_server_stalls_total", "0x30 4x40", "EtcdRepeatedStalls")]
    [InlineData("etcdnet_server_redirecting_clients", "0x64 1", "")]
    [InlineData("etcdnet_server_redirecting_clients", "1x70", "EtcdClientsRedirected")]
    [InlineData("etcdnet_log_dropped_lines_total", "9x70", "")]
    [InlineData("etcdnet_log_dropped_lines_total", "0x60 1x10", "EtcdLogLinesDropped")]
    [InlineData("etcdnet_limit_reached_total", "0x60 1x10", "EtcdLimitReached")]
    public Task Stalls_redirects_and_dropped_lines_raise_alerts(string metric, string values, string firing) =>
        AssertFiringAsync(firing, ($"{metric}{{job=\"etcd\"}}", values));

    [Theory]
    [InlineData("wal", 1, "")]
    [InlineData("wal", 2, "EtcdRepeatedHandovers")]
    [InlineData("priority", 9, "")]
    public Task Handovers_after_faults_are_counted_across_members(string reason, int each, string firing)
    {
        return AssertFiringAsync(firing, Of("a"), Of("b"));

        (string, string) Of(string member) => (
            $"etcdnet_server_leader_handovers_total{{job=\"etcd\",instance=\"{member}\",reason=\"{reason}\"}}",
            $"0x30 {each}x40");
    }

    [Theory]
    [InlineData("bytes", "200x70", "")]
    [InlineData("bytes", "199x70", "EtcdDiskNearlyFull")]
    [InlineData("bytes", "5000-1x70", "")]
    [InlineData("bytes", "5000-30x70", "EtcdDiskFillingUp")]
    [InlineData("bytes", "99x70", "EtcdDiskFillingUp EtcdDiskNearlyFull EtcdDiskFull")]
    [InlineData("inodes", "1000x70", "")]
    [InlineData("inodes", "999x70", "EtcdDiskNearlyFull")]
    [InlineData("inodes", "99x70", "EtcdDiskNearlyFull EtcdDiskFull")]
    public Task Disk_alerts_compare_the_free_space_with_the_reserve(string unit, string free, string firing) =>
        AssertFiringAsync(
            firing, ($"etcdnet_disk_free_{unit}{{job=\"etcd\",dir=\"data\"}}", free),
            ($"etcdnet_disk_reserve_{unit}{{job=\"etcd\",dir=\"data\"}}", "100x70"));

    [Theory]
    [MemberData(nameof(ComposeFiles))]
    public async Task Compose_takes_its_files(string file)
    {
        string compose =
            Path.Combine(ServerTarget.Artifacts(), "docker/engine/usr/libexec/docker/cli-plugins/docker-compose");
        Require.Probe("needs Docker Compose from Debian unstable", $"'{compose}' version");
        await AssertReadAlikeAsync(compose, file, []);
        await AssertReadAlikeAsync(
            compose, file, new() { ["ETCD_TLS_DIR"] = "./tls/members", ["ETCD_ROOT_PASSWORD"] = "secret" });
    }

    [Theory]
    [MemberData(nameof(ComposeFiles))]
    public void Every_service_has_a_health_check_a_memory_limit_and_its_volumes(string file)
    {
        YamlMappingNode root = DockerFolder.Compose(file, new Dictionary<string, string>());
        var volumes = (YamlMappingNode)root.Under("volumes");
        foreach (var (_, service) in (YamlMappingNode)root.Under("services"))
        {
            Assert.NotNull(service.Under("image"));
            Assert.NotNull(service.Under("healthcheck", "test"));
            Assert.NotNull(service.Under("deploy", "resources", "limits", "memory"));
            foreach (YamlNode volume in (YamlSequenceNode)service.Under("volumes"))
            {
                string source = ((YamlScalarNode)volume).Value!.Split(':')[0];
                Assert.True(source.Contains('/', StringComparison.Ordinal) ? File.Exists(DockerFolder.PathOf(source)) : volumes.Children.ContainsKey(source), source);
            }
        }
    }

    [Theory]
    [MemberData(nameof(ComposeFiles))]
    public void Ports_are_published_only_on_localhost_and_never_for_peers(string file)
    {
        var services = (YamlMappingNode)DockerFolder.Compose(file, new Dictionary<string, string>()).Under("services");
        string[] ports = [.. services.Children.Values.Cast<YamlMappingNode>()
            .Where(static service => service.Children.ContainsKey("ports"))
            .SelectMany(static service => (YamlSequenceNode)service["ports"]).Select(static port => $"{port}")];
        Assert.NotEmpty(ports);
        Assert.All(ports, static port => Assert.Matches(@"^127\.0\.0\.1:\d+:(?!2380)\d+$", port));
    }

    [Theory]
    [MemberData(nameof(ComposeFiles))]
    public void Every_variable_is_documented_with_its_default(string file)
    {
        string[] readme = DockerFolder.Read("README.md").Split('\n');
        string[] example = DockerFolder.Read(".env.example").Split('\n');
        (string Name, string Default)[] variables = [.. DockerFolder.VariablesOf(file)];
        Assert.True(variables.Length > 10);
        Assert.Equal(variables.Length, variables.DistinctBy(static variable => variable.Name).Count());
        (string Name, string Default)[] secure = [.. DockerFolder.VariablesOf(file, new Dictionary<string, string> { ["ETCD_TLS_DIR"] = "x" })];
        foreach (var (name, value) in variables)
        {
            Assert.Contains(readme, line => line.StartsWith($"| `{name}` | {value} | ", StringComparison.Ordinal));
            // The example leaves a variable empty if its default depends on other variables.
            Assert.Contains($"{name}={(secure.Contains((name, value)) ? value : "")}", example);
        }
    }

    [Theory]
    [InlineData("compose.yaml", "(cluster) |")]
    [InlineData("compose.cluster.yaml", "(single member) |")]
    public void A_file_reads_every_variable_that_is_not_marked_for_the_other_file(string file, string otherMark)
    {
        IEnumerable<string> documented = DockerFolder.Read("README.md").Split("## Settings")[1].Split('\n')
            .Where(line => TableRow().IsMatch(line) && !line.EndsWith(otherMark, StringComparison.Ordinal))
            .Select(static line => TableRow().Match(line).Groups[1].Value);
        IEnumerable<string> used = DockerFolder.VariablesOf(file).Select(static variable => variable.Name);
        Assert.Equal(documented.Order(StringComparer.Ordinal), used.Order(StringComparer.Ordinal));
    }

    [Fact]
    public void Every_documented_variable_is_used()
    {
        string[] used = [.. _composeFiles.SelectMany(static file => DockerFolder.VariablesOf(file)).Select(static variable => variable.Name)];
        Assert.Empty(Setting().Matches(DockerFolder.Read(".env.example")).Select(static match => match.Groups[1].Value).Except(used));
    }

    [Theory]
    [InlineData("Dockerfile")]
    [InlineData("compose.yaml")]
    [InlineData("compose.cluster.yaml")]
    [InlineData("README.md")]
    [InlineData("../docs/install.md")]
    public void The_image_tag_is_the_product_version(string file)
    {
        var properties = XElement.Parse(DockerFolder.Read("../Directory.Build.props"));
        string version = properties.Descendants("Version").Single().Value;
        IEnumerable<string> tags = ImageTag().Matches(DockerFolder.Read(file)).Select(match => match.Groups[1].Value);
        Assert.Equal([version], tags.Distinct());
    }

    [Theory]
    [InlineData("1x63 stale", "EtcdMemberWaiting")]
    [InlineData("_x62 1 1 stale", "")]
    public Task A_long_wait_to_join_raises_an_alert_even_if_its_reason_changes(string earlier, string firing) =>
        AssertFiringAsync(firing, ("etcdnet_join_waiting{job=\"etcd\",reason=\"peers\"}", earlier),
            ("etcdnet_join_waiting{job=\"etcd\",reason=\"leader\"}", "_x64 1x5"));

    [Theory]
    [InlineData("0x70", "1x70", "EtcdMemberMissing")]
    [InlineData("1x62 0x7", "1x70", "")]
    [InlineData("0x70", "0x70", "")]
    public Task A_missing_member_raises_an_alert_unless_it_was_removed(string active, string known, string firing) =>
        AssertFiringAsync(firing, ("etcd_network_active_peers{job=\"etcd\",Remote=\"a\"}", active),
            ("etcd_network_known_peers{job=\"etcd\",Remote=\"a\"}", known));

    [Theory]
    [InlineData("1x30 stale", "EtcdClusterMissing")]
    [InlineData("1x70", "")]
    public Task The_loss_of_the_last_target_raises_an_alert(string up, string firing) =>
        AssertFiringAsync(firing, ("up{job=\"etcd\"}", up));

    [Fact]
    public void Alerts_use_series_that_a_member_has()
    {
        string[] known =
        [
            .. Expression().Matches(DockerFolder.Read("alerts.yml"))
                .SelectMany(static expression => Series().Matches(expression.Value))
                .Select(static match => match.Value).Distinct(),
        ];
        Assert.Contains("etcd_server_has_leader", known);
        // ClusterTests verifies that members export these series.
        Assert.Equal(ClusterTests.SeriesOfAlerts.Order(StringComparer.Ordinal), known.Order(StringComparer.Ordinal));
    }

    /// <summary>Asserts which alerts fire after a series has had the same value for over an hour.</summary>
    private static string Series(string metric, string instance, string labels = "") =>
        $"{metric}{{job=\"etcd\",instance=\"{instance}\"{labels}}}";

    private static Task AssertFiringAsync(string series, int value, string firing) =>
        AssertFiringAsync(firing, (series, $"{value}+0x70"));

    /// <summary>Asserts which alerts fire after 65 minutes, given a value per minute in promtool's notation.</summary>
    private static async Task AssertFiringAsync(string firing, params (string Series, string Values)[] inputs)
    {
        IEnumerable<string> series =
            inputs.Select(static input => $"{{series: '{input.Series}', values: '{input.Values}'}}");
        IEnumerable<string> samples = firing.Split(' ', StringSplitOptions.RemoveEmptyEntries)
            .Select(static name => $"{{labels: '{{alertname=\"{name}\"}}', value: 1}}");
        using var directory = new TempDirectory();
        await File.WriteAllTextAsync(directory.At("test.yml"), $$"""
            rule_files: ['{{DockerFolder.PathOf("alerts.yml")}}']
            tests:
            - interval: 1m
              input_series: [{{string.Join(", ", series)}}]
              promql_expr_test:
              - expr: 'group by (alertname) (ALERTS{alertstate="firing"})'
                eval_time: 65m
                exp_samples: [{{string.Join(", ", samples)}}]
            """);
        await AssertSucceedsAsync("promtool", "test", "rules", directory.At("test.yml"));
    }

    /// <summary>
    /// Asserts that Compose accepts the file and computes the same service environment as the tests do.
    /// </summary>
    private static async Task AssertReadAlikeAsync(string compose, string file, Dictionary<string, string> variables)
    {
        CommandResult config = await Command.RunAsync(compose, ["-f", DockerFolder.PathOf(file), "config", "--format", "json"], null, variables);
        Assert.True(config.ExitCode == 0, config.Error);
        foreach (JsonProperty service in JsonElement.Parse(config.Output).GetProperty("services").EnumerateObject().Where(static service => service.Name.StartsWith("etcd", StringComparison.Ordinal)))
        {
            var ours = ((YamlMappingNode)DockerFolder.Compose(file, variables).Under("services", service.Name, "environment")).Merged();
            Assert.Equal(
                service.Value.GetProperty("environment").EnumerateObject().ToDictionary(static variable => variable.Name, static variable => variable.Value.ToString()),
                ours.ToDictionary(static variable => variable.Key, static variable => variable.Value.ToString()));
        }
    }

    private static async Task AssertSucceedsAsync(string program, params string[] arguments)
    {
        CommandResult result = await Command.RunAsync(program, arguments);
        Assert.True(result.ExitCode == 0, $"{program} {string.Join(' ', arguments)}: {result.Error}{result.Output}");
    }

    [GeneratedRegex("^([A-Z_]+)=", RegexOptions.Multiline)]
    private static partial Regex Setting();

    [GeneratedRegex("^\\| `([A-Z_]+)` \\|", RegexOptions.Multiline)]
    private static partial Regex TableRow();

    [GeneratedRegex(@"\b(etcd|process|etcdnet_disk|etcdnet_limit|etcdnet_log|etcdnet_server)_[a-z_]+")]
    private static partial Regex Series();

    /// <summary>Matches a rule's expression, with the more deeply indented lines that continue it.</summary>
    [GeneratedRegex(@"(?m)^( +)expr:.*(\n\1 .*)*")]
    private static partial Regex Expression();

    [GeneratedRegex(@"\betcdnet:(?:\$\{ETCD_VERSION:-)?([\w.]+)")]
    private static partial Regex ImageTag();
}
