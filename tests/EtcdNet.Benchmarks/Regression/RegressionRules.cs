namespace EtcdNet.Benchmarks.Regression;

/// <summary>
/// Decides whether a build is worse than the previous release. A ratio is this build's figure divided by that of the
/// previous release. An invalid figure gives the ratio NaN, which passes no rule.
/// </summary>
internal static class RegressionRules
{
    /// <summary>The limit for a count per request, and for the resident memory.</summary>
    public const double CountMax = 1.10;

    /// <summary>The limit for the geometric mean of the rows' CPU ratios.</summary>
    public const double CpuMeanMax = 1.06;

    /// <summary>The limit for the CPU ratio of a single row.</summary>
    public const double CpuRowMax = 1.15;

    /// <summary>The pairs of servers for each CPU row. The worst row gets as many again.</summary>
    public const int CpuPairs = 8;

    /// <summary>Returns the median ratio of paired figures, in which a stall of the machine is one bad pair.</summary>
    public static double Ratio(IReadOnlyCollection<(double Previous, double Current)> pairs) =>
        pairs.Count > 0 && pairs.All(static pair => IsValid(pair.Previous) && IsValid(pair.Current))
            ? Median(pairs.Select(static pair => pair.Current / pair.Previous))
            : double.NaN;

    public static double Median(IEnumerable<double> figures)
    {
        double[] sorted = [.. figures.Order()];
        return (sorted[(sorted.Length - 1) / 2] + sorted[sorted.Length / 2]) / 2;
    }

    public static double GeometricMean(IEnumerable<double> ratios) => Math.Exp(ratios.Average(Math.Log));

    public static bool PassesCount(double ratio) => ratio <= CountMax;

    public static bool PassesCpuRow(double ratio) => ratio <= CpuRowMax;

    public static bool PassesCpu(IReadOnlyCollection<double> ratios) =>
        ratios.Count > 0 && GeometricMean(ratios) <= CpuMeanMax && ratios.All(PassesCpuRow);

    private static bool IsValid(double figure) => double.IsFinite(figure) && figure > 0;
}
