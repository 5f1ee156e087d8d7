using static EtcdNet.Benchmarks.Regression.RegressionRules;

namespace EtcdNet.RepoRules.Tests;

/// <summary>Tests the rules by which a build is compared with the previous release.</summary>
public sealed class RegressionVerdictTests
{
    private const int Rows = 8;

    [Theory]
    [InlineData(50, true)]
    [InlineData(110, true)]
    [InlineData(111, false)]
    public void A_count_may_grow_by_ten_percent(double current, bool passes) =>
        Assert.Equal(passes, PassesCount(Ratio([(100, current)])));

    [Theory]
    [InlineData(1.05, 1.05, true)]
    [InlineData(1.07, 1.07, false)]
    [InlineData(1.14, 1.00, true)]
    [InlineData(1.16, 0.50, false)]
    public void The_mean_and_each_row_have_a_limit(double first, double others, bool passes) =>
        Assert.Equal(passes, PassesCpu([first, .. Enumerable.Repeat(others, Rows - 1)]));

    [Fact]
    public void A_change_in_the_speed_of_the_machine_cancels_out() =>
        Assert.Equal(1.2, Ratio([(10, 12), (50, 60), (20, 24), (90, 108)]), precision: 9);

    [Fact]
    public void A_stall_is_only_one_bad_pair() => Assert.Equal(1, Ratio([(100, 9000), (100, 100), (100, 100)]));

    [Theory]
    [InlineData(0)]
    [InlineData(double.NaN)]
    [InlineData(double.PositiveInfinity)]
    public void An_invalid_figure_is_not_a_pass(double figure)
    {
        foreach ((double, double) invalid in new[] { (figure, 100d), (100d, figure) })
        {
            double ratio = Ratio([invalid, (100, 100), (100, 100)]);
            Assert.False(PassesCount(ratio));
            Assert.False(PassesCpu([ratio, 0.5]));
        }
    }

    [Fact]
    public void Missing_runs_are_not_a_pass()
    {
        Assert.False(PassesCount(Ratio([])));
        Assert.False(PassesCpu([]));
    }

    [Theory]
    [InlineData(1.00, 1.00, 0, 20)]
    [InlineData(1.10, 1.10, 970, 1000)]
    [InlineData(1.20, 1.00, 850, 1000)]
    public void With_ten_percent_noise_a_slowdown_fails_and_an_equal_build_passes(
        double first, double others, int failuresMin, int failuresMax)
    {
        var random = new Random(1);
        int failures = Enumerable.Range(0, 1000).Count(_ =>
        {
            (double Truth, List<(double, double)> Pairs)[] rows =
                [.. Enumerable.Range(0, Rows).Select(row => row == 0 ? first : others).Select(x => (x, Measure(x)))];
            (double truth, List<(double, double)> worst) = rows.MaxBy(static row => Ratio(row.Pairs));
            worst.AddRange(Measure(truth));
            return !PassesCpu([.. rows.Select(static row => Ratio(row.Pairs))]);
        });
        Assert.InRange(failures, failuresMin, failuresMax);

        List<(double, double)> Measure(double truth) =>
            [.. Enumerable.Range(0, CpuPairs).Select(_ => (1d, truth * Math.Exp(0.1 * Normal())))];

        // The sum of twelve uniform numbers has the variance 1.
        double Normal() => Enumerable.Range(0, 12).Sum(_ => random.NextDouble()) - 6;
    }
}
