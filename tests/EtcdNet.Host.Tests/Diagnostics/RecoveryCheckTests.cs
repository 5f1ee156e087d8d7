using EtcdNet.Operations.Diagnostics;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using static EtcdNet.Host.Tests.Diagnostics.SampleCluster;

namespace EtcdNet.Host.Tests.Diagnostics;

public sealed class RecoveryCheckTests
{
    private const string Promoting = MetricNames.AutoPromoteWait + " 30\n";
    private const string NotPromoting = Promoting + MetricNames.AutoPromoteBlocked + "{member=\"a2\",reason=";
    private const string Disarming = MetricNames.AutoDisarmWait + " 60\n";
    private const string NotDisarming = Disarming + MetricNames.AutoDisarmBlocked + "{member=\"a2\",reason=";

    [Theory]
    [InlineData("", 200, "info", "has caught up but was not promoted")]
    [InlineData("", 1201, "ok", "is catching up")]
    [InlineData(Promoting, 200, "ok", "will be promoted after 30 s")]
    [InlineData(NotPromoting + "\"excluded\"} 1", 200, "ok", "permanent learner")]
    [InlineData(NotPromoting + "\"alarm\"} 1", 200, "info", "an alarm affects m2")]
    public void A_learner_is_explained(string metrics, int leaderIndex, string severity, string text)
    {
        MemberReport learner = Up(2);
        learner.Member.IsLearner = true;
        MemberReport leader = Up(1, metrics, status => status.RaftIndex = (ulong)leaderIndex);
        DoctorFinding finding = Of(leader, learner).Check("learners");
        Assert.Equal(severity, finding.Severity);
        Assert.Contains(text, finding.Measured, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("", "With --etcdnet-auto-disarm")]
    [InlineData(Disarming, "for 60 s, and they have it now")]
    [InlineData(NotDisarming + "\"full\"} 1", "but m2 has too little free space")]
    [InlineData(NotDisarming + "\"unknown\"} 1", "will not clear itself, because m2")]
    public void The_NOSPACE_finding_says_whether_the_alarm_clears_itself(string metrics, string text)
    {
        ClusterReport report = Of(Up(1, metrics), Up(2)) with
        {
            Alarms = [new AlarmMember { MemberID = 0xa2, Alarm = AlarmType.Nospace }],
        };
        Assert.Contains(text, report.Check("alarms").Fix, StringComparison.Ordinal);
    }
}
