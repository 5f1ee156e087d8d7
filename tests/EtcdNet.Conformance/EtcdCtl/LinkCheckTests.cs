using System.Text.RegularExpressions;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.EtcdCtl;

/// <summary>
/// Compares the link's <c>check</c> commands with those of etcdctl 3.5. Measurements, and the verdicts that depend on
/// the machine's speed, are masked.
/// </summary>
public sealed partial class LinkCheckTests
{
    // "stopped SIGNAL COMMAND" sends the signal to a check once it has keys, and "left" prints the number of all keys.
    private const string Functions = """
        left() { etcdctl get '' --prefix --count-only -w fields | grep Count; }
        stopped() {
          set -m; "${@:2}" & pid=$!; set +m
          while kill -0 $pid && [ "$(left)" = '"Count" : 0' ]; do :; done
          for _ in $(seq ${TIMES:-1}); do kill -$1 $pid; done; wait $pid
        }

        """;

    [Theory]
    [InlineData("etcdctl check perf --load huge", 4)]
    [InlineData("etcdctl check datascale --load ''", 4)]
    [InlineData("etcdctl put /p/a 1; etcdctl check --prefix /p/ perf ignored; echo $?; left", 0)]
    [InlineData("etcdctl put a 1; etcdctl check datascale --load xLarge --prefix ''", 3)]
    [InlineData("etcdctl put /p0 1; etcdctl check datascale --prefix /p/ --auto-compact --auto-defrag && left", 0)]
    public Task The_link_does_what_etcdctl_does(string script, int exitCode) =>
        CompareAsync(ServerTarget.EtcdNet, script, exitCode);

    [Fact]
    public Task It_measures_the_memory_of_etcd() => CompareAsync(ServerTarget.Oracle, "etcdctl check datascale", 0);

    [Fact]
    public Task Rejected_puts_fail_the_check() =>
        CompareAsync(ServerTarget.EtcdNet, "etcdctl check datascale", 1, "--max-request-bytes=900");

    [Fact]
    public Task An_interrupted_check_reports_and_cleans_up() => CompareAsync(
        ServerTarget.EtcdNet, "stopped INT etcdctl check perf --auto-defrag; echo \"exit $?\"; left", 0);

    [Fact]
    public Task A_whole_check_reports_and_cleans_up() =>
        CompareAsync(ServerTarget.EtcdNet, "etcdctl check perf --auto-defrag; echo \"exit $?\"; left", 0);

    /// <summary>etcdctl has the same exit codes, but leaves keys that make the next check fail.</summary>
    [Theory]
    [InlineData("TIMES=2 stopped TERM etcdctl check perf", 143)]
    [InlineData("TIMES=2 stopped INT etcdctl check datascale --load l", 130)]
    [InlineData("stopped TERM etcdnet check datascale --load l", 143)]
    public async Task A_signal_leaves_no_keys(string script, int exitCode)
    {
        ServerTarget.RequireEtcdNet();
        await using ServerProcess server = await ServerProcess.StartAsync();
        using var shell = new ToolShell(usesEtcdNet: true, server.Endpoint);
        CommandResult result = await shell.RunAsync($"{Functions}{script} > /dev/null; echo $?; left");
        Assert.Equal([$"{exitCode}", "\"Count\" : 0"], result.Lines);
    }

    private static async Task CompareAsync(ServerTarget target, string script, int exitCode, params string[] flags)
    {
        ServerTarget.RequireEtcdNet();
        var results = await Task.WhenAll(RunAsync(usesEtcdNet: false), RunAsync(usesEtcdNet: true));
        Assert.Equal(results[0].Printed, results[1].Printed);
        Assert.Equal((exitCode, exitCode), (results[0].Code, results[1].Code));

        async Task<(int Code, string Printed)> RunAsync(bool usesEtcdNet)
        {
            await using ServerProcess server = await ServerProcess.StartAsync(target, null, flags);
            using var shell = new ToolShell(usesEtcdNet, server.Endpoint);
            CommandResult result = await shell.RunAsync(Functions + script);
            string output = $"has progress: {Progress().IsMatch(result.Output)}\n"
                + Progress().Replace(result.Output, "").Replace(server.Endpoint, "ENDPOINT");
            IEnumerable<string> errors =
                result.Error.Split('\n').Where(static line => line.StartsWith("Error:", StringComparison.Ordinal));
            return (result.ExitCode, Measured().Replace(output, "#") + string.Join('\n', errors));
        }
    }

    // After an interrupt, etcdctl does not end this line, and keeps redrawing it between the others.
    [GeneratedRegex(@"(\r +\d+ / \d+ +[\d.]+%[ \dms]*)+\n?")]
    private static partial Regex Progress();

    [GeneratedRegex(
        @"(?<=used : )-?\d+\.\d\d(?= MB\.$)|^(PASS\nexit 0|FAIL\nexit 1)$"
        + @"|^(PASS: Throughput is|FAIL: Throughput too low:) \d+(?= writes/s$)"
        + @"|^(PASS: Slowest request took|Slowest request took too long:) \d+\.\d{6}s$"
        + @"|^(PASS: Stddev is|Stddev too high:) \d+\.\d{6}s$",
        RegexOptions.Multiline)]
    private static partial Regex Measured();
}
