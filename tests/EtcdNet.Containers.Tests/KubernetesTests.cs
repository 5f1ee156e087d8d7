using System.Diagnostics;
using EtcdNet.Testing;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Containers.Tests;

/// <summary>
/// Installs the chart into a real control plane with a stand-in node. The steps are in <c>kubernetes/steps.sh</c>.
/// </summary>
[Collection(nameof(DockerEngine))]
public sealed class KubernetesTests(DockerEngine engine, ITestOutputHelper output)
{
    private static readonly Dictionary<string, string[]> s_scenarios = new()
    {
        ["short"] =
        [
            "validate_options", "upgrade_without_a_policy", "install_with_a_replica", "has_no_ipv4", "start_witness",
            "lose_volume_beside_a_replica", "witness check kept", "remove_the_last_replica",
            "lose_quorum leave_survivor_behind", "witness check kept lost", "restore_to_a_revision", "witness stop",
            "scale_up 4", "scale_down_to_three",
        ],
        ["clone"] = ["install_with_defaults", "clone", "add_tls"],
        ["full"] =
        [
            "install_one_secure_member", "scale_up 3", "scale_up 5", "scale_down_to_three", "scale_up 5",
            "skip_scale_down", "delete_pod", "restart_all", "upgrade", "add_100_megabytes", "lose_volume",
            "lose_all_volumes_and_restore", "lose_quorum",
        ],
        ["moves"] =
            ["move_from_etcd", "install_and_roll_back_a_wrong_flag", "scale_with_kubectl", "reinstall_without_helm"],
        ["replicas"] =
        [
            "install_one_secure_member", "scale_up 3", "add_replicas_before_their_names", "lose_replica_volume",
            "remove_one_of_two_replicas", "lose_all_voters_beside_a_replica", "disable_replicas_and_lose_volume",
        ],
    };

    public static TheoryData<string> Scenarios => [.. Soak.Rows(["short"], s_scenarios.Keys)];

    [Theory]
    [MemberData(nameof(Scenarios))]
    public async Task The_chart_keeps_acknowledged_writes(string scenario)
    {
        Assert.SkipUnless(engine.IsPrivate, "needs the private Docker engine; unset ETCDNET_DOCKER_HOST");
        Helm.Require();
        Require.Program("/usr/bin/python3");
        await using Shell shell = await Shell.OpenAsync(engine);
        try
        {
            // A control plane is expensive, so the only one of an ordinary run has the less forgiving network.
            await RunAsync(shell, scenario == "short" ? "start_cluster ipv6" : "start_cluster");
            foreach (string step in s_scenarios[scenario])
                await RunAsync(shell, step);
        }
        finally
        {
            await shell.RunAsync(ScriptOf("stop_cluster"));
        }
    }

    private static string ScriptOf(string step) => $"source '{DockerEngine.Project}/kubernetes/steps.sh'\n{step}";

    private async Task RunAsync(Shell shell, string step)
    {
        var watch = Stopwatch.StartNew();
        CommandResult result = await shell.TryAsync(ScriptOf(step));
        output.WriteLine($"== {step}: {watch.Elapsed.TotalSeconds:F0} s\n{result.Output}");
        if (result.ExitCode != 0)
        {
            string error = string.Join('\n', result.Error.Split('\n').TakeLast(20));
            Assert.Fail($"{step} failed:\n{error}\n{(await shell.TryAsync(ScriptOf("describe_cluster"))).Output}");
        }
    }
}
