using System.Globalization;
using System.Text.RegularExpressions;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.EtcdCtl;

/// <summary>Runs <c>etcdctl check perf</c>, which sends puts from 50 clients for a minute.</summary>
[Trait("tier", "release")]
public sealed partial class CheckPerfTests(ServerFixture fixture) : IClassFixture<ServerFixture>
{
    [Fact]
    public async Task It_writes_for_a_minute_reports_and_cleans_up()
    {
        var etcdctl = new EtcdCtlTool(fixture.Server, EtcdCtlPrograms.Newer);
        var result = await etcdctl.TryAsync(null, ["check", "perf", "--load", "s"], TimeSpan.FromMinutes(3));
        var throughput = Throughput().Match(result.Output);
        Assert.True(throughput.Success, $"no throughput: {result.Output}{result.Error}");
        // etcdctl's verdicts on throughput and latency depend on the other running tests, so they are not asserted.
        Assert.True(int.Parse(throughput.Groups[1].Value, CultureInfo.InvariantCulture) > 0, result.Output);
        Assert.DoesNotContain("too many errors", result.Output, StringComparison.Ordinal);
        Assert.Contains("Slowest request took", result.Output, StringComparison.Ordinal);
        Assert.Equal("", await etcdctl.RunAsync("get", "/etcdctl-check-perf/", "--prefix", "--keys-only"));
    }

    [GeneratedRegex(@"Throughput (?:is|too low:) (\d+) writes/s")]
    private static partial Regex Throughput();
}
