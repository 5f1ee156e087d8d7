using System.Xml.Linq;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Containers.Tests;

/// <summary>Checks what <c>docker/chart</c> renders and rejects.</summary>
public sealed class ChartTests
{
    private static readonly string s_options = $"--values={DockerEngine.Project}/kubernetes/options.yaml";

    [Fact]
    public void The_chart_has_the_current_version()
    {
        string version = XDocument.Parse(Read("Directory.Build.props")).Descendants("Version").Single().Value;
        Assert.Contains($"\nversion: {version}\nappVersion: {version}\n", Read("docker/chart/Chart.yaml"));
    }

    [Fact]
    public async Task An_upgrade_without_hooks_renders_the_same_as_an_installation()
    {
        Assert.Equal(
            await Helm.RenderAsync(),
            await Helm.RenderAsync("--is-upgrade", "--no-hooks", "--set=networkPolicy.enabled=true"));
        Assert.Equal(
            await Helm.RenderAsync(s_options), await Helm.RenderAsync(s_options, "--is-upgrade", "--no-hooks"));
    }

    [Fact]
    public async Task A_new_release_admits_its_namespace_as_clients_and_only_members_as_peers() => Assert.EndsWith(
        """
          ingress:
            - from:
                - podSelector:
                    matchLabels: {"app.kubernetes.io/instance":"etcdnet","app.kubernetes.io/name":"etcdnet"}
            - from: [{"podSelector":{}}]
              ports: [{port: 2379}]
            - from: [{"namespaceSelector":{}}]
              ports: [{port: 2381}]
        """,
        (await Helm.RenderAsync()).Split("---\n").Single(static text => text.Contains("kind: NetworkPolicy")).Trim());

    [Theory]
    [InlineData("--is-upgrade")]
    [InlineData("--set=image.repository=registry.example.com/etcdnet")]
    public async Task What_may_be_an_upgrade_stops_until_the_clients_are_chosen(string release)
    {
        const string Policy = "kind: NetworkPolicy";
        CommandResult stopped = await Helm.TryRenderAsync(release);
        Assert.NotEqual(0, stopped.ExitCode);
        Assert.Contains("outside the namespace test. Set networkPolicy.enabled=true", stopped.Error);
        Assert.Contains(Policy, await Helm.RenderAsync(release, "--set=networkPolicy.enabled=true"));
        Assert.Contains(Policy, await Helm.RenderAsync(release, "--set=networkPolicy.clients[0].ipBlock.cidr=::/0"));
        Assert.DoesNotContain(Policy, await Helm.RenderAsync(release, "--set=networkPolicy.enabled=false"));
    }

    /// <summary>Kubernetes drops unknown fields, and an empty selector admits everyone.</summary>
    [Theory]
    [InlineData("clients[0].namespaceSelector.name")]
    [InlineData("clients[0].namespace")]
    [InlineData("metrics[0].podSelector.app")]
    public async Task A_mistyped_selector_is_rejected(string value)
    {
        CommandResult rejected = await Helm.TryRenderAsync($"--set=networkPolicy.{value}=shop");
        Assert.NotEqual(0, rejected.ExitCode);
        Assert.Contains("networkPolicy", rejected.Error);
    }

    [Fact]
    public async Task Replicas_and_recovery_are_not_in_the_pod_template()
    {
        const string Only = "--show-only=templates/statefulset.yaml";
        string changed = await Helm.RenderAsync(Only, "--set=replicas=0,recovery=snapshot:/a.db");
        Assert.Equal(
            await Helm.RenderAsync(Only), changed.Replace("replicas: 0", "replicas: 3", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Large_numbers_have_no_exponent() =>
        Assert.Contains("\"--quota-backend-bytes=8589934592\"", await Helm.RenderAsync(s_options));

    [Fact]
    public async Task Prometheus_accepts_the_alerts_for_the_job_of_the_release()
    {
        string[] objects = (await Helm.RenderAsync(s_options)).Split("\n---\n");
        string rules = objects.Single(static text => text.Contains("kind: PrometheusRule", StringComparison.Ordinal));
        Assert.Equal(Read("docker/alerts.yml").Split("job=\"etcd\"").Length, rules.Split("job=\"test/store\"").Length);
        Assert.DoesNotContain("haproxy_", rules);
        // The Prometheus Operator routes alerts by this label.
        Assert.All(rules.Split("- alert: ")[1..], static rule => Assert.Contains(" namespace: test\n", rule));
        using var directory = new TempDirectory();
        await File.WriteAllTextAsync(directory.At("rules.yml"), rules.Split("\nspec:\n")[1]);
        CommandResult result = await Command.RunAsync(
            Require.Program("promtool"), ["check", "rules", directory.At("rules.yml")], limit: TimeSpan.FromMinutes(4));
        Assert.True(result.ExitCode == 0, result.Output + result.Error);
    }

    [Theory]
    [InlineData("/var/lib/etcd/wal")]
    [InlineData("wal")]
    public async Task The_WAL_may_be_anywhere_on_the_volume(string path) =>
        Assert.Contains($"\"--wal-dir={path}\"", await Helm.RenderAsync($"--set=flags.wal-dir={path}"));

    [Theory]
    [InlineData("replicaCount=3", "replicaCount")]
    [InlineData("replicas=-1", "replicas")]
    [InlineData("replicas=null", "replicas")]
    [InlineData("tls.enabled=true", "enabled")]
    [InlineData("persistence.size=8GB", "size")]
    [InlineData("backup.interval=daily", "interval")]
    [InlineData("backup.s3.bucket=s3://backups", "bucket")]
    [InlineData("recovery=restore:", "recovery")]
    [InlineData("fullnameOverride=a.b", "must start with a letter")]
    [InlineData("tls.existingSecret=a,tls.issuerRef.name=b", "set only one")]
    [InlineData("tls.clientCertAuth=true", "tls.clientCertAuth needs")]
    [InlineData("tls.extraDnsNames={a.test}", "needs tls.issuerRef")]
    [InlineData("backup.s3.region=eu-west-1", "need backup.s3.bucket")]
    [InlineData("recovery=restore:0123456789abcdef", "a restore needs")]
    [InlineData("image.repository=registry.example.com/etcdnet:0.2.0", "repository")]
    [InlineData("flags.data-dir=/data", "flags.data-dir conflicts")]
    [InlineData("flags.force-new-cluster=true", "flags.force-new-cluster conflicts")]
    [InlineData("flags.wal-dir=/tmp/wal", "flags.wal-dir must be under /var/lib/etcd")]
    [InlineData("flags.wal-dir=/var/lib/etcd-wal", "must be under")]
    [InlineData("flags.wal-dir=../../../tmp", "must be under")]
    [InlineData("extraEnv[0].name=ETCD_WAL_DIR,extraEnv[0].value=/tmp", "ETCD_WAL_DIR in extraEnv must be under")]
    [InlineData("flags.etcdnet-role=replica", "flags.etcdnet-role conflicts")]
    [InlineData("readReplicas.count=10", "count")]
    [InlineData("readReplicas.replicas=2", "replicas")]
    [InlineData("readReplicas.persistence.size=8GB", "size")]
    [InlineData("readReplicas.enabled=true,readReplicas.count=2,flags.max-learners=2", "must be at least 3")]
    [InlineData("readReplicas.enabled=true,extraEnv[0].name=ETCD_MAX_LEARNERS", "in extraEnv conflicts")]
    [InlineData("readReplicas.enabled=true,backup.existingClaim=a,flags.wal-dir=/backups/wal", "must be under")]
    [InlineData("readReplicas.enabled=true,fullnameOverride=a23456789012345678901234567890123456789012345", "most 44")]
    public async Task Mistakes_are_rejected(string values, string error)
    {
        CommandResult result = await Helm.TryRenderAsync("--set", values);
        Assert.NotEqual(0, result.ExitCode);
        Assert.Contains(error, result.Error);
    }

    private static string Read(string path) => File.ReadAllText(Path.Combine(DockerEngine.Repository, path));
}
