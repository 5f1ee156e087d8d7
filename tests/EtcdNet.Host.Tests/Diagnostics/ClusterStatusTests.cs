using EtcdNet.Cli.Client;
using EtcdNet.Cli.Commands;
using EtcdNet.Cli.Terminal;
using EtcdNet.Operations.Diagnostics;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using static EtcdNet.Host.Tests.Diagnostics.SampleCluster;

namespace EtcdNet.Host.Tests.Diagnostics;

public sealed class ClusterStatusTests
{
    [Fact]
    public void The_table_shows_every_member()
    {
        ClusterReport report = Of(
            Down(3),
            new MemberReport(new Member { ID = 0xa4 }),
            Up(2, "", static status => (status.RaftAppliedIndex, status.IsLearner) = (150, true)),
            Up(1, $"{MetricNames.BackupTime}{{target=\"s3\"}} {Now - 600}")) with
        {
            Alarms = [new AlarmMember { MemberID = 0xa2, Alarm = AlarmType.Nospace }],
        };
        using var text = new StringWriter();
        StatusCommand.Print(ClusterSummary.Of(report), report.Time, new TerminalStream(text));
        Assert.Equal("""
            NAME  ID  ROLE         VERSION        LAG  SIZE                  ALARMS   BACKUP
            m1    a1  leader       EtcdNet 0.1.0    0  100 B / 1000 B (10%)  -        10 minutes ago
            m2    a2  learner      EtcdNet 0.1.0   50  100 B / 1000 B (10%)  NOSPACE  -
            m3    a3  unreachable  -                -  -                     -        -
            -     a4  unstarted    -                -  -                     -        -

            m3: Connection refused

            """, text.ToString());
    }

    [Fact]
    public void A_deposed_leader_is_not_shown_as_the_leader()
    {
        ClusterReport report = Of(Up(1), Up(2, "", static status => (status.Leader, status.RaftTerm) = (0xa2, 3)));
        Assert.Equal("follower leader", string.Join(' ', ClusterSummary.Of(report).Select(static row => row.Role)));
    }

    [Fact]
    public void Findings_wrap_on_a_terminal_but_commands_do_not()
    {
        DoctorFinding[] findings =
        [
            new()
            {
                Check = "quota", Severity = "error", Measured = "The store of the first member is almost full.",
                Why = "Puts fail.", Fix = "Compact.", Command = "etcdctl compaction 100 --endpoints https://m1:2379",
            },
            new() { Check = "hash", Severity = "ok", Measured = "Equal." },
        ];
        using var text = new StringWriter();
        DoctorCommand.Print(findings, new TerminalStream(text, IsTerminal: true, Width: 40));
        Assert.Equal("""
            ERROR    quota
              Found  The store of the first member
                     is almost full.
              Why    Puts fail.
              Fix    Compact.
              Run    etcdctl compaction 100 --endpoints https://m1:2379

            OK       hash                Equal.

            1 error, 0 warnings; 1 check passed, 0 skipped.

            """, text.ToString());
    }

    [Theory]
    [InlineData("memberID:18446744073709551615 alarm:NOSPACE ", ulong.MaxValue, AlarmType.Nospace)]
    [InlineData("memberID:7  alarm:CORRUPT", 7UL, AlarmType.Corrupt)]
    [InlineData("alarm:CORRUPT ", 0UL, AlarmType.Corrupt)]
    public void Alarms_are_read_from_the_status(string error, ulong member, AlarmType type) =>
        Assert.Equal(new AlarmMember { MemberID = member, Alarm = type }, ClusterProbe.ParseAlarm(error));

    [Fact]
    public void Other_status_errors_are_not_alarms() => Assert.Null(ClusterProbe.ParseAlarm("etcdserver: no leader"));

    [Fact]
    public void The_measured_clock_range_contains_the_true_offset()
    {
        var offset = TimeSpan.FromMilliseconds(-7300);
        for (int start = 0; start < 1000; start += 37)
        {
            DateTimeOffset sent = DateTimeOffset.FromUnixTimeSeconds(Now).AddMilliseconds(start);
            for (int delay = 0; delay <= 200; delay += 50)
            {
                long date = (sent.AddMilliseconds(delay) + offset).ToUnixTimeSeconds();
                ClockOffset measured =
                    HttpProbe.OffsetOf(
                        DateTimeOffset.FromUnixTimeSeconds(date), sent.AddMilliseconds(200),
                        TimeSpan.FromMilliseconds(200));
                Assert.InRange(offset, measured.Value - measured.Uncertainty, measured.Value + measured.Uncertainty);
            }
        }
    }
}
