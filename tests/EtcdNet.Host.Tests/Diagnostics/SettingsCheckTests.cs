using EtcdNet.Operations.Diagnostics;
using EtcdNet.Platform;
using EtcdNet.Protocol.Etcdnetpb;
using static EtcdNet.Host.Tests.Diagnostics.SampleCluster;

namespace EtcdNet.Host.Tests.Diagnostics;

/// <summary>The checks of the members' settings, and the form of advice that follows from those.</summary>
public sealed class SettingsCheckTests
{
    private static readonly SettingsResponse s_file = new() { ConfigFile = "/etc/m.yml", SystemdUnit = "store" };
    private static readonly SettingsResponse s_variables = new() { UsesVariables = true };
    private static readonly SettingsResponse s_flags = new();

    [Theory]
    [InlineData("m1=http://m1:1,m2=http://m2:1", "ok")]
    [InlineData("m2=HTTP://M2:1,m1=http://m1:1,m3=http://m3:1", "ok")]
    [InlineData("m1=http://m1:1,m2=http://m2:1,any=http://m4:1", "ok")]
    [InlineData("", "ok")]
    [InlineData("m1=http://m1:1", "warning")]
    [InlineData("m1=http://m1:1,m2=http://moved:1", "warning")]
    [InlineData("m1=http://m1:1,renamed=http://m2:1", "warning")]
    [InlineData("m1=http://m1:1,m2=http://m2:1,removed=http://m5:1", "warning")]
    public void The_initial_cluster_needs_all_voters_and_may_have_learners(string list, string severity)
    {
        MemberReport[] members =
            [.. Enumerable.Range(1, 3).Select(n => Up(n) with { Settings = new() { InitialCluster = list } }), Down(4)];
        for (int i = 0; i < members.Length; i++)
            members[i].Member.PeerURLs.Add($"http://m{i + 1}:1");
        members[2].Member.IsLearner = true;
        members[3].Member.Name = "";
        members[3].Member.ClientURLs.Clear();
        Assert.Equal(severity, Of(members).Check("restart").Severity);
    }

    [Theory]
    [InlineData("restart")]
    [InlineData("shared-files")]
    public void A_member_without_a_report_keeps_the_check_from_passing(string check)
    {
        MemberReport known = Up(1) with { Settings = new() { Shared = { new SharedSetting() } } };
        Assert.Equal("ok", Of(known).Check(check).Severity);
        DoctorFinding[] findings =
        [
            Of(Up(1) with { SettingsError = "cause" }).Check(check),
            Of(known, Up(2) with { SettingsError = "cause" }).Check(check),
            Of(known, Up(2) with { Settings = new() { Unchecked = "cause" } }).Check(check),
        ];
        Assert.All(findings, static finding => Assert.Equal("skipped", finding.Severity));
        Assert.All(findings, static finding => Assert.EndsWith("cause.", finding.Measured, StringComparison.Ordinal));
        Assert.Equal("skipped", Of(known, Down(2)).Check(check).Severity);
    }

    [Theory]
    [InlineData("flags flags", "Set --peer-trusted-ca-file and --endpoints.")]
    [InlineData("flags variables", "Set --peer-trusted-ca-file and --endpoints.")]
    [InlineData("variables unknown", "Set --peer-trusted-ca-file and --endpoints.")]
    [InlineData("variables variables", "Set ETCD_PEER_TRUSTED_CA_FILE and --endpoints.")]
    [InlineData("file file", "Set peer-transport-security.trusted-ca-file and --endpoints.")]
    [InlineData("flags file", "Set --peer-trusted-ca-file and --endpoints. For m2, in /etc/m.yml, "
        + "--peer-trusted-ca-file is the key peer-transport-security.trusted-ca-file.")]
    public void Advice_names_a_setting_as_the_members_read_it(string sources, string fix)
    {
        var finding = new DoctorFinding { Problem = "any", Fix = "Set --peer-trusted-ca-file and --endpoints." };
        LocalAdvice.Apply(finding, ClusterOf(sources));
        Assert.Equal(fix, finding.Fix);
    }

    [Theory]
    [InlineData("variables", "export ETCD_ELECTION_TIMEOUT=5")]
    [InlineData("file unknown", "export ETCD_ELECTION_TIMEOUT=5")]
    [InlineData("file flags", "export ETCD_ELECTION_TIMEOUT=5")]
    [InlineData("file", "etcdnet config check --config-file /etc/m.yml")]
    public void Variables_are_not_suggested_to_members_that_ignore_them(string sources, string command) =>
        Assert.Equal(command, LocalAdvice.Change(ClusterOf(sources), ("election-timeout", "5")).Command);

    [Theory]
    [InlineData("file file", "systemctl start store")]
    [InlineData("file flags", "")]
    [InlineData("flags flags", "")]
    [InlineData("unknown unknown", "")]
    public void A_stopped_member_is_assumed_to_run_like_the_others(string sources, string command)
    {
        MemberReport stopped = Down(3) with { Error = "Connection refused" };
        DoctorFinding finding = Of([.. ClusterOf(sources).Members, stopped]).Check("fault-tolerance");
        Assert.Equal(command, finding.Command);
    }

    [Theory]
    [InlineData(0, "journalctl -u store -n 50")]
    [InlineData(1, "")]
    [InlineData(2, "")]
    public void Only_a_service_has_a_journal(int index, string command)
    {
        ClusterReport report = ClusterOf("file flags unknown");
        Assert.Equal(command, ShellCommand.Log(report, report.Members[index]));
    }

    [Theory]
    [InlineData("0::/system.slice/etcdnet.service", "id", "7", "etcdnet")]
    [InlineData("1:name=systemd:/system.slice/etcd@a.service", "id", null, "etcd@a")]
    [InlineData("0::/system.slice/runner.service", "id", "6", "")]
    [InlineData("0::/system.slice/docker.service", null, null, "")]
    [InlineData("0::/user.slice/user@1.service/app.slice/etcdnet.service", "id", "7", "")]
    [InlineData("0::/", "id", "7", "")]
    public void Only_the_main_process_of_a_system_service_has_a_unit(
        string group, string? id, string? pid, string unit) =>
        Assert.Equal(unit, SystemdService.UnitOf([group], name => name == "INVOCATION_ID" ? id : pid, process: 7));

    [Fact]
    public void A_member_names_the_variables_and_flags_that_its_file_overrides()
    {
        Dictionary<string, string> variables = new() { ["ETCD_NAME"] = "x", ["ETCD_CORS"] = "", ["HOME"] = "/" };
        Assert.Contains("\"ignored\":[\"--max-txn-ops\",\"ETCD_NAME\"]",
            Starter.RunFile("name: m", variables, "--max-txn-ops=1").Error, StringComparison.Ordinal);
        Assert.DoesNotContain("ignoring flags", Starter.RunFile("name: m").Error, StringComparison.Ordinal);
    }

    [Fact]
    public void An_error_that_names_a_flag_also_names_its_key()
    {
        Assert.Contains("--heartbeat-interval is the key heartbeat-interval",
            Starter.RunFile("heartbeat-interval: 900").Error, StringComparison.Ordinal);
        Assert.DoesNotContain("config-keys", Starter.Run("--heartbeat-interval=900").Error, StringComparison.Ordinal);
    }

    private static ClusterReport ClusterOf(string sources) => Of(
    [
        .. sources.Split(' ').Select(static (source, index) => Up(index + 1) with
        {
            Settings = source switch { "file" => s_file, "variables" => s_variables, "flags" => s_flags, _ => null },
        }),
    ]);
}
