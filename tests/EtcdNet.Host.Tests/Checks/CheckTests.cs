using EtcdNet.Cli.Checks;

namespace EtcdNet.Host.Tests.Checks;

/// <summary>Tests the pacing and the verdicts of the check commands with given times.</summary>
public sealed class CheckTests
{
    private static readonly TimeSpan s_minute = TimeSpan.FromMinutes(1);

    [Theory]
    [InlineData(150)]
    [InlineData(15_000)]
    public void A_schedule_offers_its_rate_for_the_whole_period(int rate)
    {
        (int puts, TimeSpan last) = Follow(new PutSchedule(rate, backlog: 50, s_minute), TimeSpan.Zero);
        Assert.Equal(rate * 60, puts);
        Assert.InRange(last, s_minute - TimeSpan.FromSeconds(1.01 / rate), s_minute);
    }

    [Theory]
    [InlineData(10, (50 * 150) + 50)]
    [InlineData(60, 0)]
    public void After_a_stall_only_the_backlog_is_made_up(int seconds, int expected) => Assert.Equal(
        expected, Follow(new PutSchedule(150, backlog: 50, s_minute), TimeSpan.FromSeconds(seconds)).Puts);

    [Theory]
    [InlineData(136, 10, 30, "PASS: Throughput is 137 writes/s|PASS: Slowest request took 0.030000s|"
        + "PASS: Stddev is 0.010000s|PASS")]
    [InlineData(134, 10, 10, "FAIL: Throughput too low: 135 writes/s|PASS: Slowest request took 0.010000s|"
        + "PASS: Stddev is 0.000000s|FAIL")]
    [InlineData(150, 500, 500, "PASS: Throughput is 151 writes/s|PASS: Slowest request took 0.500000s|"
        + "PASS: Stddev is 0.000000s|PASS")]
    [InlineData(150, 499, 501, "PASS: Throughput is 151 writes/s|Slowest request took too long: 0.501000s|"
        + "PASS: Stddev is 0.001000s|FAIL")]
    [InlineData(150, 0, 202, "PASS: Throughput is 151 writes/s|PASS: Slowest request took 0.202000s|"
        + "Stddev too high: 0.101000s|FAIL")]
    public void Each_threshold_decides_the_verdict(int count, int fastMs, int slowMs, string expected)
    {
        var report = CheckReport.OfPerformance(Puts(count, fastMs, slowMs), TimeSpan.FromSeconds(1), rate: 150);
        Assert.Equal(expected.Split('|'), report.Lines);
        Assert.Equal(expected.EndsWith("|PASS", StringComparison.Ordinal), report.HasPassed);
    }

    [Fact]
    public void An_error_fails_both_checks()
    {
        PutStatistics puts = Puts(150, 1, 1);
        CheckReport memory = CheckReport.OfMemory(puts, 3 << 19);
        Assert.True(memory.HasPassed);
        Assert.Equal(["PASS: Approximate system memory used : 1.50 MB."], memory.Lines);

        Array.ForEach(["b", "a", "b"], puts.AddFailure);
        string[] errors = ["FAIL: too many errors", "FAIL: ERROR(a) -> 1", "FAIL: ERROR(b) -> 2"];
        Assert.All([CheckReport.OfMemory(puts, 0), CheckReport.OfPerformance(puts, s_minute / 60, 150)], report =>
        {
            Assert.False(report.HasPassed);
            Assert.Equal(errors, report.Lines.Take(3));
        });
    }

    private static (int Puts, TimeSpan Last) Follow(PutSchedule schedule, TimeSpan now)
    {
        int puts = 0;
        for (; schedule.Take(now) is { } wait; puts++)
            now += wait;
        return (puts, now);
    }

    private static PutStatistics Puts(int count, int fastMs, int slowMs)
    {
        var puts = new PutStatistics();
        for (int i = 0; i < count; i++)
            puts.AddSuccess(TimeSpan.FromMilliseconds(i % 2 == 0 ? slowMs : fastMs));
        return puts;
    }
}
