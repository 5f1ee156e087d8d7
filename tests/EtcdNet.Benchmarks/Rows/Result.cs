namespace EtcdNet.Benchmarks.Rows;

/// <summary>One metric of a row: the medians for etcd and EtcdNet, and the target for their ratio.</summary>
/// <param name="Row">The row's name.</param>
/// <param name="Title">The row's title.</param>
/// <param name="Figure">The metric, with its unit.</param>
/// <param name="Etcd">The baseline server's median.</param>
/// <param name="EtcdNet">EtcdNet's median.</param>
/// <param name="Bound">The target ratio, or null.</param>
/// <param name="MoreIsBetter">Whether the target is a minimum.</param>
/// <param name="Rounds">The number of runs.</param>
/// <param name="Scale">The row's position in a scaling series, if any.</param>
internal sealed record Result(string Row, string Title, string Figure, double Etcd, double EtcdNet, double? Bound, bool MoreIsBetter, int Rounds, Scale? Scale)
{
    /// <summary>EtcdNet's result divided by etcd's.</summary>
    public double Ratio => EtcdNet / Etcd;

    /// <summary>Whether the target is met; null without a target.</summary>
    public bool? IsReached => Bound is { } bound ? (MoreIsBetter ? Ratio >= bound : Ratio <= bound) : null;

    /// <summary>Whether this is a memory result, which goes in a separate table.</summary>
    public bool IsMemory => Figure == Rows.Figure.Resident.Name || Figure == Rows.Figure.Anonymous.Name;

    /// <summary>Creates a result from the medians of the rounds.</summary>
    public static Result Of(
        Row row, Bound bound, IReadOnlyCollection<Measurement> etcd, IReadOnlyCollection<Measurement> etcdNet) => new(
        row.Word, row.Title, bound.Figure.Name, Median(etcd, bound.Figure), Median(etcdNet, bound.Figure), bound.Ratio,
        bound.Figure.MoreIsBetter, etcd.Count, row.Scale);

    public static double Median(IReadOnlyCollection<Measurement> rounds, Figure figure)
    {
        double[] sorted = [.. rounds.Select(figure.Read).Order()];
        return (sorted[(sorted.Length - 1) / 2] + sorted[sorted.Length / 2]) / 2;
    }
}
