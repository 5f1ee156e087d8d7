using EtcdNet.Cli.Commands;
using EtcdNet.Cli.Terminal;
using EtcdNet.Operations.Diagnostics;
using EtcdNet.Protocol.Etcdnetpb;
using static EtcdNet.Host.Tests.Diagnostics.SampleCluster;

namespace EtcdNet.Host.Tests.Diagnostics;

/// <summary>What the doctor prints without --verbose.</summary>
public sealed class DoctorOutputTests
{
    [Fact]
    public void Checks_that_passed_or_had_nothing_to_examine_are_only_counted() => Assert.Equal(
        "0 errors, 0 warnings; 1 check passed, 6 skipped. Use --verbose to list all checks.\n",
        Print(Of(Up(1)), "alarms divergence peer-links clock-offset hash fsync-latency peer-latency"));

    [Fact]
    public void A_problem_is_shown_in_full() => Assert.Matches(
        @"^ERROR    quorum\n  Found  .+\n  Why    .+\n  Fix    .+\n  Run    .+\n\n1 error, .+\n$",
        Print(Of(Up(1).AsService(), Down(2), Down(3)), "quorum"));

    [Fact]
    public void A_problem_without_a_command_ends_with_its_fix() =>
        Assert.Matches(@"\n  Fix    .+\n\n1 error", Print(Of(Down(1)), "quorum"));

    [Fact]
    public void A_check_that_lacked_permission_is_shown() => Assert.Equal("""
        SKIPPED  Hashes were not compared: permission denied. (hash)

        0 errors, 0 warnings; 1 check passed, 1 skipped. Use --verbose to list all checks.

        """, Print(Of(Mesh(3)) with { HashError = "permission denied" }, "alarms hash"));

    [Fact]
    public void Checks_that_omitted_the_same_member_share_a_line() => Assert.StartsWith(
        "SKIPPED  Not checked: m3. (divergence, store-integrity)\n\n",
        Print(Of(Up(1), Up(2), Down(3)), "divergence store-integrity"), StringComparison.Ordinal);

    [Fact]
    public void No_skipped_check_is_hidden_if_a_measurement_is_missing()
    {
        ClusterReport[] reports =
            [Of(Down(1)), Of(Up(1) with { Metrics = null }), Of(Up(1)) with { MemberListError = "no login" }];
        Assert.All(reports, static report =>
            Assert.Matches(@"\(hash\)\n.*\(fsync-latency\)\n", Print(report, "hash fsync-latency")));
    }

    [Theory]
    [InlineData("http://m1:2379", "0 errors")]
    [InlineData("https://m1:2379", "SKIPPED  No member provided a certificate.")]
    public void Missing_certificates_are_shown_only_with_TLS(string url, string start)
    {
        MemberReport member = Up(1);
        member.Member.ClientURLs[0] = url;
        Assert.StartsWith(start, Print(Of(member), "certificate-expiry"), StringComparison.Ordinal);
    }

    private static string Print(ClusterReport report, string checks)
    {
        DoctorFinding[] findings = [.. checks.Split(' ').Select(report.Check)];
        using var text = new StringWriter();
        DoctorCommand.PrintBriefly(findings, report, new TerminalStream(text));
        return text.ToString();
    }
}
