using EtcdNet.Operations.Diagnostics;
using static EtcdNet.Host.Tests.Diagnostics.SampleCluster;

namespace EtcdNet.Host.Tests.Diagnostics;

public sealed class JoinCheckTests
{
    private const string Enabled = "etcdnet_join_enabled 1\n";

    [Theory]
    [InlineData(3, 1, "ok")]
    [InlineData(3, 2, "warning")]
    [InlineData(4, 2, "ok")]
    [InlineData(5, 3, "warning")]
    public void Unlisted_voters_must_not_be_a_majority(int voters, int unlisted, string severity) => Assert.Equal(
        severity, Of(Mesh(voters, "", _ => $"etcdnet_join_unlisted_voters {unlisted}")).Check("join").Severity);

    [Fact]
    public void Members_that_all_wait_for_the_same_reason_are_one_problem()
    {
        ClusterReport report = Of(Waiting(1), Waiting(2)) with { MemberListError = "no response" };
        Assert.Equal("m1, m2: why.", Assert.Single(Doctor.Examine(report), each => each.Problem != "").Measured);
        Assert.All(ClusterSummary.Of(report), static member => Assert.Equal("waiting", member.Role));
    }

    [Fact]
    public void Nobody_is_told_to_do_what_members_do_themselves()
    {
        ClusterReport[] waiting =
        [
            Of(Up(1), Up(2), Waiting(3)), Of(Up(1), Waiting(2), Waiting(3)),
            Of(Mesh(2)) with { Joiners = [Waiting(3)] },
        ];
        Assert.All(waiting.SelectMany(Doctor.Examine),
            static finding => Assert.DoesNotMatch("member (add|remove)|systemctl", finding.Fix + finding.Command));
        Assert.DoesNotContain("member remove", Of(Up(1, Enabled), Up(2), Down(3)).Check("fault-tolerance").Fix);
    }

    [Theory]
    [InlineData(1, "", "Start m2, m3. After a restore")]
    [InlineData(2, Enabled, "Start m3. After a restore")]
    [InlineData(2, "", "that their disks respond")]
    [InlineData(3, Enabled, "that their disks respond")]
    public void A_partly_restored_cluster_is_not_told_to_recover(int running, string metrics, string fix)
    {
        MemberReport[] members =
        [
            .. Enumerable.Range(1, 3).Select(
                number => number <= running ? Up(number, metrics, static status => status.Leader = 0) : Down(number)),
        ];
        Array.ForEach(members, static member => member.Member.ClientURLs.Clear());

        string advice = Of(members).Check("quorum").Fix;

        Assert.Contains(fix, advice);
        Assert.DoesNotContain("recover", advice);
    }

    private static MemberReport Waiting(int number) => Down(number) with { IsWaiting = true, Error = "why" };
}
